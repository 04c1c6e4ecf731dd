import type { Socket } from 'node:net'

/** What Node keeps of a socket, with or without TLS. */
interface Handle {
  /** Whether the socket wants to be read. */
  readonly reading: boolean
  readStart(): number
  readStop(): number
}

/**
 * Reads nothing from the network until the result is called. `pause` cannot do that: HTTP, `ws` and sessions pause and resume
 * the socket for reasons of their own. They go on doing so, and their last word counts afterwards.
 * Returns null if the socket is held already, or gone. The handle is private: test/session/read-meter.test.ts watches it.
 */
export function holdReading(socket: Socket): (() => void) | null {
  const { _handle: handle } = socket as unknown as { readonly _handle: Handle | null }
  if (socket.destroyed || handle === null || Object.hasOwn(handle, 'readStart')) return null
  handle.readStop()
  handle.readStart = () => 0
  return () => {
    Reflect.deleteProperty(handle, 'readStart')
    if (!socket.destroyed && handle.reading) handle.readStart()
  }
}
