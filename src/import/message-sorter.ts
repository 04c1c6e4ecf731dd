import { rm } from 'node:fs/promises'
import { Level } from 'level'
import { openLevel } from './open-level.ts'

/**
 * Brings messages into the order in which they were written, on disk: some exports have them in any order, and
 * more of them than fit in memory.
 */
export class MessageSorter<Message> {
  readonly #level: Level<string, Message>
  #waiting: { type: 'put'; key: string; value: Message }[] = []
  #count = 0
  #written: Promise<void> = Promise.resolve()

  constructor(folder: string) {
    this.#level = new Level(folder, { valueEncoding: 'json' })
  }

  /** Forgets what an earlier run has put there. */
  async begin(): Promise<void> {
    await openLevel(this.#level)
    await this.#level.clear()
  }

  /** `at`: a whole number of up to 16 digits, such as ms or µs since 1970. */
  async put(chat: string, at: number, message: Message): Promise<void> {
    const key = `${keyOf(chat)}${digits(at)}${digits(this.#count++)}`
    this.#waiting.push({ type: 'put', key, value: message })
    if (this.#waiting.length >= atOnce) await this.#write()
  }

  async *of(chat: string): AsyncIterable<Message> {
    await this.#write()
    const gte = keyOf(chat)
    for await (const message of this.#level.values({ gte, lt: `${gte}:` })) yield message
  }

  /** Removes its folder, unless another import is using that: no erasure would reach these copies. */
  async close(): Promise<void> {
    const isOwn = this.#level.status === 'open'
    await this.#level.close()
    if (isOwn) await rm(this.#level.location, { recursive: true, force: true })
  }

  /** Also waits for what another caller has begun to write: several chats are read at the same time. */
  async #write(): Promise<void> {
    const messages = this.#waiting
    this.#waiting = []
    if (messages.length > 0) this.#written = this.#written.then(() => this.#level.batch(messages))
    await this.#written
  }
}

const atOnce = 1_000

/** Of equal length, so that keys sort like numbers. A colon stands behind all digits. */
function digits(number: number): string {
  return String(number).padStart(16, '0')
}

function keyOf(chat: string): string {
  return `${chat}\0`
}
