import { describe, expect, test } from 'vitest'
import { CutCheck } from '../../src/backup/check.ts'
import { leapRows } from '../../src/chat/leap.ts'
import { ChangedRows } from '../../src/backup/changed-rows.ts'
import { countRow, topicRowOf } from '../../src/backup/row-facts.ts'
import { verifyRows } from '../../src/backup/verify.ts'
import { numberFromKey } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { emptyHead, encodeHead } from '../../src/chat/topic-rows.ts'
import { fndTopic } from '../../src/ids/topic-name.ts'
import type { Effect } from '../../src/partition/effect.ts'
import {
  counterValue,
  entityKey,
  inboxKey,
  outboxCounterKey,
  outboxItemKey,
  rowKey,
} from '../../src/partition/rows.ts'
import { anna, ben, people, pub, team } from '../chat/world.ts'

/** The rows of a small world, as one partition would have them. */
function rowsOfWorld(): Effect[] {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  for (let n = 0; n < 5; n++) w.run(anna, team, pub('hello'))
  const rows = [...w.rows].flatMap(([name, of]) =>
    [...of.values()].map(({ table, key, value }) => ({
      key: rowKey(entityKey(name), table, key),
      value,
    })),
  )
  return rows.sort((a, b) => Buffer.compare(a.key, b.key))
}

function faultsOf(partitions: readonly (readonly Effect[])[]): readonly string[] {
  const check = new CutCheck()
  for (const [i, rows] of partitions.entries()) for (const row of rows) check.take(i + 1, row)
  return check.faults()
}

const sent = (to: number, last: number): Effect => ({
  key: outboxCounterKey(to),
  value: counterValue(last),
})
const waits = (to: number, n: number): Effect => ({
  key: outboxItemKey(to, n),
  value: Buffer.of(1),
})
const taken = (from: number, last: number): Effect => ({
  key: inboxKey(from),
  value: counterValue(last),
})

describe('rows of one moment', () => {
  test.each([
    ['nothing is under way', [sent(2, 7)], [taken(1, 7)], 0],
    ['two are under way', [sent(2, 7), waits(2, 6), waits(2, 7)], [taken(1, 5)], 0],
    ['one has arrived and is still there', [sent(2, 7), waits(2, 7)], [taken(1, 7)], 0],
    ['the second was read too late', [sent(2, 7)], [taken(1, 8)], 1],
    ['the first was read too late', [sent(2, 7), waits(2, 7)], [taken(1, 5)], 1],
    ['nothing was taken, and nothing is there', [sent(2, 2)], [], 1],
  ])('%s', (_, first, second, faults) => {
    expect(faultsOf([first, second])).toHaveLength(faults)
  })

  test.each([7, 2 ** 50])('a leap is a sign of a loss, and no fault (%i taken)', async (last) => {
    const partitions = [[sent(2, 2 ** 50)], [taken(1, last)]]
    const rows = async function* (partition: number) {
      yield partitions[partition - 1]!
    }
    const verified = await verifyRows({ partitions: 2, rows }, { progress() {} })
    expect(verified).toMatchObject({ faults: [], showsLoss: true })
  })

  test('what a missing partition had taken in all its life is one fault', () => {
    const rows = [sent(2, 90_000_000), waits(2, 1), waits(2, 90_000_000)]
    expect(faultsOf([rows])).toEqual(['from 1 to 2: messages are lost: 89999998, the first is 2'])
  })

  test('a topic that a user has must be there, and so must the end of each topic', () => {
    const rows = rowsOfWorld()
    expect(faultsOf([rows])).toEqual([])
    const group = Buffer.from(entityKey(team))
    const withoutTopic = rows.filter((row) => Buffer.compare(row.key.subarray(1, 18), group) !== 0)
    expect(faultsOf([withoutTopic])).toEqual([`a user has the topic ${team}, which is missing`])
  })

  test('messages that a restore of one topic has written so far are no fault, unless the head is lost', () => {
    const rows = rowsOfWorld().filter((row) => topicRowOf(row)?.table !== tables.list)
    const isOfTeam = ({ key }: Effect) => Buffer.compare(key.subarray(1, 18), entityKey(team)) === 0
    const without = (isOut: (table: number) => boolean) =>
      rows.filter((row) => !isOfTeam(row) || !isOut(topicRowOf(row)!.table))
    expect(faultsOf([without((table) => table !== tables.messages)])).toEqual([])
    expect(faultsOf([without((table) => table === tables.self)])).toContain(
      `${team} ends at 0 and has message 1`,
    )
  })

  test.each([
    ['live', [`${team} ends at 4 and has message 5`]],
    ['gone', []],
  ] as const)('a message behind the end of a topic that is %s', (state, faults) => {
    const key = rowKey(entityKey(team), tables.self, new Uint8Array(0))
    const head = { key, value: encodeHead({ ...emptyHead(), state, seq: 4 }) }
    const rows = rowsOfWorld().map((row) => (Buffer.compare(row.key, key) === 0 ? head : row))
    expect(faultsOf([rows])).toEqual(faults)
  })
})

test('restored rows: the same messages, and a topic that has leapt', () => {
  const rows = rowsOfWorld()
  const restored = new ChangedRows((name, rows) => leapRows(name, rows, { by: 1_000, now: 1 }))
  const out = [...restored.take(rows.slice(0, 20)), ...restored.take(rows.slice(20))]
  out.push(...restored.end())
  const messages = (of: readonly Effect[]) =>
    of
      .map(topicRowOf)
      .flatMap((row) => (row?.table === tables.messages ? [numberFromKey(row.key)] : []))
  expect(messages(out)).toEqual(messages(rows))
  expect(messages(out)).toEqual([1, 2, 3, 4, 5])
  const deletions = out.map(topicRowOf).filter((row) => row?.table === tables.deletion)
  expect(deletions.map((row) => numberFromKey(row!.key))).toEqual([1_001])
  expect(faultsOf([out])).toEqual([])
})

test('the search text of a user is not counted as a topic', () => {
  const counts = { users: 0, topics: 0, messages: 0, bytes: 0, addedBytes: 0 }
  const key = rowKey(entityKey(fndTopic(anna)), tables.self, new Uint8Array(0))
  for (const row of [...rowsOfWorld(), { key, value: Buffer.of(1) }]) countRow(row, counts)
  expect(counts).toMatchObject({ topics: 1, messages: 5 })
})
