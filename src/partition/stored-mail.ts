import { rowsPerStep } from '../chat/open.ts'
import { maxPartitions } from '../ids/group-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import { keyAfter } from '../store/keys.ts'
import type { Inbox } from './inbox.ts'
import { mayLeapBetween } from './mail-leap.ts'
import type { Outbox } from './outbox.ts'
import type { PartitionDeps } from './partition-deps.ts'
import type { PartitionRows } from './partition-rows.ts'
import { inboxKey, outboxCounterKey, outboxItemKey, readMailRow, restoringKey } from './rows.ts'

/*
 * Each message that has ever arrived is a removed row of the outbox. LevelDB keeps those for long, and a read of a range steps over
 * them one by one, also behind its end, until it meets a row. So messages are read by their keys, and the read of the counters
 * ends at one of these.
 */

/** Each look for the first message that waits goes back so many times as far as the one before. */
const lookGrowth = 4

/** A message of the outbox. Those that wait for one partition are its last ones. Only a leap leaves a gap. */
interface Place {
  readonly target: GroupId
  readonly counter: number
}

/** A last message, and how many places up to it may have one that waits. */
type Tail = readonly [last: Place, length: number]

/** Fills the outbox and inbox of a new owner. False: a restore writes here, so nobody may own the partition. */
export async function readMail(
  { id, partitions, marks }: Pick<PartitionDeps, 'id' | 'partitions' | 'marks'>,
  rows: PartitionRows,
  outbox: Outbox,
  inbox: Inbox,
): Promise<boolean> {
  const endKey = outboxCounterKey(partitions)
  const [mark, end] = await rows.at([restoringKey, endKey])
  marks?.note(id, mark)
  if (mark !== undefined) return false
  const [sent, taken] = await Promise.all([
    rows.between(outboxCounterKey(1), endKey, { limit: maxPartitions }),
    rows.between(inboxKey(1), inboxKey(maxPartitions + 1), { limit: maxPartitions }),
  ])
  if (end !== undefined) sent.push([endKey, end])
  const lasts: Place[] = []
  for (const [key, value] of sent.concat(taken)) {
    const row = readMailRow(key, value)
    if (row.kind === 'inbox') inbox.restore(row.source, row.counter)
    else lasts.push(row)
  }
  for (const { target, counter } of lasts) outbox.restoreCounter(target, counter)
  const tails = await tailsOf(rows, lasts)
  if (tails.some(([{ counter }, length]) => mayLeapBetween(counter - length - 1, counter))) {
    await readAllMessages(rows, outbox)
    return true
  }
  for (const places of stepsOf(tails)) {
    const values = await valuesAt(rows, places)
    for (const [n, { target, counter }] of places.entries()) {
      const value = values[n]
      if (value !== undefined) outbox.restoreItem(target, counter, value)
    }
  }
  return true
}

/** Older messages may wait before a leap, and no row says where. So all are read, until each target has taken one behind it. */
async function readAllMessages(rows: PartitionRows, outbox: Outbox): Promise<void> {
  const lt = outboxItemKey(maxPartitions + 1, 0)
  for (let gte = outboxItemKey(1, 0); ;) {
    const found = await rows.between(gte, lt, { limit: rowsPerStep })
    for (const [key, value] of found) {
      const row = readMailRow(key, value)
      if (row.kind === 'item') outbox.restoreItem(row.target, row.counter, value)
    }
    if (found.length < rowsPerStep) return
    gte = keyAfter(found.at(-1)![0])
  }
}

/** Looks ever further back from each last message, until there is none. No message has a counter of 0. */
async function tailsOf(rows: PartitionRows, lasts: readonly Place[]): Promise<Tail[]> {
  const tails: Tail[] = []
  for (let back = 0, open = lasts; open.length > 0; back = Math.max(1, back) * lookGrowth) {
    const looks = open.map((last) => ({ ...last, counter: Math.max(0, last.counter - back) }))
    const values = await valuesAt(rows, looks)
    for (const [n, last] of open.entries()) {
      if (values[n] === undefined) tails.push([last, Math.min(back, last.counter)])
    }
    open = open.filter((_, n) => values[n] !== undefined)
  }
  return tails
}

/** All their places in rising order, as many at a time as one turn may take. */
function* stepsOf(tails: readonly Tail[]): Generator<Place[]> {
  const step: Place[] = []
  for (const [{ target, counter: last }, length] of tails) {
    for (let counter = last - length + 1; counter <= last; counter++) {
      if (step.push({ target, counter }) === rowsPerStep) yield step.splice(0)
    }
  }
  if (step.length > 0) yield step
}

function valuesAt(rows: PartitionRows, places: readonly Place[]) {
  return rows.at(places.map(({ target, counter }) => outboxItemKey(target, counter)))
}
