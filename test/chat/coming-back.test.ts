import { expect, test } from 'vitest'
import { modeText } from '../../src/chat/access-mode.ts'
import type { MeRow } from '../../src/chat/ask.ts'
import type { Command, SubCommand } from '../../src/chat/command.ts'
import { decodeMember, encodeMember } from '../../src/chat/member.ts'
import { maxGone } from '../../src/chat/members.ts'
import { tables } from '../../src/chat/tables.ts'
import { TopicState } from '../../src/chat/topic-state.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { openGroupTopic } from '../../src/session/open-groups.ts'
import { anna, ben, carl, chat, codes, people, pub, team } from './world.ts'
import type { World } from './world.ts'

/** What holds when somebody was banned, was removed, or has blocked somebody, and then leaves and comes back. */
const sub = (more: Partial<SubCommand> = {}): SubCommand => ({ kind: 'sub', ...more })
const group = (more: Partial<SubCommand> = {}): World => {
  const w = people()
  w.run(anna, team, sub({ create: 'grp', ...more }))
  return w
}
const enter = (w: World, uid: UserId, name: string): unknown => codes(w.run(uid, name, sub()))[0]

test('leaving and coming back does not lift a ban', () => {
  const w = group()
  enter(w, ben, team)
  w.run(anna, team, { kind: 'set', sub: { user: ben, mode: 'RW' } })
  expect(enter(w, ben, team)).toBe(403)
  w.run(ben, team, { kind: 'leave', unsub: true })
  expect(enter(w, ben, team)).toBe(403)
})

test.each<[string, string | undefined, Command, unknown]>([
  ['removed', undefined, { kind: 'del', what: 'sub', user: ben, hard: false }, 'JRWPS'],
  ['removed', 'RWPS', { kind: 'del', what: 'sub', user: ben, hard: false }, 403],
  ['gone', undefined, { kind: 'leave', unsub: true }, 'JRWPS'],
  ['gone', 'RWPS', { kind: 'leave', unsub: true }, 403],
])('an admin who is %s comes back as a newcomer, where defaults are %s', (how, auth, go, back) => {
  const w = group(auth === undefined ? {} : { desc: { defacs: { auth } } })
  w.run(anna, team, { kind: 'set', sub: { user: ben, mode: 'JRWPAS' } })
  w.run(ben, team, sub({ mode: 'JRWPAS' }))
  expect(codes(w.run(how === 'removed' ? anna : ben, team, go))).toEqual([200])
  const [part] = w.run(ben, team, sub({ mode: 'JRWPAS' })).parts
  expect(part).toMatchObject(back === 403 ? { code: 403 } : { params: { acs: { mode: back } } })
})

test.each([
  ['blocked it', { mode: 'N' }, 200],
  ['banned the other', { user: anna, mode: 'N' }, 403],
])('who %s hears nothing more, in whatever order the two leave', (_, how, code) => {
  for (const leaving of [[ben], [ben, anna], [anna, ben]]) {
    const w = people()
    enter(w, anna, chat)
    enter(w, ben, chat)
    w.run(ben, chat, { kind: 'set', sub: how })
    for (const uid of leaving) w.run(uid, chat, { kind: 'leave', unsub: true })
    expect(enter(w, anna, chat)).toBe(code)
    expect(w.ask(ben, { kind: 'list' })).toEqual([])
    // Who has blocked somebody may always come back.
    expect(enter(w, ben, chat)).toBe(200)
  }
})

test('of an erased account nothing stays in a chat that both had left', () => {
  const w = people()
  enter(w, anna, chat)
  enter(w, ben, chat)
  w.run(ben, chat, { kind: 'set', sub: { mode: 'N' } })
  for (const uid of [ben, anna]) w.run(uid, chat, { kind: 'leave', unsub: true })
  const members = () => [...w.rows.get(chat)!.values()].filter((row) => row.table === tables.member)
  expect(members()).toHaveLength(1)
  w.ask(ben, { kind: 'close', admin: 'operator', forget: true })
  expect(members()).toEqual([])
})

test.each([
  ['has deleted a chat has it again', undefined, [chat]],
  ['has blocked the other is left alone', { mode: 'N' }, []],
])('who %s when the other goes on writing', (_, how, list) => {
  const w = people()
  enter(w, anna, chat)
  enter(w, ben, chat)
  w.run(anna, chat, pub('one'))
  if (how !== undefined) w.run(ben, chat, { kind: 'set', sub: how })
  w.run(ben, chat, { kind: 'leave', unsub: true })
  expect(w.ask(ben, { kind: 'list' })).toEqual([])
  expect(codes(w.run(anna, chat, pub('two')))).toEqual([202])
  expect(w.ask(ben, { kind: 'list' })).toEqual(list)
})

test('a message that is only sent again brings nobody back', () => {
  const w = people()
  enter(w, anna, chat)
  enter(w, ben, chat)
  const one = pub('one')
  w.run(anna, chat, one)
  w.run(ben, chat, { kind: 'leave', unsub: true })
  expect(codes(w.run(anna, chat, one))).toEqual([202])
  expect(w.ask(ben, { kind: 'list' })).toEqual([])
})

test('who is blocked without a chat does not hear of it, even if it is done twice', () => {
  const w = people()
  for (let i = 0; i < 2; i++) expect(codes(w.run(anna, chat, sub({ mode: 'N' })))).toEqual([200])
  expect(w.ask(ben, { kind: 'list' })).toEqual([])
  expect(enter(w, anna, chat)).toBe(200)
  expect(w.ask(ben, { kind: 'list' })).toEqual([chat])
})

const leave: Command = { kind: 'leave', unsub: true }
const give = (mode: string): Command => ({ kind: 'set', sub: { user: ben, mode } })
const asChan = { asChan: true }

/** A channel that anybody may join, and that Ben has left with these rights. */
function channelLeftWith(mode: string): World {
  const w = group({ create: 'chn', desc: { defacs: { auth: 'JRWPS' } } })
  for (const uid of [ben, carl]) enter(w, uid, team)
  w.run(anna, team, give(mode))
  w.run(ben, team, leave)
  return w
}

test.each<[string, (w: World) => unknown, number]>([
  ['by himself', () => {}, 403],
  ['invited by a member', (w) => w.run(carl, team, give('')), 403],
  ['invited by an admin', (w) => w.run(anna, team, give('')), 202],
])('who may not write, reads the channel for a while, and comes back %s', (_, back, code) => {
  const w = channelLeftWith('JRP')
  for (const command of [sub(), leave, sub(), leave]) {
    expect(codes(w.run(ben, team, command, asChan))).toEqual([200])
  }
  back(w)
  expect(enter(w, ben, team)).toBe(200)
  w.run(ben, team, sub({ mode: 'JRWP' }))
  expect(codes(w.run(ben, team, pub('again')))).toEqual([code])
})

test('who may not write by a row of 0.2.0 does not get the right by reading the channel', () => {
  const w = channelLeftWith('JRP')
  for (const [key, row] of w.rows.get(team)!) {
    if (row.table !== tables.member || row.key.length !== 8) continue
    const member = decodeMember(row.key, row.value)
    member.taken = 0
    w.rows.get(team)!.set(key, { ...row, value: encodeMember(member, 0) })
  }
  w.shadowed = false
  w.open(team)
  for (const command of [sub(), leave]) {
    expect(codes(w.run(ben, team, command, asChan))).toEqual([200])
  }
  expect(enter(w, ben, team)).toBe(200)
  expect(codes(w.run(ben, team, pub('again')))).toEqual([403])
  w.run(anna, team, give('JRWP'))
  expect(codes(w.run(ben, team, pub('allowed')))).toEqual([202])
})

test('who may not read does not read as a reader of the channel either', () => {
  expect(codes(channelLeftWith('JWP').run(ben, team, sub(), asChan))).toEqual([403])
})

test('who may not write in an open group does not write as a visitor either', () => {
  const w = people()
  const topic = openGroupTopic('live://1')!
  const visit = sub({ open: 'live://1' })
  w.run(anna, topic, visit)
  for (const uid of [anna, ben]) enter(w, uid, topic)
  w.ask(topic, { kind: 'give-topic', to: anna, admin: 'root' })
  expect(codes(w.run(anna, topic, give('JRP')))).toEqual([200])
  w.run(ben, topic, leave)
  expect(codes(w.run(ben, topic, visit))).toEqual([200])
  expect(codes(w.run(ben, topic, pub('again')))).toEqual([403])
})

test('who may not write in a chat may not after both have left it', () => {
  const w = people()
  for (const uid of [anna, ben]) enter(w, uid, chat)
  w.run(anna, chat, give('JRPA'))
  for (const uid of [anna, ben]) w.run(uid, chat, leave)
  expect(enter(w, ben, chat)).toBe(200)
  expect(codes(w.run(ben, chat, pub('again')))).toEqual([403])
})

test('who may not write is not forgotten, however many leave after him', () => {
  const w = channelLeftWith('JRP')
  w.shadowed = false
  const entity = w.entity(team)
  for (let i = 0; i <= maxGone; i++) {
    w.now++
    const actor = w.actor(userIdFromHalves(1, i), team)
    for (const command of [sub(), leave]) entity.evaluate(actor, command, w.env(team))
  }
  expect(enter(w, ben, team)).toBe(200)
  expect(codes(w.run(ben, team, pub('again')))).toEqual([403])
})

test('who had less only because the defaults were lower reads a channel as a stranger does', () => {
  const w = group({ create: 'chn', desc: { defacs: { auth: 'JWP' } } })
  enter(w, ben, team)
  w.run(ben, team, leave)
  w.run(anna, team, { kind: 'set', desc: { defacs: { auth: 'JRWP' } } })
  expect(codes(w.run(ben, team, sub(), asChan))).toEqual([200])
  const { members } = new TopicState(team, [...w.rows.get(team)!.values()])
  expect(members.get(ben)!.isRestricted).toBe(false)
})

test('who was invited without the right to write does not get it by reading the channel', () => {
  const w = group({ create: 'chn', desc: { defacs: { auth: 'JRWP' } } })
  w.run(anna, team, give('JRP'))
  w.run(ben, team, leave)
  for (const command of [sub(), leave]) w.run(ben, team, command, asChan)
  expect(enter(w, ben, team)).toBe(200)
  expect(codes(w.run(ben, team, pub('again')))).toEqual([403])
})

const ownMode = (w: World, uid: UserId): string => {
  const { want, given } = (w.ask(chat, { kind: 'row', uid }) as MeRow).acs
  return modeText(want & given)
}

test.each(['JRPA', 'N'])('who gives the other %s in a chat loses nothing by leaving it', (mode) => {
  for (const leaving of [[anna], [anna, ben]]) {
    const w = people()
    for (const uid of [anna, ben]) enter(w, uid, chat)
    const had = ownMode(w, anna)
    w.run(anna, chat, give(mode))
    for (const uid of leaving) w.run(uid, chat, leave)
    enter(w, anna, chat)
    expect(ownMode(w, anna)).toBe(had)
  }
})

test.each<[string, Command[]]>([
  ['opens it', [sub()]],
  ['deletes it and begins anew', [leave, sub()]],
])('who may not write in a chat and %s brings nobody back, and takes no rights', (_, commands) => {
  const w = people()
  for (const uid of [anna, ben]) enter(w, uid, chat)
  const had = ownMode(w, anna)
  w.run(anna, chat, give('JRPA'))
  w.run(anna, chat, leave)
  for (const command of commands) w.run(ben, chat, command)
  expect(w.ask(chat, { kind: 'row', uid: anna })).toBeNull()
  enter(w, anna, chat)
  expect(ownMode(w, anna)).toBe(had)
})

test.each<[string, UserId, Command[]]>([
  ['she opens it', anna, [sub()]],
  ['he opens it', ben, [sub()]],
  ['he writes', ben, [pub('there?')]],
  ['he deletes it, too, and begins anew', ben, [leave, sub()]],
])('who hides in a chat and deletes it is still hidden when %s', (_, uid, commands) => {
  const w = people()
  for (const it of [anna, ben]) enter(w, it, chat)
  w.run(anna, chat, { kind: 'set', sub: { mode: 'JRWA' } })
  w.run(anna, chat, leave)
  for (const command of commands) w.run(uid, chat, command)
  expect(ownMode(w, anna)).toBe('JRWA')
})

test.each([[[ben]], [[ben, anna]], [[anna, ben]]])(
  'who is banned from a chat and deletes it has it again only when the ban is over: %#',
  (leaving) => {
    const w = people()
    for (const uid of [anna, ben]) enter(w, uid, chat)
    w.run(anna, chat, give('N'))
    for (const uid of leaving) w.run(uid, chat, leave)
    w.now += 1_000
    for (let n = 0; n < 2; n++) expect(enter(w, anna, chat)).toBe(200)
    expect(codes(w.run(anna, chat, pub('banned')))).toEqual([202])
    expect(w.ask(ben, { kind: 'list' })).toEqual([])
    expect(enter(w, ben, chat)).toBe(403)
    expect(codes(w.run(anna, chat, give('JRWPA')))).toEqual([200])
    w.run(anna, chat, pub('sorry'))
    expect(w.ask(ben, { kind: 'list' })).toEqual([chat])
    expect(ownMode(w, ben)).toBe('JRWPA')
  },
)

test.each(['N', 'RWPA'])('who blocks a chat by a {sub} with %s brings nobody back', (mode) => {
  const w = people()
  for (const uid of [anna, ben]) enter(w, uid, chat)
  w.run(ben, chat, leave)
  expect(codes(w.run(anna, chat, sub({ mode })))).toEqual([200])
  expect(w.ask(ben, { kind: 'list' })).toEqual([])
})

test('who has muted a chat that both have deleted is a stranger like any other', () => {
  const w = people()
  for (const it of [anna, ben]) enter(w, it, chat)
  w.run(ben, chat, { kind: 'set', sub: { mode: 'JRWA' } })
  for (const it of [anna, ben]) w.run(it, chat, leave)
  expect(codes(w.run(anna, anna, { kind: 'set', desc: { defacs: { auth: 'N' } } }))).toEqual([200])
  expect(enter(w, ben, chat)).toBe(403)
})

const offer = (auth: string): Command => ({ kind: 'set', desc: { defacs: { auth } } })

/** Anna lets no stranger write to her, and Ben blocks her without having a chat. */
function blockedWhileClosed(then: readonly Command[] = []): World {
  const w = people()
  w.run(anna, anna, offer('N'))
  expect(codes(w.run(ben, chat, sub({ mode: 'N' })))).toEqual([200])
  for (const command of then) w.run(ben, chat, command)
  expect(enter(w, ben, chat)).toBe(403)
  return w
}

test.each<[string, (w: World) => unknown]>([
  ['lets them in now', (w) => w.run(anna, anna, offer('JRWPA'))],
  ['has begun the chat', (w) => enter(w, anna, chat)],
])('who has blocked somebody who let no stranger in can write when she %s', (_, change) => {
  for (const then of [[], [leave]]) {
    const w = blockedWhileClosed(then)
    change(w)
    expect(enter(w, ben, chat)).toBe(200)
    expect(codes(w.run(ben, chat, pub('sorry')))).toEqual([202])
    expect(w.ask(anna, { kind: 'list' })).toEqual([chat])
  }
})

test('who has blocked somebody who lets no stranger in can take that back, and is a stranger', () => {
  const w = blockedWhileClosed()
  expect(codes(w.run(ben, chat, { kind: 'set', sub: { mode: 'JRWPA' } }))).toEqual([200])
  expect(w.ask(chat, { kind: 'blocks', uid: ben })).toBe(false)
  expect(enter(w, ben, chat)).toBe(403)
  expect(codes(w.run(ben, chat, sub({ attachOnly: true, again: true })))).toEqual([403])
  expect(w.ask(anna, { kind: 'list' })).toEqual([])
})

test.each([true, false])('with p2p-delete %s, to block first is no way past a ban', (p2pDelete) => {
  const w = blockedWhileClosed()
  w.limits = { ...w.limits, p2pDelete }
  enter(w, anna, chat)
  w.run(anna, chat, give('N'))
  w.run(anna, anna, offer('JRWPA'))
  for (const uid of [anna, ben]) w.run(uid, chat, leave)
  for (const command of [sub({ mode: 'N' }), sub()]) w.run(ben, chat, command)
  expect(codes(w.run(ben, chat, pub('again')))).not.toEqual([202])
})

test('who is banned from a chat and let in again only to read has lost W like anybody else', () => {
  const w = people()
  for (const uid of [anna, ben]) enter(w, uid, chat)
  for (const mode of ['N', 'JRP']) w.run(anna, chat, give(mode))
  expect(w.ask(chat, { kind: 'blocks', uid: anna })).toBe(true)
  for (const uid of [anna, ben]) w.run(uid, chat, leave)
  expect(enter(w, ben, chat)).toBe(200)
  expect(codes(w.run(ben, chat, pub('again')))).toEqual([403])
})

test.each(['is a member', 'has left'])(
  'who %s, is banned, and is let in again without R or W, neither reads the channel nor reacts',
  (state) => {
    const again = (mode: string): World => {
      const w = group({ create: 'chn', desc: { defacs: { auth: 'JRWPS' } } })
      w.run(anna, team, pub('one'))
      enter(w, ben, team)
      w.run(ben, ben, offer('N'))
      w.run(anna, team, give('N'))
      if (state === 'has left') w.run(ben, team, leave)
      expect(codes(w.run(anna, team, give(mode)))).toEqual([200])
      expect(enter(w, ben, team)).toBe(200)
      return w
    }
    const react: Command = { kind: 'set', react: { seq: 1, val: '👍' } }
    expect(codes(again('JRP').run(ben, team, react))).toEqual([403])
    const w = again('JWP')
    w.run(ben, team, leave)
    expect(codes(w.run(ben, team, sub(), asChan))).toEqual([403])
  },
)
