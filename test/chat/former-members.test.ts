import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { MeRow } from '../../src/chat/ask.ts'
import type { Command } from '../../src/chat/command.ts'
import { maxGone } from '../../src/chat/members.ts'
import { tables } from '../../src/chat/tables.ts'
import { meTopic } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import type { World } from './world.ts'
import { anna, ben, carl, codes, people, team } from './world.ts'

const [join, leave] = [{ kind: 'sub' }, { kind: 'leave', unsub: true }] as const
const give = (mode: string) => ({ kind: 'set', sub: { user: ben, mode } }) as const
const want = (mode: string) => ({ kind: 'set', sub: { mode } }) as const
const invite = { kind: 'set', sub: { user: ben } } as const
const removal = { kind: 'del', what: 'sub', user: ben, hard: false } as const
const byOperator = { ...give('JRWPS'), byProgram: true, admin: 'app' } as const
const close = { kind: 'set', desc: { defacs: { auth: 'N' } } } as const

/** Anna's channel, which Ben has left after these commands. Anna sends those that name him. */
function leftChannel(before: readonly Command[]): World {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'chn', desc: { defacs: { auth: 'JRWP' } } })
  w.run(ben, team, join)
  for (const command of [...before, leave]) {
    w.now += 1_000
    w.run(JSON.stringify(command).includes(ben) ? anna : ben, team, command)
  }
  w.run(carl, team, join)
  return w
}

const changedMembers = { kind: 'get', query: { what: ['sub'], sub: { ims: 1 } } } as const
const asReader = { asChan: true }

test('an admin cannot tell whether a former member reads the channel, or has', async () => {
  const given = fc.constantFrom('N', 'JR', 'JW', 'JRP', 'JRWP', 'JRWPS').map(give)
  const wanted = fc.constantFrom('N', 'JR', 'JRW').map(want)
  const step = fc.oneof(
    given,
    fc.constantFrom(invite, byOperator, removal),
    fc.constantFrom('reads', 'stops reading', 'joins', 'takes no invitations'),
  )
  const past = fc.array(fc.oneof(given, wanted), { maxLength: 2 })
  await fc.assert(
    fc.property(past, fc.array(step, { maxLength: 5 }), (before, steps) => {
      const seenOf = (mayRead: boolean) => {
        const w = leftChannel(before)
        const row = () => w.ask(team, { kind: 'row', uid: ben }) as MeRow | null
        return ['reads', ...steps, 'is deleted'].map((it) => {
          w.now += 1_000
          if (it === 'reads' && mayRead && row() === null) w.run(ben, team, join, asReader)
          const stops = it === 'stops reading' || it === 'joins'
          if (stops && row()?.chan === true) w.run(ben, team, leave, asReader)
          if (it === 'joins') w.run(ben, team, join)
          if (it === 'takes no invitations') w.run(ben, meTopic(ben), close)
          if (it === 'is deleted') w.fact(team, { kind: 'user-state', uid: ben, state: 'del' })
          const { parts, events } = w.run(anna, team, typeof it === 'string' ? join : it)
          const told = events.filter((event) => event.kind === 'pres' && event.onlyUser !== ben)
          return [parts, told, w.run(anna, team, changedMembers).parts]
        })
      }
      expect(seenOf(true)).toEqual(seenOf(false))
    }),
    { numRuns: 40, examples: [[[give('N'), want('N')], [give('JRWP')]]] },
  )
})

test.each([
  ['N', false],
  ['JWP', false],
  ['JRP', true],
])('a former member who rejects invitations is given %s: they read on: %s', (mode, readsOn) => {
  const w = leftChannel([want('N')])
  w.run(ben, team, join, asReader)
  expect(codes(w.run(anna, team, give(mode)))).toEqual([200])
  expect(w.ask(ben, { kind: 'list' })).toEqual(readsOn ? [team] : [])
  expect(codes(w.run(ben, team, join, asReader))).toEqual([readsOn ? 200 : 403])
})

test('a former member who reads is forgotten when others who have left are, and reads on', () => {
  const w = leftChannel([])
  w.run(ben, team, join, asReader)
  const isListed = () => JSON.stringify(w.run(anna, team, changedMembers).parts).includes(ben)
  w.shadowed = false
  const topic = w.entity(team)
  for (let n = 1; n <= maxGone; n++) {
    if (n === maxGone) expect(isListed()).toBe(true)
    w.now++
    const actor = w.actor(userIdFromHalves(1, n), team, asReader)
    for (const command of [join, leave]) topic.evaluate(actor, command, w.env(team))
  }
  expect(isListed()).toBe(false)
  expect(w.reopened(team).ask({ kind: 'row', uid: ben }, w.env(team)).response).toMatchObject({
    chan: true,
  })
})

test('an admin who was removed does not come back out of a backup because they have read since', () => {
  const w = leftChannel([])
  w.run(anna, team, give('JRWPAS'))
  const rows = [...w.rows.get(team)!.values()].filter(({ table }) => table === tables.member)
  w.run(anna, team, removal)
  w.run(ben, team, join, asReader)
  w.fact(team, { kind: 'user-state', uid: ben, state: 'del' })
  expect(w.ask(team, { kind: 'restore-member', uid: ben, rows })).toBe('kept-out')
})

test('a former member does not count as restricted because they read', () => {
  const w = leftChannel([])
  w.run(anna, team, { kind: 'set', desc: { defacs: { auth: 'JRP' } } })
  for (const command of [join, leave]) w.run(ben, team, command)
  w.run(anna, team, { kind: 'set', desc: { defacs: { auth: 'JRWP' } } })
  const facts = () => w.ask(team, { kind: 'topic', withoutReaders: true })
  const before = facts()
  expect(codes(w.run(ben, team, join, asReader))).toEqual([200])
  expect(facts()).toEqual(before)
})
