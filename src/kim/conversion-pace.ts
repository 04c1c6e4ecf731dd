import type { Timers } from '../ports.ts'
import type { DataObject } from '../session/client-protocol.ts'

/** Formatted messages that become plain text in one step, for one client. */
const formattedAtOnce = 16

/** Lets others have their turn while many messages are converted. */
export class ConversionPace {
  readonly #timers: Timers
  #count = 0

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** What to wait for before this message is converted, if anything. */
  before({ content }: DataObject): Promise<void> | undefined {
    if (typeof content === 'string' || ++this.#count % formattedAtOnce !== 0) return undefined
    return new Promise((resolve) => this.#timers.soon(resolve))
  }
}
