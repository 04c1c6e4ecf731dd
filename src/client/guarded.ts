/**
 * Calls a handler of the program. What it throws becomes an uncaught error a moment later, as with listeners in a browser.
 * Thrown here, it would leave the client in the middle of a step, and the package ws would read nothing more from its socket.
 * → false if it has thrown.
 */
export function guarded(call: () => void): boolean {
  try {
    call()
    return true
  } catch (error) {
    queueMicrotask(() => {
      throw error
    })
    return false
  }
}
