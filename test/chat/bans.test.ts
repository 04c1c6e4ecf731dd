import { expect, test } from 'vitest'
import { J, modeText } from '../../src/chat/access-mode.ts'
import type { MeRow } from '../../src/chat/ask.ts'
import { meTopic } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { World } from './world.ts'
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
  expect(codes(w.run(anna, team, give(ben, 'N')))).toEqual([200])
  for (const asChan of [true, false])
    expect(codes(w.run(ben, team, join, { asChan }))).toEqual([403])
})

test.each(['JRWPA', 'N'])('a banned reader whose defacs is %s can be let in again', (auth) => {
  const w = people()
  w.run(ben, meTopic(ben), { kind: 'set', desc: { defacs: { auth } } })
  w.run(anna, team, { kind: 'sub', create: 'chn' })
  w.run(ben, team, join, { asChan: true })
  w.run(anna, team, give(ben, 'N'))
  expect(codes(w.run(anna, team, give(ben, 'JRP')))).toEqual([200])
  const removed = w.run(anna, team, { kind: 'del', what: 'sub', user: ben, hard: false })
  expect(codes(removed)).toEqual([auth === 'N' ? 304 : 200])
  expect(codes(w.run(ben, team, join, { asChan: true }))).toEqual([200])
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

const want = (mode: string) => ({ kind: 'set', sub: { mode } }) as const
const invite = (user: UserId) => ({ kind: 'set', sub: { user } }) as const
const close = { kind: 'set', desc: { defacs: { auth: 'N' } } } as const
const rowOf = (w: World, topic: string, uid: UserId) => w.ask(topic, { kind: 'row', uid })

/** Anna and Ben are in her group, and in their chat. */
function together(): World {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, join)
  for (const uid of [anna, ben]) w.run(uid, chat, join)
  return w
}

function shutOut(w: World, uid: UserId): void {
  w.run(uid, uid, join)
  expect(codes(w.run(uid, uid, close))).toEqual([200])
}

test('a block outlasts the deletion of the chat by an administrator', () => {
  const w = together()
  w.run(anna, chat, want('N'))
  w.ask(chat, { kind: 'close-topic', admin: 'operator kim' })
  expect([anna, ben].map((uid) => w.ask(uid, { kind: 'list' }))).toEqual([[team], [team]])
  w.run(ben, chat, join)
  w.run(ben, chat, pub('I am back'))
  expect(rowOf(w, chat, anna)).toBeNull()
  expect(w.ask(chat, { kind: 'blocks', uid: anna })).toBe(true)
})

test('who has left a group is banned without becoming a member', () => {
  const w = together()
  w.run(ben, team, leave)
  const banned = w.run(anna, team, give(ben, 'N'))
  expect([codes(banned), banned.events, banned.outbox]).toEqual([[200], [], []])
  expect(codes(w.run(ben, team, join))).toEqual([403])
})

test.for([
  ['chat', chat, 'N'],
  ['chat', chat, 'JRPA'],
  ['group', team, 'JRP'],
] as const)('to block and leave a %s is no way around a restriction', ([, topic, mode]) => {
  const w = together()
  w.run(ben, topic, want('N'))
  w.run(ben, topic, leave)
  expect(codes(w.run(anna, topic, give(ben, mode)))).toEqual([200])
  w.run(ben, topic, join)
  expect(codes(w.run(ben, topic, pub('again'), { attached: true }))).toEqual([403])
})

test('a program that adds a guest who has blocked the group is told that they are not in', () => {
  const w = together()
  w.run(ben, team, want('N'))
  w.run(ben, team, leave)
  expect(codes(w.run(anna, team, { ...give(ben, 'JW'), byProgram: true }))).toEqual([403])
})

test('who lets nobody new in is not added to a group that they have left, except by a program', () => {
  const w = together()
  w.run(ben, team, leave)
  shutOut(w, ben)
  expect(codes(w.run(anna, team, invite(ben)))).toEqual([403])
  expect(codes(w.run(anna, team, { ...invite(ben), byProgram: true }))).toEqual([200])
})

test.each(['never was', 'was muted and left'])(
  'a block keeps no door open to a chat that %s',
  (past) => {
    const w = people()
    if (past !== 'never was') {
      w.run(anna, chat, { kind: 'sub', mode: 'JRWA' })
      for (const uid of [anna, ben]) w.run(uid, chat, leave)
      w.now += 1_000
    }
    w.run(ben, chat, { kind: 'sub', mode: 'N' })
    shutOut(w, anna)
    expect(codes(w.run(ben, chat, join))).toEqual([403])
    w.run(ben, chat, want('JRWPA'))
    w.run(ben, chat, pub('hello'), { attached: true })
    expect(rowOf(w, chat, anna)).toBeNull()
  },
)

test('an anonymous account adds only those to a group who let it write to them', () => {
  const w = together()
  expect(codes(w.run(anna, team, invite(carl), { level: 'anon' }))).toEqual([403])
  w.run(carl, carl, join)
  w.run(carl, carl, { kind: 'set', desc: { defacs: { anon: 'JRWP' } } })
  expect(codes(w.run(anna, team, invite(carl), { level: 'anon' }))).toEqual([200])
})

test.each([chat, team])('who blocks a topic hears nothing of their rights there: %#', (topic) => {
  const w = together()
  w.run(ben, topic, want('N'))
  const { events } = w.run(anna, topic, give(ben, 'JRA'))
  expect(events.filter((it) => it.kind === 'pres' && it.onlyUser === ben)).toEqual([])
})

test('an invitation does not tell who reads a channel', () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'chn' })
  w.run(ben, team, join, { asChan: true })
  const [reader, other] = [ben, carl].map((user) => w.run(anna, team, invite(user)).parts[0])
  expect(other).toMatchObject({ code: 200 })
  expect(JSON.stringify(reader).replace(ben, carl)).toBe(JSON.stringify(other))
  expect(rowOf(w, team, ben)).toEqual(rowOf(w, team, carl))
  expect(w.ask(ben, { kind: 'list' })).toEqual([team])
})

test.each([['JRWP'], ['N', 'N', 'JR'], ['removal', 'N']])(
  'nor does what else an admin may do, beginning with %s',
  (...steps) => {
    const seenOf = (isReader: boolean) => {
      const w = people()
      w.run(anna, team, { kind: 'sub', create: 'chn' })
      if (isReader) w.run(ben, team, join, { asChan: true })
      const removal = { kind: 'del', what: 'sub', user: ben, hard: false } as const
      const members = { kind: 'get', query: { what: ['sub'], sub: { ims: 1 } } } as const
      return steps.map((step) => [
        w.run(anna, team, step === 'removal' ? removal : give(ben, step)).parts,
        w.run(anna, team, members).parts,
      ])
    }
    expect(seenOf(true)).toEqual(seenOf(false))
  },
)

test.each(['N', 'JWPA', 'RWPA'])(
  'without p2p-delete, given %s leaves the other one what was written',
  (mode) => {
    const w = together()
    w.limits = { ...w.limits, p2pDelete: false }
    w.run(ben, chat, pub('a threat'))
    w.run(ben, chat, give(anna, mode))
    expect(codes(w.run(anna, chat, { kind: 'get', query: { what: ['data'] } }))).toContain(
      'history',
    )
    const isBan = !mode.includes('J')
    expect(codes(w.run(anna, chat, pub('stop')))).toEqual([isBan ? 403 : 202])
    expect(w.ask(chat, { kind: 'blocks', uid: ben })).toBe(isBan)
  },
)

test.each([true, false])('with p2p-delete %s, who is banned reaches nobody', (p2pDelete) => {
  const w = together()
  w.limits = { ...w.limits, p2pDelete }
  w.run(anna, chat, give(ben, 'N'))
  expect(codes(w.run(ben, chat, give(anna, 'JR')))).toEqual([403])
  w.run(anna, chat, leave)
  for (const command of [join, leave, join]) {
    w.now += 1_000
    w.run(ben, chat, command)
    expect(w.ask(chat, { kind: 'row', uid: anna })).toBeNull()
  }
})

test('a former member who does not fit into a full group loses no rights for it', () => {
  const w = people()
  w.limits = { ...w.limits, maxSubscriberCount: 2 }
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  for (const command of [join, leave]) w.run(ben, team, command)
  w.run(carl, team, join)
  expect(codes(w.run(anna, team, give(ben, 'JRP')))).toEqual([422])
})

test('an admin whom the operator has appointed inherits, whoever had invited them', () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(anna, team, { kind: 'set', sub: { user: ben } })
  w.run(anna, team, byOperator('JRWPASD'))
  w.fact(team, { kind: 'user-state', uid: anna, state: 'del' })
  expect(w.ask(team, { kind: 'topic' })).toMatchObject({ owner: ben })
})

test('without p2p-delete, messages of a chat get no time to go', () => {
  const w = together()
  const keep = (topic: string, seconds: number) =>
    codes(w.run(anna, topic, { kind: 'set', aux: { keep: seconds } }))
  keep(chat, 3_600)
  w.limits = { ...w.limits, p2pDelete: false }
  expect([keep(chat, 60), keep(chat, 0), keep(team, 60)]).toEqual([[422], [200], [200]])
})

const byOperator = (mode: string) =>
  ({ ...give(ben, mode), byProgram: true, admin: 'app' }) as const

/** Ben has got the rights `first` from the operator, and then these things happen. */
test.for([
  ['JRP', [byOperator('JRWP')], 'JRWP'],
  ['JRW', [byOperator('JRWPASDO')], 'JRWPASD'],
  ['JRP', [leave, byOperator('JRWP')], 'JRWP'],
  ['JRP', [{ ...give(ben, 'JRWP'), byProgram: true }], 'JRP'],
  ['JRP', [give(ben, 'N'), byOperator('JRWP')], 'N'],
  ['JRP', [give(ben, 'JR'), byOperator('JR'), byOperator('JRWP')], 'JRW'],
  ['JRP', [give(ben, 'JR'), byOperator('N'), byOperator('JRWP')], 'JRW'],
] as const)(
  'new rights of the operator count, and lift no block or mute (%#)',
  ([first, then, mode]) => {
    const w = people()
    w.run(anna, team, { kind: 'sub', create: 'grp' })
    w.run(anna, team, byOperator(first))
    for (const command of then) w.run('byProgram' in command ? anna : ben, team, command)
    const { acs } = w.ask(team, { kind: 'row', uid: ben }) as MeRow
    expect(modeText(acs.want & acs.given)).toBe(mode)
  },
)

test('a program bans somebody who has never been a member', () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  expect(codes(w.run(anna, team, byOperator('N')))).toEqual([200])
  expect(codes(w.run(ben, team, join))).toEqual([403])
  expect(codes(w.run(anna, team, byOperator('JRWP')))).toEqual([200])
  expect(codes(w.run(ben, team, join))).toEqual([200])
})

test('a ban in advance is no way to add somebody who takes no invitations', () => {
  const w = people()
  w.run(ben, meTopic(ben), { kind: 'set', desc: { defacs: { auth: 'N' } } })
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  for (const mode of ['N', 'JRWP', 'JRWP']) w.run(anna, team, byOperator(mode))
  expect(w.ask(team, { kind: 'row', uid: ben })).toBeNull()
  expect(codes(w.run(ben, team, join))).toEqual([200])
})

test.each([true, false])('with p2p-delete %s, a ban ends a call, whoever began it', (p2pDelete) => {
  for (const caller of [anna, ben]) {
    const w = together()
    w.limits = { ...w.limits, p2pDelete }
    w.run(caller, chat, pub('call', { head: '{"webrtc":"started"}' }))
    const head = '{"replace":":1","webrtc":"disconnected"}'
    expect(w.run(anna, chat, give(ben, 'N')).events).toContainEqual(
      expect.objectContaining({ kind: 'data', head }),
    )
  }
})

test('who is banned from a chat and has left it can block it, but not come and go', () => {
  const w = together()
  w.run(anna, chat, give(ben, 'N'))
  w.run(ben, chat, leave)
  const blocked = w.run(ben, chat, { kind: 'sub', mode: 'N' })
  expect([codes(blocked), blocked.events, w.run(ben, chat, leave).events]).toEqual([[200], [], []])
  w.run(anna, chat, give(ben, 'JRWP'))
  w.run(anna, chat, pub('come back'))
  expect([rowOf(w, chat, ben), w.ask(chat, { kind: 'blocks', uid: ben })]).toEqual([null, true])
  expect([join, pub('here')].flatMap((it) => codes(w.run(ben, chat, it)))).toEqual([200, 202])
})
