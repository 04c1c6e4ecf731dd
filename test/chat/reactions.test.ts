import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import type { Row } from '../../src/chat/entity.ts'
import { maxErased } from '../../src/chat/erasing.ts'
import type { Write } from '../../src/chat/outcome.ts'
import {
  maxListedBytes,
  maxLookedBytes,
  maxReactions,
  Reactions,
} from '../../src/chat/reactions.ts'
import { jsonRow, numberFromKey, numberKey } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { maxSwept } from '../../src/chat/topic-state.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { anna, ben, carl, codes, limits, people, pub, team } from './world.ts'
import type { World } from './world.ts'

/** A group with so many messages. Ben has reacted to each. */
function reacted(messages: number): World {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  w.shadowed = false
  for (let seq = 1; seq <= messages; seq++) {
    w.run(anna, team, pub('x'))
    react(w, seq, ben)
  }
  w.shadowed = true
  return w
}

function react(w: World, seq: number, uid: UserId): void {
  expect(w.ask(team, { kind: 'import-reactions', seq, reactions: [{ uid, val: '👍' }] })).toBe(0)
}

const rowsOf = (w: World): Row[] => [...(w.rows.get(team)?.values() ?? [])]
/** The messages that have a row of reactions. */
const stored = (w: World): number[] => ofMessages(rowsOf(w))
const ofMessages = (rows: readonly Write[]): number[] =>
  rows
    .filter(({ table }) => table === tables.reaction)
    .map(({ key }) => numberFromKey(key))
    .filter((seq) => seq > 0)
const getReactions = { kind: 'get', query: { what: ['react'] } } as Command

test('the latest reaction of a row is found without parsing it, whatever people react with', async () => {
  const users = [anna, ben, carl]
  const tricky = fc.constantFrom('"', '\\', '",', '99999', ']]', `["${ben}",`, '👍')
  const val = fc.array(tricky, { minLength: 1, maxLength: 4 }).map((parts) => parts.join(''))
  const step = fc.tuple(fc.integer({ min: 1, max: 5 }), fc.constantFrom(...users), fc.option(val))
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const reactions = new Reactions([])
      /** By message and user: the number of the reaction. */
      const model = new Map<number, Map<UserId, number>>()
      for (const [n, [seq, uid, value]] of steps.entries()) {
        reactions.set(seq, uid, value)
        const own = model.get(seq) ?? new Map<UserId, number>()
        if (value === null) own.delete(uid)
        else own.set(uid, n + 1)
        model.set(seq, own)
      }
      const newestFirst = (): number[] =>
        [...model]
          .filter(([, own]) => own.size > 0)
          .sort(([, a], [, b]) => Math.max(...b.values()) - Math.max(...a.values()))
          .map(([seq]) => seq)
      const writes: Write[] = []
      reactions.takeWrites(writes)
      const reopened = new Reactions(writes.filter(({ value }) => value !== null) as Row[])
      expect(reopened.between(0, steps.length + 1)).toEqual(newestFirst())
      const isOdd = (seq: number): boolean => seq % 2 === 1
      expect(reopened.between(0, Infinity, 2, isOdd)).toEqual(
        newestFirst().filter(isOdd).slice(0, 2),
      )

      expect(reopened.forgetUser(ben)).toBeNull()
      const changed: Write[] = []
      reopened.takeWrites(changed)
      expect(ofMessages(changed)).toHaveLength(
        [...model.values()].filter((own) => own.delete(ben)).length,
      )
      expect(reopened.between(0, Infinity)).toEqual(newestFirst())
    }),
  )
})

test('to open a topic, and to delete an account that has not reacted there, parses no reactions', () => {
  const rows = rowsOf(reacted(100)).filter(({ table }) => table === tables.reaction)
  const parse = vi.spyOn(JSON, 'parse')
  new Reactions(rows).forgetUser(carl)
  const calls = parse.mock.calls.length
  parse.mockRestore()
  expect(calls).toBe(1) // the number of the latest
})

test('reactions of a long history are hidden at once, and go in pieces with their messages', () => {
  const total = maxErased + 50
  const w = reacted(total)
  w.run(anna, team, { kind: 'del', what: 'msg', delseq: [{ low: 1, hi: total + 1 }], hard: true })
  expect(stored(w)).toHaveLength(50)
  expect(codes(w.run(ben, team, getReactions))).toEqual([204])
  w.ask(team, { kind: 'sweep' })
  expect(stored(w)).toEqual([])
})

test('so do those of messages that are no longer kept', () => {
  const w = reacted(3 * maxSwept)
  w.limits = { ...limits, keepMessages: 1 }
  w.ask(team, { kind: 'sweep' })
  expect(stored(w)).toHaveLength(2 * maxSwept)
  const [shown] = w.run(ben, team, getReactions).parts
  for (let n = 0; n < 2; n++) w.ask(team, { kind: 'sweep' })
  expect(stored(w).length).toBeLessThan(maxSwept)
  expect(shown).toMatchObject({
    value: stored(w)
      .map((seq) => ({ seq }))
      .reverse(),
  })
})

test('reactions go out of sight with a message whose time is over, before anything removes it', () => {
  const w = reacted(0)
  w.run(anna, team, { kind: 'set', aux: { keep: 60 } })
  w.run(anna, team, pub('x'))
  react(w, 1, ben)
  expect(codes(w.run(anna, team, getReactions))).not.toEqual([204])
  w.now += 120_000
  expect(codes(w.run(anna, team, getReactions))).toEqual([204])
  expect(codes(w.run(anna, team, { kind: 'set', react: { seq: 1, val: '👍' } }))).toEqual([404])
  expect(w.ask(team, { kind: 'import-reactions', seq: 1, reactions: [] })).toBe(false)
})

test('reactions to an edit go out of sight with the message that it edits, and not before', () => {
  const w = reacted(0)
  const edit = (seq: number) => w.run(anna, team, pub('y', { head: `{"replace":":${seq}"}` }))
  w.run(anna, team, pub('stays'))
  w.run(anna, team, { kind: 'set', aux: { keep: 60 } })
  edit(1)
  w.run(anna, team, pub('goes'))
  w.now += 40_000
  edit(3)
  for (const seq of [2, 3, 4]) react(w, seq, ben)
  w.now += 30_000
  expect(w.run(anna, team, getReactions).parts).toMatchObject([{ value: [{ seq: 2 }] }])
})

test('the reactions of a deleted account go in pieces, and those of others stay', () => {
  const w = reacted(4_000)
  react(w, 7, anna)
  const gone = { kind: 'user-state', uid: ben, state: 'del' } as const
  const copy = w.reopened(team)
  const { outbox } = copy.fact(gone, w.env(team))
  const writes = copy.takeWrites()
  const changed = ofMessages(writes).length
  expect(changed).toBeLessThan(2_000)
  expect(outbox).toEqual([{ to: team, fact: { ...gone, below: 4_001 - changed } }])
  // The member goes last.
  expect(writes.filter(({ table }) => table === tables.member)).toEqual([])

  w.fact(team, gone)
  expect(stored(w)).toEqual([7])
  const [shown] = w.run(anna, team, getReactions).parts
  expect(shown).toMatchObject({ value: [{ seq: 7, reacts: [{ count: 1, users: [anna] }] }] })
})

test('a step is bounded by bytes, also where many have reacted, and where the account has not', () => {
  const users = Array.from({ length: 500 }, (_, n) => [n === 0 ? ben : anna, n + 1])
  const value = jsonRow([['👍', ...users]])
  const rows = Array.from({ length: 200 }, (_, n) => ({
    table: tables.reaction,
    key: numberKey(n + 1),
    value,
  }))
  const looked = (uid: UserId): number => 201 - (new Reactions(rows).forgetUser(uid) ?? 0)
  expect(looked(carl)).toBe(Math.ceil(maxLookedBytes / value.length))
  expect(looked(ben)).toBeLessThan(looked(carl) / 10)
})

test('a list of reactions ends when it is large enough, and a client can go on behind it', () => {
  const w = reacted(100)
  const users = Array.from({ length: maxReactions }, (_, i) => userIdFromHalves(1, i))
  const rows = Array.from({ length: 100 }, (_, i): Row => {
    const value = jsonRow([['👍', ...users.map((uid, n) => [uid, 100_000 + i * maxReactions + n])]])
    return { table: tables.reaction, key: numberKey(i + 1), value }
  })
  const topic = w.reopened(team)
  topic.read!(rows)
  const list = (react: object): { seq: number; reacts: { mrrid: number }[] }[] => {
    const get = { kind: 'get', query: { what: ['react'], react } } as Command
    return (topic.evaluate(w.actor(ben, team), get, w.env(team)).parts[0] as any).value
  }
  const first = list({})
  expect(first).toHaveLength(Math.ceil(maxListedBytes / rows[0]!.value.length))
  expect(list({ ranges: [{ low: 1, hi: 1_000 }] })).toHaveLength(first.length)
  const all = [...first, ...list({ before: first.at(-1)!.reacts[0]!.mrrid })]
  expect(all.map(({ seq }) => seq)).toEqual(rows.map((_, i) => 100 - i))
})

test.each<[string, Command]>([
  ['alone', { kind: 'set', sub: { user: ben, mode: 'JRP' } }],
  ['with all members', { kind: 'set', aux: { write: 'admins' } }],
])('who is silenced %s can only take a reaction back; readers of a channel react', (_, silence) => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'chn', desc: { defacs: { auth: 'JRWP' } } })
  w.run(ben, team, { kind: 'sub' })
  w.run(carl, team, { kind: 'sub' }, { asChan: true })
  w.run(anna, team, pub('x'))
  const say = (uid: UserId, val: string) =>
    codes(w.run(uid, team, { kind: 'set', react: { seq: 1, val } }, { asChan: uid === carl }))[0]
  say(ben, '👍')
  w.run(anna, team, silence)
  expect(['👎', '\u2421', '\u2421'].map((val) => say(ben, val))).toEqual([403, 200, 403])
  expect([say(anna, '👍'), say(carl, '👍')]).toEqual([200, 200])
  expect(say(ben, '1️⃣')).toBe('aux' in silence ? 200 : 403)
})

const takeBack = (w: World, seq: number) =>
  w.run(ben, team, { kind: 'set', react: { seq, val: '\u2421' } })

function listed(w: World, query: object): unknown {
  const [part] = w.run(anna, team, { kind: 'get', query: { what: ['react'], react: query } }).parts
  return part?.kind === 'meta' ? part.value : []
}

test('who asks what has changed since hears of reactions that were taken back', () => {
  const w = reacted(3)
  react(w, 2, anna)
  for (const seq of [2, 1, 1]) takeBack(w, seq)
  const annas = [{ mrrid: 4, val: '👍', count: 1, users: [anna] }]
  const [first, second] = [
    { seq: 1, mrrid: 6, reacts: [] },
    { seq: 2, mrrid: 5, reacts: annas },
  ]
  expect(listed(w, { since: 5 })).toEqual([first, second])
  expect(listed(w, { since: 4, limit: 1 })).toEqual([first])
  expect(listed(w, { since: 4, before: 6 })).toEqual([second])
  expect(listed(w, { since: 7 })).toEqual([])
  // Who has nothing yet is told only what is there.
  expect(listed(w, {})).toEqual([{ seq: 2, reacts: annas }, expect.objectContaining({ seq: 3 })])

  react(w, 1, anna)
  expect(listed(w, { since: 6 })).toEqual([{ seq: 1, reacts: [{ ...annas[0], mrrid: 8 }] }])
})

test('and of those that went with an account', () => {
  const w = reacted(2)
  w.fact(team, { kind: 'user-state', uid: ben, state: 'del' })
  expect(listed(w, { since: 3 })).toEqual([
    { seq: 1, mrrid: 4, reacts: [] },
    { seq: 2, mrrid: 3, reacts: [] },
  ])
})

test('that a reaction was taken back is forgotten with its message', () => {
  const w = reacted(2)
  for (const seq of [1, 2]) takeBack(w, seq)
  w.run(anna, team, { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: true })
  const rows = rowsOf(w).filter(({ table }) => table === tables.takenBack)
  expect(rows.map(({ key }) => numberFromKey(key))).toEqual([2])
})

test('P10: when the reactions of a topic take too much memory, they can only be taken back', () => {
  const w = reacted(3)
  w.limits = { ...limits, maxBytesAboutMessages: 550 }
  const set = (uid: UserId, seq: number, val: string) =>
    codes(w.run(uid, team, { kind: 'set', react: { seq, val } }))
  expect(set(anna, 1, '👍')).toEqual([200])
  expect(set(anna, 2, '👍')).toEqual([422])
  expect(set(ben, 3, '␡')).toEqual([200])
  expect(set(anna, 2, '👍')).toEqual([200])
})

test('an administrator frees the room that one member has filled with reactions, and all messages stay', () => {
  const w = reacted(3)
  w.limits = { ...limits, maxBytesAboutMessages: 550 }
  const set = () => codes(w.run(anna, team, { kind: 'set', react: { seq: 1, val: '👍' } }))
  set()
  expect(set()).toEqual([422])
  w.ask(team, { kind: 'erase-traces', uid: ben, below: 4, admin: 'kim' })
  expect(set()).toEqual([200])
})
