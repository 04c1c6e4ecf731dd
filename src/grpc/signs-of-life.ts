import type { Socket } from 'node:net'
import type { Cancel, Clock, Timers } from '../ports.ts'
import { cutIfGone } from '../tcp/cut-if-gone.ts'

/** Pings come as often as on WebSockets, ms. */
export const pingMs = 25_000
/** A client that does not answer a ping within this time after it could have read it has vanished, ms. */
const pongMs = 30_000
/** The slowest line that clients may have: 5 kB/s. */
const slowBytesPerMs = 5
/** What was written before a ping counts as so long at most, ms. So long is a busy client taken to be there after it has vanished. */
const maxBehindMs = 180_000
/** The library gives up on a ping after this, ms. */
export const maxPongMs = pongMs + maxBehindMs
const lookMs = 5_000

/**
 * Cuts the connection when its client has been silent for too long. The library cannot judge that: its ping waits behind all that was
 * written before, in buffers of the kernel and of the network. A look that is late counts as in time, so a node that stands still cuts nobody.
 */
export function watchLife(
  socket: Socket,
  { clock, timers }: { clock: Clock; timers: Timers },
): Cancel {
  let { bytesRead, bytesWritten } = socket
  let lookedAt = clock.monotonic()
  let silentMs = 0
  /** How long the slowest line would still need for what was written, ms. */
  let behindMs = 0
  return timers.every(lookMs, () => {
    cutIfGone(socket) // pings do not end a connection whose write hangs
    const passedMs = Math.min(lookMs, clock.monotonic() - lookedAt)
    lookedAt = clock.monotonic()
    const writtenMs = (socket.bytesWritten - bytesWritten) / slowBytesPerMs
    behindMs = Math.max(0, Math.min(maxBehindMs, behindMs + writtenMs) - passedMs)
    silentMs = socket.bytesRead > bytesRead || behindMs > 0 ? 0 : silentMs + passedMs
    ;({ bytesRead, bytesWritten } = socket)
    if (silentMs > pingMs + pongMs) socket.destroy()
  })
}
