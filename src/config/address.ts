/** Splits `127.0.0.1:80`, `[::1]:80` or `name:80` into host and port. */
export function splitAddress(address: string): { host: string; port: number } {
  const colon = address.lastIndexOf(':')
  return {
    host: address.slice(0, colon).replace(/^\[(.*)\]$/, '$1'),
    port: Number(address.slice(colon + 1)),
  }
}

/** True for `host:port` with a port from 1 to 65535. No host has more than 255 characters. */
export function isAddress(text: string): boolean {
  const { host, port } = splitAddress(text)
  const isForm = /^(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9._-]+):\d{1,5}$/.test(text)
  return isForm && host !== '' && host.length <= 255 && port >= 1 && port <= 65_535
}

/**
 * True for addresses that mean every network of the machine. A node can listen there, but nobody
 * can connect to them.
 */
export function isEveryNetwork(address: string): boolean {
  const { host } = splitAddress(address)
  return host === '0.0.0.0' || host === '::'
}
