import { expect, test } from 'vitest'
import type { MeRow } from '../../src/chat/ask.ts'
import type { Command } from '../../src/chat/command.ts'
import { nobodyOf } from '../../src/ids/topic-name.ts'
import { openGroupTopic } from '../../src/session/open-groups.ts'
import { anna, ben, carl, codes, people, pub } from './world.ts'

const name = 'live://1000'
const topic = openGroupTopic(name)!
const visit: Command = { kind: 'sub', open: name }
const history: Command = { kind: 'get', query: { what: ['data'] } }

test('whoever comes by its name visits an open group: reads, writes, and is no member', () => {
  const world = people()
  const first = world.run(anna, topic, visit)
  expect(first.attach).toMatchObject({ seq: 0, isVisit: true })
  expect(codes(world.run(ben, topic, visit))).toEqual([200])
  expect(codes(world.run(ben, topic, pub('hi')))).toEqual([202])
  expect(codes(world.run(anna, topic, history))).toEqual(['history'])
  expect(world.ask(topic, { kind: 'sessions' })).toBe(2)
  expect(world.ask(anna, { kind: 'list' })).toEqual([])
  // A new owner learns their rights from the same rows as those of members.
  expect(world.ask(topic, { kind: 'row', uid: anna })).toMatchObject({ visits: true, seq: 1 })
  expect(world.ask(topic, { kind: 'topic' })).toMatchObject({ public: { fn: name } })
  // The owner, whom nobody knows, is not shown.
  const members = world.run(ben, topic, { kind: 'get', query: { what: ['sub'] } })
  expect(members.parts).toMatchObject([{ part: 'sub', value: [{ user: ben }] }])
})

test('a member who has blocked it is refused by its public name, and not left waiting', () => {
  const world = people()
  world.run(anna, topic, visit)
  world.run(ben, topic, { kind: 'sub' })
  world.run(ben, topic, { kind: 'set', sub: { mode: 'N' } })
  expect(codes(world.run(ben, topic, visit))).toEqual([403])
})

test('its real name makes a member, and members come as such by either name', () => {
  const world = people()
  expect(codes(world.run(carl, topic, { kind: 'sub' }))).toEqual([404])
  world.run(anna, topic, visit)
  expect(codes(world.run(carl, topic, { kind: 'sub' }))).toEqual([200])
  expect(world.ask(carl, { kind: 'list' })).toEqual([topic])
  expect(world.run(carl, topic, visit, { sid: 'other' }).attach).not.toHaveProperty('isVisit')
  expect(world.ask(topic, { kind: 'row', uid: carl })).not.toHaveProperty('visits')
})

test('a visit may be repeated, and ends for good when an administrator deletes the group', () => {
  const world = people()
  expect(codes(world.run(anna, topic, { ...visit, again: true } as Command))).toEqual([200])
  expect(world.ask(topic, { kind: 'close-topic', admin: 'root' })).toBe(true)
  expect(codes(world.run(anna, topic, visit))).toEqual([404])
})

test('other groups have no visitors', () => {
  const world = people()
  world.run(anna, topic, { kind: 'sub', create: 'grp' })
  expect(codes(world.run(ben, topic, visit))).toEqual([403])
  expect(codes(world.run(ben, topic, pub('hi'), { attached: true }))).toEqual([403])
})

/** Anna owns the group, and Ben visits it. */
function given() {
  const world = people()
  world.run(ben, topic, visit)
  world.run(anna, topic, { kind: 'sub' })
  world.told.clear()
  world.ask(topic, { kind: 'give-topic', to: anna, admin: 'root' })
  return world
}

test('the first owner, who is nobody, is not shown or counted when the group has another', () => {
  const world = given()
  expect(world.told.get(topic)).not.toContainEqual(
    expect.objectContaining({ src: nobodyOf(topic) }),
  )
  const { parts } = world.run(anna, topic, { kind: 'get', query: { what: ['desc', 'sub'] } })
  expect(parts).toMatchObject([{ value: { subcnt: 1 } }, { value: [{ user: anna }] }])
  expect(world.ask(topic, { kind: 'topic' })).toMatchObject({ members: [anna] })
})

test.for([
  ['JRWPA', carl],
  ['JRWP', nobodyOf(topic)],
] as const)('it outlasts its owner, and a member with %s inherits it or not', ([mode, owner]) => {
  const world = given()
  world.now++
  world.run(anna, topic, { kind: 'set', sub: { user: carl, mode } })
  world.run(carl, topic, { kind: 'sub' })
  world.fact(topic, { kind: 'user-state', uid: anna, state: 'del' })
  expect(world.ask(topic, { kind: 'topic' })).toMatchObject({ owner })
})

test.for(['never', 'once'])('a visitor who was %s a member is banned until invited', (was) => {
  const world = given()
  if (was === 'once') {
    world.run(ben, topic, { kind: 'sub' })
    world.run(ben, topic, { kind: 'leave', unsub: true })
    world.run(ben, topic, visit)
  }
  const ban: Command = { kind: 'set', sub: { user: ben, mode: 'N' } }
  const banned = world.run(anna, topic, ban)
  expect(codes(banned)).toEqual([200])
  expect(banned.events).toContainEqual({ kind: 'evict', uid: ben, unsub: false })
  expect(codes(world.run(anna, topic, ban))).toEqual([304])
  for (const command of [visit, { kind: 'sub' } as const, pub('hi')]) {
    expect(codes(world.run(ben, topic, command, { attached: true }))).toEqual([403])
  }
  expect(world.ask(topic, { kind: 'topic' })).toMatchObject({ members: [anna], restricted: [ben] })
  expect(codes(world.run(anna, topic, { kind: 'set', sub: { user: ben } }))).toEqual([200])
  expect(codes(world.run(ben, topic, visit))).toEqual([200])
})

test.for([
  [{ auth: 'JR' }, false],
  [{ anon: 'JR' }, false],
  [{ auth: 'JWP' }, true],
  [{ auth: 'RWP' }, true],
] as const)('with the defaults %j visits end: %s', ([defacs, ends]) => {
  const { events } = given().run(anna, topic, { kind: 'set', desc: { defacs } })
  expect(events.some(({ kind }) => kind === 'visits-end')).toBe(ends)
})

test('a visitor is told how to get what only members may do', () => {
  const world = given()
  world.run(ben, topic, pub('hi'))
  const del: Command = { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: true }
  const react: Command = { kind: 'set', react: { seq: 1, val: '👍' } }
  const later = { uid: ben, at: world.now + 1, head: null, content: '1' }
  const refusal = { code: 403, params: { reason: expect.stringContaining(`{sub} to ${topic}`) } }
  expect([
    ...world.run(ben, topic, del).parts,
    ...world.run(ben, topic, react).parts,
    world.ask(topic, { kind: 'schedule', ...later, idempotencyKey: { key: 'k', request: 1 } }),
  ]).toMatchObject([refusal, refusal, refusal])
})

test('a former member who visits, takes no invitations and loses R is evicted', () => {
  const world = people()
  world.run(anna, topic, visit)
  for (const uid of [anna, ben]) world.run(uid, topic, { kind: 'sub' })
  world.ask(topic, { kind: 'give-topic', to: anna, admin: 'operator' })
  world.run(ben, topic, { kind: 'leave', unsub: true })
  world.run(ben, ben, { kind: 'set', desc: { defacs: { auth: 'N' } } })
  world.run(ben, topic, visit)
  const give = (mode: string) => world.run(anna, topic, { kind: 'set', sub: { user: ben, mode } })
  expect(give('JRP').events).toEqual([])
  expect(give('JP').events).toEqual([{ kind: 'evict', uid: ben, unsub: false }])
  expect(codes(world.run(ben, topic, visit))).toEqual([403])
})

test('a brief row has the numbers and rights of the whole one, and nothing that the group shows', () => {
  const world = people()
  world.run(anna, topic, visit)
  world.run(ben, topic, { kind: 'sub' })
  for (const uid of [anna, ben]) {
    const { acs, seq, read, visits, ...rest } = world.ask(topic, { kind: 'row', uid }) as MeRow
    expect([visits === true, rest.public]).toEqual([uid === anna, { fn: name }])
    expect(world.ask(topic, { kind: 'row', uid, brief: true })).toEqual({ acs, seq, read, visits })
  }
})
