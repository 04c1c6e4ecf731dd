import { WaitingMessages } from './waiting-messages.ts'

/**
 * What the socket of a translated client had read already when it was paused. One read can bring thousands of requests, and in
 * the hands of a translator they would take fifty times their bytes. So they wait here as bytes, and count for their address.
 */
export class UnheardInput {
  readonly #count: (bytes: number) => void
  /** Null: nothing waits. */
  #messages: WaitingMessages | null = null
  #bytes = 0

  /** `count` hears of more bytes, or of fewer. */
  constructor(count: (bytes: number) => void) {
    this.#count = count
  }

  get isEmpty(): boolean {
    return this.#messages === null
  }

  keep(message: Buffer): void {
    this.#messages ??= new WaitingMessages()
    this.#messages.push(message, 'json', 0) // only the bytes are used
    this.#add(message.length)
  }

  /** Removes the oldest. Null: there is none. */
  take(): Buffer | null {
    if (this.#messages === null) return null
    const { payload } = this.#messages.shift()
    if (this.#messages.length === 0) this.#messages = null
    this.#add(-payload.length)
    return payload
  }

  clear(): void {
    this.#messages = null
    this.#add(-this.#bytes)
  }

  #add(bytes: number): void {
    this.#bytes += bytes
    this.#count(bytes)
  }
}
