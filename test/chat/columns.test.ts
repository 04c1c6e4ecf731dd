import { describe, expect, test } from 'vitest'
import { descColumns } from '../../src/chat/columns.ts'
import type { Command, Json, SetCommand, SetDesc } from '../../src/chat/command.ts'
import { maxNumbered } from '../../src/chat/json-memory.ts'
import { fndTopic } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { anna, ben, chat, codes, own, people, saved, team } from './world.ts'
import type { World } from './world.ts'

const set = (more: Partial<SetCommand>): SetCommand => ({ kind: 'set', ...more })

function group(): World {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  return w
}

function p2p(): World {
  const w = people()
  w.run(anna, chat, { kind: 'sub' })
  w.run(ben, chat, { kind: 'sub' })
  return w
}

describe('aux', () => {
  test.each<[string, UserId, Json, unknown[]]>([
    ['by a manager', anna, { pins: [1] }, [200]],
    ['by another', ben, { pins: [1] }, [403]],
    ['not a map', anna, 7, [400]],
    ['nothing to clear', anna, '\u2421', [304]],
  ])('%s', (_, uid, aux, expected) =>
    expect(codes(group().run(uid, team, set({ aux })))).toEqual(expected),
  )

  test('unpinning the last message leaves an empty list to be told (12.10)', () => {
    const w = p2p()
    w.run(anna, chat, set({ aux: { pins: [4] } }))
    const { events } = w.run(ben, chat, set({ aux: { pins: '\u2421' } }))
    expect(events).toMatchObject([{ to: 'attached', what: 'aux', skipSid: w.actor(ben, chat).sid }])
    const got = w.run(anna, chat, { kind: 'get', query: { what: ['aux'] } })
    expect(got.parts).toEqual([{ kind: 'meta', part: 'aux', value: { pins: [] } }])
  })
})

test('no column outlives its topic, though the topic comes back under its name', () => {
  const w = people()
  w.run(anna, saved, { kind: 'sub' })
  const written = Object.fromEntries(descColumns.map((name) => [name, { a: 1 }]))
  expect(codes(w.run(anna, saved, set({ desc: { private: 1 }, aux: written })))).toEqual([200, 200])
  w.run(anna, saved, { kind: 'del', what: 'topic', hard: true })
  w.run(anna, saved, { kind: 'sub' })
  const { parts } = w.run(anna, saved, { kind: 'get', query: { what: ['desc', 'aux'] } })
  expect(parts).toMatchObject([{ part: 'desc' }, { code: 204 }])
  for (const name of descColumns) expect(parts[0]).not.toHaveProperty(['value', name])
})

test('many small changes cannot make a description with so many values that each takes long', () => {
  const w = group()
  const add = (name: string) => {
    const keys = Array.from({ length: 3_000 }, (_, n) => [`${name}${n}`, 1])
    return codes(w.run(anna, team, set({ desc: { public: Object.fromEntries(keys) } })))
  }
  expect(['a', 'b', 'c'].map(add)).toEqual([[200], [200], [413]])
})

test.each<[string, Command[], object]>([
  ['its key', [set({ desc: { private: { arch: '\u2421' } } })], { comment: 'boss', x: 1 }],
  ['all', [set({ desc: { private: '\u2421' } })], { comment: '' }],
  ['the chat', [{ kind: 'leave', unsub: true }, { kind: 'sub' }], { comment: '' }],
])('other devices learn that a chat is not archived when %s is removed', (_, commands, rest) => {
  const w = people()
  for (const uid of [anna, ben]) w.run(uid, chat, { kind: 'sub' })
  w.run(anna, chat, set({ desc: { private: { arch: true, comment: 'boss', x: 1 } } }))
  for (const command of commands) w.run(anna, chat, command)
  expect(w.ask(chat, { kind: 'row', uid: anna })).toHaveProperty('private', {
    arch: false,
    ...rest,
  })
})

test('other devices learn that the last chat is unpinned', () => {
  const w = people()
  w.run(anna, anna, { kind: 'sub' })
  for (const tpin of [['slf'], '\u2421']) w.run(anna, anna, set({ desc: { private: { tpin } } }))
  const { parts } = w.run(anna, anna, { kind: 'get', query: { what: ['desc'] } })
  expect(parts).toMatchObject([{ value: { private: { tpin: [] } } }])
})

const objects = (count: number, inner: Json, prefix = 'k'): Json =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [`${prefix}${n}`, inner]))

test('many small changes cannot gather objects with small numbers as keys, which take much memory', () => {
  const w = group()
  const add = (prefix: string, inner: Json) =>
    codes(w.run(anna, team, set({ desc: { public: objects(maxNumbered, inner, prefix) } })))
  expect([add('a', { 7: 1 }), add('b', { 7: 1 }), add('c', { 1e9: 1 })]).toEqual([
    [200],
    [413],
    [200],
  ])
})

test.each<[string, string, 'public' | 'private']>([
  ['a group', team, 'public'],
  ['a member', team, 'private'],
  ['a user', own(anna), 'public'],
  ['a search', fndTopic(anna), 'private'],
])(
  'the description of %s weighs what its values take, also when it is read again',
  (_, topic, name) => {
    const w = group()
    w.run(anna, topic, { kind: 'sub' })
    expect(codes(w.run(anna, topic, set({ desc: { [name]: Array(8_000).fill({}) } })))).toEqual([
      200,
    ])
    const least = 8_000 * 64 // its text has 3 bytes for each
    expect(w.entity(topic).weight()).toBeGreaterThan(least)
    expect(w.reopened(topic).weight()).toBeGreaterThan(least)
  },
)

test('members cannot make a topic too large for a node with what each keeps there', () => {
  const w = group()
  w.limits = { ...w.limits, maxSubscriberCount: 100 }
  const heavy = { private: objects(maxNumbered, { 7: 1 }) }
  const keeps = (uid: UserId, desc: SetDesc) => codes(w.run(uid, team, set({ desc })))[0]
  const answers = Array.from({ length: 20 }, (_, n) => {
    const uid = userIdFromHalves(1, n)
    w.account(uid)
    w.run(uid, team, { kind: 'sub', desc: heavy })
    return keeps(uid, heavy)
  })
  expect(answers).toEqual([...Array(16).fill(304), ...Array(4).fill(413)])
  expect(keeps(ben, { private: { arch: true } })).toBe(200)
  expect(keeps(userIdFromHalves(1, 0), { private: { k0: '\u2421' } })).toBe(200)
})
