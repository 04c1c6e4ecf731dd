import type { Socket } from 'node:net'

/** What Node keeps of a socket, with or without TLS. */
interface Handle {
  /** Whether the socket wants to be read. */
  readonly reading: boolean
  /** Bytes that the kernel has not taken yet. */
  readonly writeQueueSize: number
  readStart(): number
  readStop(): number
}

/**
 * Reads nothing from the network until the result is called. `pause` cannot do that: HTTP, `ws` and sessions pause and resume
 * the socket for reasons of their own. They go on doing so, and their last word counts afterwards.
 * `isHttp2`: Node reads nothing of HTTP/2 while a write waits, and starts again by itself afterwards.
 * Returns null if the socket is held already, or gone. The handle is private: test/session/read-meter.test.ts watches it.
 */
export function holdReading(socket: Socket, isHttp2 = false): (() => void) | null {
  const { _handle: handle } = socket as unknown as { readonly _handle: Handle | null }
  if (socket.destroyed || handle === null || Object.hasOwn(handle, 'readStart')) return null
  handle.readStop()
  handle.readStart = () => 0
  return () => {
    Reflect.deleteProperty(handle, 'readStart')
    if (socket.destroyed) return
    if (isHttp2 ? handle.writeQueueSize === 0 : handle.reading) handle.readStart()
  }
}
