import { expect, test } from 'vitest'
import type { MeRow } from '../../src/chat/ask.ts'
import { anna, ben, chat, people, pub } from './world.ts'
import type { World } from './world.ts'

function calling(): World {
  const w = people()
  w.run(anna, chat, { kind: 'sub' })
  w.run(ben, chat, { kind: 'sub' })
  w.run(ben, chat, pub('call me'))
  w.run(anna, chat, pub('call', { head: '{"webrtc":"started"}' }))
  w.run(ben, chat, { kind: 'note', what: 'call', event: 'accept', seq: 2 })
  return w
}

function unread(w: World): number {
  const { seq, read } = w.ask(chat, { kind: 'row', uid: anna }) as MeRow
  return seq - read
}

test('the end of a call does not make the caller read what the other one wrote meanwhile', () => {
  const w = calling()
  w.run(ben, chat, pub('I cannot hear you'))
  w.ask(chat, { kind: 'call-end', seq: 2, isLate: false })
  expect(unread(w)).toBeGreaterThan(0)
  expect(w.ask(chat, { kind: 'notice-readers', seq: 4, from: ben })).toMatchObject({
    readers: [{ uid: anna }],
  })
})

test('what is written in the name of somebody who has nothing unread is not unread for them', () => {
  const w = calling()
  w.ask(chat, { kind: 'call-end', seq: 2, isLate: false })
  expect(unread(w)).toBe(0)
  const idempotencyKey = { key: 'ab'.repeat(8), request: 1 }
  const message = { at: w.now + 1, head: null, content: '"later"', idempotencyKey }
  w.ask(chat, { kind: 'schedule', uid: anna, ...message })
  w.now += 1
  expect(w.ask(chat, { kind: 'send-scheduled' })).toMatchObject({ sent: 1 })
  expect(unread(w)).toBe(0)
})

test('nor if all that they have not read is deleted, as after a restore', () => {
  const w = calling()
  w.run(ben, chat, pub('never mind'))
  w.run(anna, chat, { kind: 'note', what: 'read', seq: 3 })
  w.run(ben, chat, { kind: 'del', what: 'msg', delseq: [{ low: 4 }], hard: true })
  w.ask(chat, { kind: 'call-end', seq: 2, isLate: false })
  expect(unread(w)).toBe(0)
})

test('the app that reads is told if deleted messages take its mark further', () => {
  const w = calling()
  for (const text of ['a', 'b', 'c']) w.run(ben, chat, pub(text))
  const told = (seq: number) => w.run(anna, chat, { kind: 'note', what: 'read', seq }).events.at(-1)
  expect(told(4)).toMatchObject({ seq: 4, skipSid: expect.stringMatching(/./) })
  w.run(ben, chat, { kind: 'del', what: 'msg', delseq: [{ low: 6 }], hard: true })
  const last = told(5)
  expect(last).toMatchObject({ what: 'read', seq: 6, evenAttached: true })
  expect(last).not.toMatchObject({ skipSid: expect.stringMatching(/./) })
})
