import type { Timers } from '../ports.ts'
import type { CtrlObject, DataObject } from '../session/client-protocol.ts'
import { askAgain } from '../session/translated-client.ts'
import type { TranslatedClient } from '../session/translated-client.ts'
import { convertedTo, withoutContent } from './contents.ts'

/** Messages that are read at a time. */
export const pageSize = 100
/** A message that takes more memory is converted as soon as it comes, and only the result is kept, bytes. */
const maxKeptBytes = 16 * 1024

interface Reading {
  readonly topic: string
  readonly found: Map<number, DataObject>
  wants(seq: number): boolean
  /** Characters of each content that are needed. */
  readonly needed: number
  /** Characters of all that has come. */
  length: number
}

/** Reads pages of history through the session of a client, one at a time. */
export class PageReader {
  readonly #client: TranslatedClient
  readonly #timers: Timers
  #reading: Reading | null = null

  constructor(client: TranslatedClient, timers: Timers) {
    this.#client = client
    this.#timers = timers
  }

  /** A message came. True if it belongs to the page. `weight`: its memory, bytes; `length`: its characters. */
  takes(data: DataObject, weight: number, length: number): boolean {
    const reading = this.#reading
    if (reading?.topic !== data.topic || !reading.wants(data.seq)) return false
    const { found, needed } = reading
    reading.length += length
    if (needed === 0) found.set(data.seq, withoutContent(data))
    else found.set(data.seq, weight > maxKeptBytes ? convertedTo(needed, data) : data)
    return true
  }

  /**
   * The messages, newest first, and the characters that have come. Without `needed` contents, large messages end the page
   * early. Undefined: the owner did not answer, or not with all.
   */
  async read(
    topic: string,
    query: object,
    wants: (seq: number) => boolean,
    needed = 0,
  ): Promise<{ readonly all: DataObject[]; readonly length: number } | undefined> {
    const reading: Reading = { topic, found: new Map(), wants, needed, length: 0 }
    const [body, extra] = [{ topic, what: 'data', data: query }, { onePage: needed === 0 }]
    let count = pageSize
    const ask = (): Promise<number> =>
      new Promise((resolve) => {
        this.#reading = reading
        const answered = ({ code, params }: CtrlObject): void => {
          this.#reading = null
          count = Number(params?.['count'] ?? pageSize)
          resolve(code)
        }
        this.#client.request('get', body, answered, extra)
      })
    let code = await this.patiently(ask)
    // All of the page was deleted on its way. That says nothing about older messages.
    if (code === 208 && reading.found.size === 0) code = await this.patiently(ask)
    if (code >= 500) return undefined
    // The stream may have brought older ones meanwhile. The next page must not begin below those.
    const all = [...reading.found.values()].toSorted((a, b) => b.seq - a.seq).slice(0, count)
    return { all, length: reading.length }
  }

  /** The requests for a long index use up the user's rate. Then this waits, or chats would be left out. */
  async patiently(ask: () => Promise<number>): Promise<number> {
    for (;;) {
      const code = await ask()
      if (code !== 429) return code
      await new Promise<void>((resolve) => askAgain(this.#client, this.#timers, resolve))
    }
  }
}
