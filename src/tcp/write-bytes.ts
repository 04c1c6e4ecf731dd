import { writeSync } from 'node:fs'
import { Socket } from 'node:net'

/** Errors after which the stream may succeed: the kernel has no room now, or was interrupted. */
const passing = new Set<unknown>(['EAGAIN', 'ENOBUFS', 'EINTR'])

interface Inside {
  readonly _handle?: { readonly fd?: number } | null
}

/**
 * As `socket.write(bytes)`, and in order with such calls. Returns false if the socket wants nothing more before its `drain`.
 *
 * For each write Node makes a request, and calls back in a later tick, also if the kernel takes everything at once, as it
 * nearly always does. So a plain TCP socket in which nothing waits is written by its descriptor, which never blocks.
 * Those bytes do not count in `bytesWritten`, or for `setTimeout`.
 */
export function writeBytes(socket: Socket, bytes: Buffer): boolean {
  const isFree =
    socket.constructor === Socket &&
    socket.writable &&
    !socket.connecting &&
    socket.writableLength === 0 &&
    socket.writableCorked === 0
  // Windows has no descriptors for sockets.
  const fd = isFree ? ((socket as Inside)._handle?.fd ?? -1) : -1
  if (fd < 0) return socket.write(bytes)
  let taken = 0
  try {
    taken = writeSync(fd, bytes, 0, bytes.length)
  } catch (error) {
    // The kernel tells only once why a connection broke.
    if (!passing.has((error as NodeJS.ErrnoException).code)) socket.destroy(error as Error)
  }
  return taken === bytes.length || socket.write(bytes.subarray(taken))
}
