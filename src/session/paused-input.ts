import type { Readable } from 'node:stream'
import { joinSmallParts } from '../wire/small-parts.ts'

/**
 * Node goes on reading a paused stream up to a number of bytes, and keeps them in the parts in which they came. In single
 * bytes that takes up to 28 MB. From now on such parts are joined, and the stream gets them when it is resumed.
 * Only for streams that are read by `pipe` or by listeners of `data`. A second call does nothing.
 */
export function joinWhilePaused(stream: Readable): void {
  if (Object.hasOwn(stream, 'push')) return
  const push = stream.push.bind(stream)
  const parts: Uint8Array[] = []
  let bytes = 0
  const release = (): void => {
    bytes = 0
    if (parts.length > 0) push(Buffer.concat(parts.splice(0)))
  }
  stream.on('resume', release)
  stream.push = (part: Uint8Array | null): boolean => {
    // The first part goes into the stream, so `readableLength` still tells whether something waits.
    if (part === null || !stream.isPaused() || stream.readableLength === 0) {
      release()
      return push(part)
    }
    parts.push(part)
    joinSmallParts(parts)
    bytes += part.length
    return stream.readableLength + bytes < stream.readableHighWaterMark
  }
}
