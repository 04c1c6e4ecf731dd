/** A buffer takes about 200 bytes besides its own. From this size on that hardly counts, bytes. */
const smallPartBytes = 1_024

/**
 * Call it after each push to a list of the parts of a body. The sender decides how small they are, and a part may keep the
 * whole read in which it came. This copies such a part, and joins it to a small one before it. So the list takes about as
 * much memory as it has bytes, which is what the bounds count.
 */
export function joinSmallParts(parts: Uint8Array[]): void {
  const before = parts.at(-2)
  const last = parts.at(-1)
  if (before === undefined || last === undefined) return
  if (last.length >= smallPartBytes && 2 * last.length >= last.buffer.byteLength) return
  const joined = parts.splice(before.length < smallPartBytes ? -2 : -1)
  // Not of Node's pool, which would be kept as a whole.
  const copy = Buffer.allocUnsafeSlow(joined.reduce((sum, { length }) => sum + length, 0))
  if (joined.length === 2) copy.set(before)
  copy.set(last, copy.length - last.length)
  parts.push(copy)
}
