import { expect, test } from 'vitest'
import type { NoticeReaders } from '../../src/chat/devices.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { anna, ben, chat, people, pub } from './world.ts'
import type { World } from './world.ts'

function talking(): World {
  const w = people()
  w.run(anna, chat, { kind: 'sub' })
  w.run(ben, chat, { kind: 'sub' })
  return w
}

const readers = (w: World, seq: number, from: UserId = anna) =>
  (w.ask(chat, { kind: 'notice-readers', seq, from }) as NoticeReaders).readers

test('a message gets its notice although a later one was deleted', () => {
  const w = talking()
  for (const text of ['stays', 'oops']) w.run(anna, chat, pub(text))
  w.run(anna, chat, { kind: 'del', what: 'msg', delseq: [{ low: 2 }], hard: true })
  expect(readers(w, 1)).toMatchObject([{ uid: ben, unread: 1 }])
})

test('nobody gets a notice of a message that is gone for them, whatever else is unread', () => {
  const w = talking()
  w.run(anna, chat, pub('unread'))
  w.run(anna, chat, { kind: 'set', aux: { keep: 60 } })
  for (const text of ['deleted', 'over']) w.run(anna, chat, pub(text))
  w.run(ben, chat, { kind: 'del', what: 'msg', delseq: [{ low: 2 }], hard: false })
  expect([readers(w, 2).length, readers(w, 3).length]).toEqual([0, 1])
  w.now += 60_000
  expect([readers(w, 1).length, readers(w, 3).length]).toEqual([1, 0])
})

test('the topic says whether a message is edited, and answers for one member', () => {
  const w = talking()
  const ask = (seq: number, only: UserId) =>
    w.ask(chat, { kind: 'notice-readers', seq, from: '', only }) as NoticeReaders
  for (const text of ['wrong', 'right']) w.run(anna, chat, pub(text))
  w.run(anna, chat, pub('corrected', { head: '{"replace":":1"}' }))
  expect([ask(1, ben).isEdited, ask(2, ben).isEdited]).toEqual([true, undefined])
  expect([ask(1, ben).readers.length, ask(1, anna).readers.length]).toEqual([1, 0])
})
