import type { Clock, Random, Timers } from '../ports.ts'

/**
 * Clock, timers, randomness and sockets of a client. Programs use `realClientDeps`; tests bring
 * their own.
 */
export interface ClientDeps {
  readonly clock: Clock
  readonly timers: Timers
  readonly random: Random
  /** Missing: the WebSocket of the platform. */
  readonly socket?: (url: string) => AnySocket
}

/** What the WebSockets of all platforms have. */
export interface AnySocket {
  onopen: () => void
  onmessage: (event: { readonly data: unknown }) => void
  /** Browsers do not say why a connection failed; ws does. */
  onerror: (event: { readonly message?: string }) => void
  onclose: (event: { readonly code: number; readonly reason: string }) => void
  send(text: string): void
  close(): void
}

/** Nearly 25 days. A longer wait is cut to this, because the platform would end it at once. */
const maxTimerMs = 2 ** 31 - 1

export const realClientDeps: ClientDeps = {
  clock: { now: () => Date.now(), monotonic: () => performance.now() },
  timers: {
    after(ms, task) {
      const timer = setTimeout(task, Math.min(ms, maxTimerMs))
      return () => clearTimeout(timer)
    },
    every(ms, task) {
      const timer = setInterval(task, Math.min(ms, maxTimerMs))
      return () => clearInterval(timer)
    },
    soon: (task) => void setTimeout(task, 0),
  },
  random: { below: (bound) => Math.floor(Math.random() * bound) },
}
