import { expect, test } from 'vitest'
import type { MeRow } from '../../src/chat/ask.ts'
import type { Json } from '../../src/chat/command.ts'
import { maxInvitationCardBytes } from '../../src/chat/invitation-card.ts'
import { anna, ben, people, pub, team } from './world.ts'
import type { World } from './world.ts'

const large = 'x'.repeat(maxInvitationCardBytes)

function invitedTo(card: Json): World {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp', desc: { public: card } })
  w.run(anna, team, { kind: 'set', sub: { user: ben } })
  return w
}

const rowOf = (w: World, uid = ben): MeRow => w.ask(team, { kind: 'row', uid }) as MeRow

test.for<{ what: string; card: Json; listed: Json }>([
  { what: 'a large picture', card: { fn: 'Team', photo: large }, listed: { fn: 'Team' } },
  {
    what: 'a long name',
    card: { fn: `a${'🙂'.repeat(3_000)}` },
    listed: { fn: `a${'🙂'.repeat(127)}` },
  },
  { what: 'a name that is no text', card: { fn: [large] }, listed: {} },
  { what: 'only a text', card: large, listed: {} },
])('P10: a group with $what takes little room in the list of who is only invited', (it) => {
  const w = invitedTo(it.card)
  expect(rowOf(w).public).toEqual(it.listed)
  expect(rowOf(w, anna).public).toEqual(it.card)
})

test('the picture of a stock app is listed, until the card grows', () => {
  const card = { fn: 'Team', photo: { type: 'png', data: Buffer.alloc(4_096).toString('base64') } }
  const w = invitedTo(card)
  expect(rowOf(w).public).toEqual(card)
  w.run(anna, team, { kind: 'set', desc: { public: { note: large } } })
  expect(rowOf(w).public).toEqual({ fn: 'Team' })
})

test('who opens the group gets the whole card, also if their app asks only for changes', () => {
  const card = { fn: 'Team', photo: large }
  const w = invitedTo(card)
  const ims = rowOf(w).updated
  w.now += 1_000
  const { parts } = w.run(ben, team, { kind: 'sub', get: { what: ['desc'], desc: { ims } } })
  expect(parts.at(-1)).toMatchObject({ part: 'desc', value: { public: card } })
  expect(rowOf(w)).toMatchObject({ public: card, updated: w.now })
})

test.for<[string, (w: World) => unknown]>([
  [
    'a program adds them',
    (w) => w.run(anna, team, { kind: 'set', sub: { user: ben }, byProgram: true }),
  ],
  ['a program writes in their name', (w) => w.run(ben, team, pub('hi'), { attached: true })],
])('the whole card counts as a change also when %s', ([, takePart]) => {
  const card = { fn: 'Team', photo: large }
  const w = invitedTo(card)
  w.now += 1_000
  takePart(w)
  expect(rowOf(w)).toMatchObject({ public: card, updated: w.now })
})

test('a program that attaches by itself opens nothing: the card is whole once the user writes', () => {
  const card = { fn: 'Team', photo: large }
  const w = invitedTo(card)
  w.run(ben, team, { kind: 'sub', again: true, attachOnly: true })
  expect(rowOf(w).public).toEqual({ fn: 'Team' })
  w.now += 1_000
  w.run(ben, team, pub('hello'))
  expect(rowOf(w)).toMatchObject({ public: card, updated: w.now })
})
