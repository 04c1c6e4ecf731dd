import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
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
