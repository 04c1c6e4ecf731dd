import { expect, test } from 'vitest'
import { anna, ben, carl, chat, codes, people, pub, team } from './world.ts'
import type { World } from './world.ts'

/** Admins keep a group to themselves for a while, as when it is flooded with spam. */
function group(): World {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  for (const uid of [ben, carl]) w.run(uid, team, { kind: 'sub' })
  w.run(anna, team, { kind: 'set', sub: { user: ben, mode: 'JRWPAS' } })
  w.run(ben, team, { kind: 'set', sub: { mode: 'JRWPAS' } })
  return w
}

const write = (w: World, who: string, by = ben, where = team) =>
  codes(w.run(by, where, { kind: 'set', aux: { write: who } }))
const written = (w: World) => [anna, ben, carl].map((uid) => codes(w.run(uid, team, pub('hi')))[0])

test('while a group is closed only admins write, and then all do again', () => {
  const w = group()
  expect(write(w, 'admins', carl)).toEqual([403])
  expect(write(w, 'admins')).toEqual([200])
  expect(written(w)).toEqual([202, 202, 403])
  w.open(team)
  expect(written(w)).toEqual([202, 202, 403])
  expect(write(w, '\u2421')).toEqual([200])
  expect(written(w)).toEqual([202, 202, 202])
})

test('a rule that nobody knows is refused, and two people cannot close their chat', () => {
  const w = group()
  expect(write(w, 'nobody')).toEqual([422])
  expect(written(w)).toEqual([202, 202, 202])
  w.run(anna, chat, { kind: 'sub' })
  w.run(ben, chat, { kind: 'sub' })
  write(w, 'admins', ben, chat)
  expect(codes(w.run(anna, chat, pub('hi')))).toEqual([202])
})

test.for(['kp', 'data'] as const)('who may not write sends no note %s either', (what) => {
  const w = group()
  const note = { kind: 'note', what, seq: 0, payload: { draft: 'spam' } } as const
  const heard = () => [ben, carl].map((uid) => w.run(uid, team, note).events.length)
  expect(heard()).toEqual([1, 1])
  write(w, 'admins')
  expect(heard()).toEqual([1, 0])
  w.fact(team, { kind: 'user-state', uid: anna, state: 'susp' })
  expect(heard()).toEqual([0, 0])
})
