import { rowsPerStep } from '../chat/open.ts'
import { maxScheduled } from '../chat/scheduled.ts'
import { keyAfter } from '../store/keys.ts'
import type { PartitionRows } from './partition-rows.ts'
import { dueAuthorIn, dueRange } from './rows.ts'

/** Pages of rows that one search reads. Above: the next one goes on there. */
const pagesPerSearch = 4

/**
 * Finds scheduled messages that may pass a long line of due ones. One user can have 1.6 million for the same moment, which take
 * nearly an hour, and must not hold up those of others (P10). Who has more in a page than one topic takes of a user waits in line.
 */
export class PassingDue {
  readonly #rows: PartitionRows
  /** All before this key were sent, or wait in line. */
  #from: Uint8Array = new Uint8Array()

  constructor(rows: PartitionRows) {
    this.#rows = rows
  }

  /** The keys of at most `most` rows behind `head` that are due at `now` (ms), and are wanted. They are found until they are gone. */
  async next(
    head: Uint8Array,
    now: number,
    most: number,
    isWanted: (key: Uint8Array) => boolean,
  ): Promise<Uint8Array[]> {
    const lt = dueRange(Math.floor(now) + 1).gte
    let from = Buffer.compare(this.#from, head) > 0 ? this.#from : keyAfter(head)
    const found: Uint8Array[] = []
    for (let page = 0; page < pagesPerSearch && found.length < most; page++) {
      const keys = (await this.#rows.between(from, lt, { limit: rowsPerStep })).map(([key]) => key)
      found.push(...ofModestAuthors(keys).filter(isWanted))
      if (keys.length > 0) from = keyAfter(keys.at(-1)!)
      if (keys.length < rowsPerStep) break
    }
    this.#from = found[0] ?? from
    return found.slice(0, most)
  }
}

function ofModestAuthors(keys: readonly Uint8Array[]): Uint8Array[] {
  const byAuthor = [...Map.groupBy(keys, dueAuthorIn).values()]
  const modest = byAuthor.filter((own) => own.length <= maxScheduled)
  return modest.flat().sort((a, b) => Buffer.compare(a, b))
}
