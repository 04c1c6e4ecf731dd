import { expect, test } from 'vitest'
import { J } from '../../src/chat/access-mode.ts'
import type { MeRow } from '../../src/chat/ask.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { anna, ben, carl, chat, codes, people, pub, team } from './world.ts'

const give = (user: UserId, mode: string) => ({ kind: 'set', sub: { user, mode } }) as const
const [join, leave] = [{ kind: 'sub' }, { kind: 'leave', unsub: true }] as const

test('who blocks a group and leaves can be banned all the same, and be let in again', () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, join)
  w.run(ben, team, { kind: 'set', sub: { mode: 'N' } })
  w.run(ben, team, leave)
  const banned = w.run(anna, team, give(ben, 'N'))
  expect([codes(banned), banned.events]).toEqual([[200], []])
  expect(codes(w.run(anna, team, give(ben, 'N')))).toEqual([304])
  expect(codes(w.run(ben, team, join))).toEqual([403])
  expect(codes(w.run(anna, team, give(ben, 'JRWP')))).toEqual([200])
  expect(codes(w.run(ben, team, join))).toEqual([200])
})

test.for([
  ['group', team, { kind: 'sub', create: 'grp' }],
  ['chat', chat, join],
] as const)('who is banned from a %s can block it, and gets nothing else', ([, topic, begin]) => {
  const w = people()
  w.run(anna, topic, begin)
  w.run(ben, topic, join)
  w.run(anna, topic, give(ben, 'N'))
  expect(codes(w.run(ben, topic, { kind: 'set', sub: { mode: 'JRWP' } }))).toEqual([403])
  expect(codes(w.run(ben, topic, { kind: 'set', sub: { mode: 'N' } }))).toEqual([200])
  expect(codes(w.run(ben, topic, join))).toEqual([403])
  w.run(anna, topic, give(ben, 'JRWP'))
  const { acs } = w.ask(topic, { kind: 'row', uid: ben }) as MeRow
  expect([acs.want & J, acs.given & J]).toEqual([0, J])
})

test.each(['reads', 'has left'])('a reader of a channel who %s can be banned', (state) => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'chn', desc: { defacs: { auth: 'JRWP' } } })
  w.run(ben, team, join, { asChan: true })
  if (state === 'has left') w.run(ben, team, leave, { asChan: true })
  else expect(codes(w.run(anna, team, give(ben, 'JRWP')))).toEqual([403])
  expect(codes(w.run(anna, team, give(ben, 'N')))).toEqual([200])
  for (const asChan of [true, false])
    expect(codes(w.run(ben, team, join, { asChan }))).toEqual([403])
})

test.each([
  ['a member', carl, [403]],
  ['an admin', anna, [202]],
])('who may not write, leaves, and is invited by %s', (_, inviter, written) => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  for (const user of [ben, carl]) w.run(user, team, join)
  w.run(anna, team, give(ben, 'JRP'))
  w.run(ben, team, leave)
  expect(codes(w.run(inviter, team, { kind: 'set', sub: { user: ben } }))).toEqual([200])
  w.run(ben, team, join)
  expect(codes(w.run(ben, team, pub('again')))).toEqual(written)
})

test('who blocks a group and leaves can get a right back', () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, join)
  w.run(anna, team, give(ben, 'JRP'))
  w.run(ben, team, { kind: 'set', sub: { mode: 'N' } })
  w.run(ben, team, leave)
  const given = w.run(anna, team, give(ben, 'JRWP'))
  expect([codes(given), given.events]).toEqual([[200], []])
  // With nothing to give back it is an invitation.
  expect(codes(w.run(anna, team, give(ben, 'JRWP')))).toEqual([403])
  w.run(ben, team, join)
  expect(codes(w.run(ben, team, pub('again')))).toEqual([202])
})
