/** The name under which the server keeps the chat of two users: the bytes of both ids, the lower one first. */
export function chatName(one: string, other: string): string {
  const ids = [one, other].map((user) => Buffer.from(user.slice('usr'.length), 'base64url'))
  const sorted = ids.toSorted((a, b) => (a.readBigUInt64LE() < b.readBigUInt64LE() ? -1 : 1))
  return `p2p${Buffer.concat(sorted).toString('base64url')}`
}
