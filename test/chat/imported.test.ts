import { expect, test } from 'vitest'
import type { PubCommand } from '../../src/chat/command.ts'
import { leapRows } from '../../src/chat/leap.ts'
import { decodeMessage } from '../../src/chat/message-row.ts'
import { tables } from '../../src/chat/tables.ts'
import type { NoticeReaders } from '../../src/chat/devices.ts'
import { anna, ben, carl, chat, limits, people, pub, team } from './world.ts'
import type { World } from './world.ts'

const day = 86_400_000

function group(): World {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  return w
}

/** Brings a message of `age` ms ago. Returns its seq, or why it was refused. */
function bring(w: World, age: number): unknown {
  const command = { ...(pub('old') as PubCommand), writtenAt: w.now - age }
  const [part] = w.run(anna, team, command).parts
  return part?.kind === 'ctrl' ? (part.params?.['seq'] ?? part.params?.['reason']) : part
}

const times = (w: World) =>
  [...(w.rows.get(team)?.values() ?? [])]
    .filter((row) => row.table === tables.messages)
    .map((row) => decodeMessage(row.value).ts - w.now)
const unread = (w: World, uid = ben) => {
  const { seq, read } = w.ask(team, { kind: 'row', uid }) as { seq: number; read: number }
  return seq - read
}

test('old messages keep their times, disturb nobody, and are read', () => {
  const w = group()
  expect([bring(w, 900 * day), bring(w, 5 * day), bring(w, 5 * day)]).toEqual([1, 2, 3])
  expect(times(w)).toEqual([-900 * day, -5 * day, -5 * day])
  // Who has the topic open gets them all; news on `me` tell of none.
  expect(w.told.get(team)?.map(({ kind }) => kind)).toEqual(['data'])
  expect([unread(w), unread(w, anna)]).toEqual([0, 0])
  const notice = w.ask(team, { kind: 'notice-readers', seq: 3, from: anna }) as NoticeReaders
  expect(notice.readers).toEqual([])

  w.run(anna, team, pub('new'))
  expect([unread(w), unread(w, anna)]).toEqual([1, 0])
})

test('a time that would break the order of the topic is refused, with what helps', () => {
  const w = group()
  for (const age of [-1, w.now + 1]) expect(bring(w, age)).toMatch(/between 1970 and now/)
  expect(bring(w, 2 * day)).toBe(1)
  expect(bring(w, 3 * day)).toMatch(/import the oldest first/)
  w.run(anna, team, pub('new'))
  expect(bring(w, 1)).toMatch(/before people write here/)
  expect(times(w)).toHaveLength(2)
})

test('what is older than the cluster keeps goes with the next message', () => {
  const w = group()
  w.limits = { ...limits, keepMessagesS: 10 * 86_400 }
  for (const age of [30, 20, 5]) bring(w, age * day)
  w.run(anna, team, pub('new'))
  expect(times(w)).toEqual([-5 * day, 0])
})

test('old reactions of members are added, whatever is allowed now, and the same again changes nothing', () => {
  const w = group()
  bring(w, 5 * day)
  const react = (seq: number, ...all: [typeof anna, string][]) =>
    w.ask(team, {
      kind: 'import-reactions',
      seq,
      reactions: all.map(([uid, val]) => ({ uid, val })),
    })
  const shown = () => {
    const query = { what: ['react'], react: { ranges: [{ low: 1 }] } } as const
    const [part] = w.run(anna, team, { kind: 'get', query }).parts
    return part?.kind === 'meta' ? part.value : part
  }
  expect(react(1, [anna, '🦄'], [ben, ':parrot:'], [carl, '👍'], [anna, '👍'])).toBe(1)
  const before = shown()
  expect(before).toMatchObject([
    {
      seq: 1,
      reacts: [
        { val: '🦄', users: [anna] },
        { val: ':parrot:', users: [ben] },
      ],
    },
  ])
  expect(react(1, [ben, '👍'], [anna, '🦄'])).toBe(0)
  expect(w.written).toEqual([])
  expect(shown()).toEqual(before)
  expect([react(2, [anna, '👍']), react(1, [carl, '👍'])]).toEqual([false, 1])
})

test.each([
  [
    'were deleted',
    (w: World) => {
      w.run(anna, team, pub('a trial'))
      w.run(anna, team, { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: true })
    },
  ],
  [
    'a restore has left out',
    (w: World) => {
      const rows = w.rows.get(team)!
      for (const { table, key, value } of leapRows(team, [...rows.values()], { by: 1, now: w.now }))
        rows.set(`${table}:${Buffer.from(key).toString('hex')}`, { table, key, value: value! })
      w.open(team)
    },
  ],
])('old messages may follow numbers that %s', (_, useNumber) => {
  const w = group()
  useNumber(w)
  expect([bring(w, 5 * day), bring(w, 4 * day)]).toEqual([2, 3])
  expect(bring(w, 5 * day)).toMatch(/import the oldest first/)
  expect([times(w), unread(w)]).toEqual([[-5 * day, -4 * day], 0])
})

test('old messages come into a chat that both had left, and that has begun again', () => {
  const w = people()
  w.run(anna, chat, { kind: 'sub' })
  w.run(anna, chat, { ...(pub('first export') as PubCommand), writtenAt: w.now - 9 * day })
  for (const uid of [anna, ben]) w.run(uid, chat, { kind: 'leave', unsub: true })
  w.run(anna, chat, { kind: 'sub' })
  const later = { ...(pub('later export') as PubCommand), writtenAt: w.now - day }
  expect(w.run(anna, chat, later).parts).toMatchObject([{ code: 202, params: { seq: 2 } }])
})

test('old messages count as old for the limit, also behind newer ones that were deleted', () => {
  const w = group()
  w.limits = { ...limits, keepMessagesS: 10 * 86_400 }
  w.run(anna, team, pub('a trial'))
  w.run(anna, team, { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: true })
  for (const age of [30, 5]) bring(w, age * day)
  w.ask(team, { kind: 'sweep' })
  expect(times(w)).toEqual([-5 * day])
})
