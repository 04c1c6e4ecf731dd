import type { Socket } from 'node:net'

interface Inside {
  readonly _handle?: { getpeername?(into: object): number } | null
}

/**
 * Destroys a socket whose connection the kernel has ended. Node's TLS does not report a failed write of its own, nor, on
 * Node 26.0 (but not 26.15), one of HTTP/2. All later writes then wait for ever, and so does `end`.
 */
export function cutIfGone(socket: Socket): void {
  // `remoteAddress` asks the same, but only once.
  const status = (socket as Inside)._handle?.getpeername?.({}) ?? 0
  if (status < 0) socket.destroy()
}
