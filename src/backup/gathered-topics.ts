import type { AtOnce } from '../files/at-once.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { effectBytes } from '../partition/effect.ts'
import type { Effect } from '../partition/effect.ts'
import { nameOf } from './row-facts.ts'
import type { TopicRow } from './row-facts.ts'

/** Topics that come back at the same time. Each waits for a few commits, however small it is. */
export const topicsAtOnce: AtOnce = { count: 8, bytes: 128 * 1024 }
/** Small topics that wait in memory for their turn. Above: no more rows are read until these are back. */
const maxGathered = 64

export type RowOfTopic = readonly [TopicRow, Effect]

export interface GatheredTopic {
  readonly name: TopicName
  readonly rows: Iterable<RowOfTopic> | AsyncIterable<RowOfTopic>
  /** Of a large topic, only those that were read so far. */
  readonly bytes: number
}

/**
 * Sorts rows, which come topic by topic, into batches that keep their order: small topics together, and a large one alone. That one is
 * not held in memory, so read all of its rows before you ask for the next batch.
 */
export async function* gatheredTopics(
  all: AsyncIterator<RowOfTopic, void>,
): AsyncGenerator<GatheredTopic[]> {
  let next = await all.next()
  /** Undefined: the topic has no more. */
  const take = async (name: TopicName): Promise<RowOfTopic | undefined> => {
    if (next.done === true || nameOf(next.value[0]) !== name) return undefined
    const row = next.value
    next = await all.next()
    return row
  }
  async function* withRest(
    name: TopicName,
    first: readonly RowOfTopic[],
  ): AsyncGenerator<RowOfTopic> {
    yield* first
    for (let row = await take(name); row !== undefined; row = await take(name)) yield row
  }
  const small: GatheredTopic[] = []
  while (next.done !== true) {
    const name = nameOf(next.value[0])
    const rows: RowOfTopic[] = []
    let bytes = 0
    while (bytes < topicsAtOnce.bytes) {
      const row = await take(name)
      if (row === undefined) break
      rows.push(row)
      bytes += effectBytes(row[1])
    }
    if (bytes >= topicsAtOnce.bytes) {
      yield small.splice(0)
      yield [{ name, rows: withRest(name, rows), bytes }]
    } else if (small.push({ name, rows, bytes }) === maxGathered) yield small.splice(0)
  }
  yield small
}
