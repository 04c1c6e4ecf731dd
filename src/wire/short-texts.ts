/** Texts up to this length are remembered, bytes: names of topics, users, sessions and producers. */
export const maxShortBytes = 31
/** How many are. A text takes the place of another one with the same hash. */
const places = 4_096

const remembered: string[] = Array.from({ length: places }, () => '')

/**
 * The text in bytes [from, to), UTF-8. A name that comes again and again is the same string each time, so V8 neither makes
 * nor hashes it anew, and maps compare it by its address.
 */
export function shortText(bytes: Buffer, from: number, to: number): string {
  if (to - from > maxShortBytes) return bytes.toString('utf8', from, to)
  let hash = 0
  let all = 0
  for (let at = from; at < to; at++) {
    const byte = bytes[at] as number
    hash = (Math.imul(hash, 31) + byte) | 0
    all |= byte
  }
  if (all > lastAscii) return bytes.toString('utf8', from, to)
  const place = (hash ^ (hash >>> 15)) & (places - 1)
  const known = remembered[place] as string
  if (known.length === to - from && standsAt(known, bytes, from)) return known
  return (remembered[place] = bytes.toString('latin1', from, to))
}

const lastAscii = 0x7f

/** True if the bytes from `at` on begin with `ascii`. */
export function standsAt(ascii: string, bytes: Buffer, at: number): boolean {
  if (at + ascii.length > bytes.length) return false
  for (let i = 0; i < ascii.length; i++) if (bytes[at + i] !== ascii.charCodeAt(i)) return false
  return true
}
