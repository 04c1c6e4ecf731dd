import type { Socket } from 'node:net'

interface Inside {
  readonly _handle?: { getpeername?(into: object): number } | null
}

/**
 * Destroys a socket whose connection the kernel has ended. Node's TLS does not report a failed write of its own, or of
 * HTTP/2 on Node 20. All later writes then wait for ever, and so does `end`.
 */
export function cutIfGone(socket: Socket): void {
  // `remoteAddress` asks the same, but only once.
  const status = (socket as Inside)._handle?.getpeername?.({}) ?? 0
  if (status < 0) socket.destroy()
}
