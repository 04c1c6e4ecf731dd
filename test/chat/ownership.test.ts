import { expect, test } from 'vitest'
import type { TopicFacts } from '../../src/chat/admin-views.ts'
import type { Command } from '../../src/chat/command.ts'
import { heirsInBackup } from '../../src/chat/ownership.ts'
import { TopicState } from '../../src/chat/topic-state.ts'
import { tables } from '../../src/chat/tables.ts'
import { anna, ben, carl, codes, dora, people, pub, team } from './world.ts'
import type { World } from './world.ts'

/** A group that does not die with its owner's account, and that an administrator can give to another one. */
const admin = 'operator kim'

/** Anna's group, with Ben, Carl and Dora in it. */
function group(): World {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  for (const uid of [ben, carl, dora]) {
    w.now += 1_000
    w.run(uid, team, { kind: 'sub' })
  }
  w.run(anna, team, pub('welcome'))
  return w
}

const give = (w: World, to = ben) => w.ask(team, { kind: 'give-topic', to, admin })
const makeAdmin = (w: World, user = ben) =>
  w.run(anna, team, { kind: 'set', sub: { user, mode: 'JRWPAS' } })
const ownerOf = (w: World) => (w.ask(team, { kind: 'topic' }) as TopicFacts | null)?.owner
const setName = (w: World, uid = ben) =>
  codes(w.run(uid, team, { kind: 'set', desc: { public: { fn: 'Team' } } }))

test('an account is deleted: its groups go on under the admin who joined first, with all rights', () => {
  const w = group()
  makeAdmin(w, dora)
  makeAdmin(w, carl)
  w.ask(anna, { kind: 'close', admin })
  expect(ownerOf(w)).toBe(carl)
  expect(w.told.get(team)).toContainEqual(
    expect.objectContaining({ what: 'acs', to: 'watchers', onlyUser: carl }),
  )
  expect(setName(w, carl)).toEqual([200])
  const { members } = w.ask(team, { kind: 'topic' }) as TopicFacts
  expect(new Set(members)).toEqual(new Set([ben, carl, dora]))
})

test('without an admin, or with a suspended one only, a group goes with its owner', () => {
  const w = group()
  makeAdmin(w)
  w.ask(ben, { kind: 'set-state', state: 'susp', admin })
  w.ask(anna, { kind: 'close', admin })
  expect(ownerOf(w)).toBe(undefined)
})

test('an administrator gives a group to a member, also when its owner is suspended', () => {
  const w = group()
  w.ask(anna, { kind: 'set-state', state: 'susp', admin })
  expect(codes(w.run(ben, team, pub('is anybody there?')))).toEqual([403])
  expect(give(w)).toBe(true)
  expect(give(w)).toBe(false)
  expect(codes(w.run(ben, team, pub('we go on')))).toEqual([202])
  expect(setName(w)).toEqual([200])
  w.ask(anna, { kind: 'set-state', state: 'ok', admin })
  expect(setName(w, anna)).toEqual([403])
})

test('nobody gets a group who is not in it, was banned, or is suspended', () => {
  const w = group()
  w.run(anna, team, { kind: 'set', sub: { user: carl, mode: 'N' } })
  w.run(dora, team, { kind: 'leave', unsub: true })
  w.ask(ben, { kind: 'set-state', state: 'susp', admin })
  expect([ben, carl, dora].map((uid) => give(w, uid))).toEqual(Array(3).fill('no-member'))
  expect(ownerOf(w)).toBe(anna)
})

test('who unblocks a group does not get the O that was offered, and can still accept it', () => {
  const w = group()
  w.run(anna, team, { kind: 'set', sub: { user: ben, mode: 'JRWPASDO' } })
  w.run(ben, team, { kind: 'set', sub: { mode: 'N' } })
  const [back] = w.run(ben, team, { kind: 'sub' }).parts
  expect(back).toMatchObject({ params: { acs: { mode: 'JRWPASD' } } })
  expect(codes(w.run(ben, team, { kind: 'set', sub: { mode: 'JRWPASDO' } }))).toEqual([200])
  expect(ownerOf(w)).toBe(ben)
})

test.each<[string, { byProgram?: true }, Command | null, boolean]>([
  ['has done nothing', {}, null, false],
  ['has only received a message', {}, { kind: 'note', what: 'recv', seq: 1 }, false],
  ['has opened the group', {}, { kind: 'sub' }, true],
  ['has written there', {}, pub('hello'), true],
  ['came by a program', { byProgram: true }, null, true],
])('does an invited admin who %s inherit a group?', (_, by, deed, inherits) => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(anna, team, { kind: 'set', sub: { user: ben, mode: 'JRWPA' }, ...by })
  w.run(anna, team, pub('welcome'))
  if (deed !== null) w.run(ben, team, deed, { attached: deed.kind === 'pub' })
  const rows = [...w.rows.get(team)!.values()].filter(({ table }) => table < tables.messages)
  expect(heirsInBackup(new TopicState(team, rows))).toHaveLength(inherits ? 1 : 0)
  w.ask(anna, { kind: 'close', admin })
  expect(ownerOf(w)).toBe(inherits ? ben : undefined)
  expect(w.ask(ben, { kind: 'list' })).toEqual(inherits ? [team] : [])
})
