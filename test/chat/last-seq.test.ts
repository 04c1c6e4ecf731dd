import { expect, test } from 'vitest'
import { bringBackTopic } from '../../src/chat/bring-back.ts'
import { tables } from '../../src/chat/tables.ts'
import { decodeHead, encodeHead, selfKeys } from '../../src/chat/topic-rows.ts'
import { TopicState } from '../../src/chat/topic-state.ts'
import { anna, ben, chat, codes, people, pub } from './world.ts'
import type { World } from './world.ts'

/** A chat that has had `seq` messages, of which retention has left the last `kept`. */
function oldChat(seq: number, kept = 0): World {
  const w = people()
  for (const uid of [anna, ben]) w.run(uid, chat, { kind: 'sub' })
  const rows = w.rows.get(chat)!
  const [id, row] = [...rows].find(
    ([, { table, key }]) => table === tables.self && String(key) === String(selfKeys.head),
  )!
  rows.set(id, {
    ...row,
    value: encodeHead({ ...decodeHead(row.value), seq, kept: seq + 1 - kept }),
  })
  w.open(chat)
  return w
}

test('a topic refuses messages before their numbers outgrow the protocol', () => {
  const w = oldChat(2_146_999_999)
  const send = (n: number) => w.run(anna, chat, pub('1', { producer: 'p', n })).parts
  const last = [{ code: 202, params: { seq: 2_147_000_000 } }]
  expect(send(1)).toMatchObject(last)
  const reason = expect.stringContaining('2147000000 messages')
  expect(send(2)).toMatchObject([{ code: 422, params: { reason } }])
  expect(send(1)).toMatchObject(last)
})

test('a deleted topic comes back behind all its numbers, however few are left', () => {
  const rowsOf = (w: World) => [...w.rows.get(chat)!.values()]
  const w = oldChat(200_000_000)
  const order = { kind: 'restore-topic', rows: rowsOf(oldChat(5)), claimed: [], admin: '' } as const
  const { state } = bringBackTopic(new TopicState(chat, rowsOf(w)), order, w.env(chat))
  expect(state.head.seq).toBe(200_000_001)
})

test.for([2 ** 28, 2 ** 32])(
  'a topic that has grown to %d goes on, and is read from a cursor',
  (seq) => {
    const w = oldChat(seq, 10)
    const read = (since: number) =>
      w.run(ben, chat, { kind: 'get', query: { what: ['data'], data: { since } } })
    expect(read(seq - 1).parts).toMatchObject([{ ranges: [[seq - 1, seq + 1]] }])
    expect(codes(read(seq + 1))).toEqual([204])
    expect(codes(w.run(anna, chat, pub('1')))).toEqual([202])
  },
)
