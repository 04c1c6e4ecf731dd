import { expect, test } from 'vitest'
import type { Row } from '../../src/chat/entity.ts'
import { leapAfter, leapRows } from '../../src/chat/leap.ts'
import { numberFromKey } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { withoutSpans } from '../../src/chat/seq-ranges.ts'
import { p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { anna, ben, chat, limits, people, pub, team, World } from './world.ts'

const usual = 1_000_000

/** Ten messages, of which Ben has read eight, in a cluster that was restored since. */
function restored(keepMessages = 0, by = usual, isExact = false): World {
  const before = people()
  before.run(anna, team, { kind: 'sub', create: 'grp' })
  before.run(ben, team, { kind: 'sub' })
  for (let n = 0; n < 10; n++) before.run(anna, team, pub(`message ${n}`))
  before.run(ben, team, { kind: 'note', what: 'read', seq: 8 })
  const w = restoredFrom(before, by, isExact)
  w.limits = { ...limits, keepMessages }
  w.run(anna, team, { kind: 'sub' })
  w.run(ben, team, { kind: 'sub' })
  return w
}

function restoredFrom(before: World, by = usual, isExact = false): World {
  const w = new World()
  w.now = before.now + 60_000
  for (const [name, rows] of before.rows) {
    const copy = new Map(rows)
    const small = [...rows.values()].filter((row) => row.table < tables.messages)
    const changed = /^(usr|grp)/.test(name)
      ? leapRows(name, small, { by, isExact, now: w.now })
      : []
    for (const { table, key, value } of changed) {
      const id = `${table}:${Buffer.from(key).toString('hex')}`
      if (value === null) copy.delete(id)
      else copy.set(id, { table, key, value })
    }
    w.rows.set(name, copy)
    w.open(name)
  }
  return w
}

const seqs = (w: World) =>
  [...(w.rows.get(team)?.values() ?? [])]
    .filter((row) => row.table === tables.messages)
    .map((row) => numberFromKey(row.key))

test('the leap covers 100 messages a second for a week since the backup, and one after that', () => {
  const day = 86_400_000
  expect(leapAfter(0, 0)).toBe(1_000_000)
  expect(leapAfter(0, day)).toBe(1_000_000 + 8_640_000)
  expect(leapAfter(0, 365 * day)).toBe(1_000_000 + 7 * 8_640_000 + 358 * 86_400)
  expect(leapAfter(day, 0)).toBe(1_000_000)
})

test('numbers go on behind the leap, and a reader learns that there is nothing in between', () => {
  const w = restored()
  w.run(anna, team, pub('after'))
  expect(seqs(w).slice(-2)).toEqual([10, usual + 11])
  const { parts } = w.run(ben, team, { kind: 'get', query: { what: ['data', 'del'] } })
  expect(parts).toMatchObject([
    { kind: 'history', hidden: [[11, usual + 11]] },
    {
      kind: 'meta',
      part: 'del',
      value: { clear: usual + 1, delseq: [{ low: 11, hi: usual + 11 }] },
    },
  ])
})

test('a leap takes at most half of the numbers that a topic has left', () => {
  const w = restored(0, 2 ** 31)
  w.run(anna, team, pub('after'))
  expect(seqs(w).slice(-2)).toEqual([10, 134_217_734])
})

test('a leap that the operator has named is taken whole', () => {
  const w = restored(0, 200_000_000, true)
  w.run(anna, team, pub('after'))
  expect(seqs(w).slice(-2)).toEqual([10, 200_000_011])
})

test('what was unread stays unread, and nothing else is', () => {
  const w = restored()
  const row = w.ask(team, { kind: 'row', uid: ben }) as { seq: number; read: number }
  expect(row.seq - row.read).toBe(2)
})

test('a limit on the number of messages counts messages', () => {
  const w = restored(8)
  for (let n = 0; n < 4; n++) w.run(anna, team, pub('after'))
  expect(seqs(w)).toHaveLength(8)
  for (let n = 0; n < 30; n++) w.run(anna, team, pub('after'))
  expect(seqs(w)).toHaveLength(8)
})

test('a topic that ends removes its messages, and no numbers that never were', () => {
  const w = restored()
  w.run(anna, team, { kind: 'del', what: 'topic', hard: true })
  const removed = w.written.filter((row) => row.table === tables.messages)
  expect(removed).toHaveLength(10)
  expect(seqs(w)).toEqual([])
})

test('what is left of spans without others', () => {
  expect(
    withoutSpans(
      [
        [1, 5],
        [8, 20],
      ],
      [
        [3, 9],
        [12, 13],
      ],
    ),
  ).toEqual([
    [1, 3],
    [9, 12],
    [13, 20],
  ])
})

/** Anna begins a chat. Returns the number of her first message. */
function firstSeq(w: World, topic: TopicName): unknown {
  w.run(anna, topic, { kind: 'sub' })
  const [part] = w.run(anna, topic, pub('hello')).parts
  return part?.kind === 'ctrl' ? part.params?.['seq'] : part
}

test('a chat that the backup does not have leaps, too: apps may know it from the lost cluster', () => {
  const w = restoredFrom(people())
  expect(firstSeq(w, chat)).toBe(usual + 1)
  expect(w.ask(chat, { kind: 'row', uid: ben })).toMatchObject({ seq: usual + 1, read: usual })
  w.run(ben, chat, { kind: 'sub' })
  expect(w.run(ben, chat, { kind: 'get', query: { what: ['del'] } }).parts).toMatchObject([
    { value: { clear: usual + 1, delseq: [{ low: 1, hi: usual + 1 }] } },
  ])
  // It does so once.
  for (const uid of [anna, ben]) w.run(uid, chat, { kind: 'leave', unsub: true })
  expect(firstSeq(w, chat)).toBe(usual + 2)
})

test('after two restores such a chat begins behind both leaps, and one with a new user at 1', () => {
  const w = restoredFrom(restoredFrom(people()))
  const newcomer = userIdFromHalves(0, 55)
  w.account(newcomer)
  expect([firstSeq(w, chat), firstSeq(w, p2pName(anna, newcomer))]).toEqual([2 * usual + 1, 1])
})

test('such a chat leaps also if one of the two has come back from an older backup', () => {
  const before = people()
  const rows = [...before.rows.get(ben)!.values()]
  const w = restoredFrom(before)
  w.ask(ben, { kind: 'close', admin: 'root' })
  w.ask(ben, { kind: 'restore-account', rows, claimed: [], admin: 'root' })
  expect(firstSeq(w, chat)).toBe(usual + 1)
})

test('logins of the backup stay, and whoever ends them makes no token of the lost cluster valid', () => {
  const before = people()
  const w = restoredFrom(before)
  const endLogins = (of: World): unknown => of.ask(anna, { kind: 'revoke', by: '' })
  const lost = [endLogins(before), endLogins(before)]
  expect(w.ask(anna, { kind: 'serial' })).toBe(1)
  const serials = [endLogins(w), endLogins(w)]
  expect(new Set([1, ...lost, ...serials]).size).toBe(5)
  expect(serials[1]).toBeLessThan(2 ** 32)
})

/** Brings the account back into `w`, after the lost cluster has ended its logins twice. */
function expectNoLostSerial(w: World, lost: World, uid: UserId, rows: readonly Row[]): void {
  lost.ask(uid, { kind: 'revoke', by: '' })
  const last = lost.ask(uid, { kind: 'revoke', by: '' }) as number
  w.ask(uid, { kind: 'restore-account', rows, claimed: [], admin: 'root' })
  expect(w.ask(uid, { kind: 'serial' })).toBeGreaterThan(last)
}

test('no token of the lost cluster is valid for an account that comes from a later backup', () => {
  const lost = people()
  const w = restoredFrom(lost)
  const newcomer = userIdFromHalves(0, 55)
  lost.account(newcomer)
  expectNoLostSerial(w, lost, newcomer, [...lost.rows.get(newcomer)!.values()])
})

test('nor for a deleted one that the lost cluster had brought back, too', () => {
  const lost = people()
  const rows = [...lost.rows.get(ben)!.values()]
  lost.ask(ben, { kind: 'close', admin: 'root' })
  const w = restoredFrom(lost)
  lost.ask(ben, { kind: 'restore-account', rows, claimed: [], admin: 'root' })
  expectNoLostSerial(w, lost, ben, rows)
})

test('a topic that comes from a later backup leaps, too: the lost cluster has gone on with it', () => {
  const lost = people()
  const w = restoredFrom(lost)
  lost.run(anna, team, { kind: 'sub', create: 'grp' })
  lost.run(anna, team, pub('in the later backup'))
  const rows = [...lost.rows.get(team)!.values()].filter((row) => row.table < tables.messages)
  w.ask(team, { kind: 'restore-topic', rows, claimed: [], admin: 'root' })
  expect(firstSeq(w, team)).toBeGreaterThan(usual)
})

/** Anna reacts to the first message. Returns the number of her reaction. */
function react(w: World): unknown {
  w.run(anna, team, { kind: 'sub' })
  const [part] = w.run(anna, team, { kind: 'set', react: { seq: 1, val: '👍' } }).parts
  return part?.kind === 'ctrl' ? part.params?.['mrrid'] : part
}

test('reactions leap, also where the backup has none: apps may have seen some in the lost cluster', () => {
  const w = restored()
  expect(w.ask(team, { kind: 'row', uid: ben })).not.toHaveProperty('mrrid')
  expect([react(w), react(w)]).toEqual([usual + 1, usual + 2])
})

test('so do imported ones', () => {
  const w = restored()
  w.ask(team, { kind: 'import-reactions', seq: 1, reactions: [{ uid: ben, val: '👍' }] })
  expect(w.ask(team, { kind: 'row', uid: ben })).toMatchObject({ mrrid: usual + 1 })
})

test('and those of a topic that comes from a later backup', () => {
  const lost = people()
  const w = restoredFrom(lost)
  lost.run(anna, team, { kind: 'sub', create: 'grp' })
  lost.run(anna, team, pub('in the later backup'))
  expect(react(lost)).toBe(1)
  const rows = [...lost.rows.get(team)!.values()].filter((row) => row.table < tables.messages)
  w.ask(team, { kind: 'restore-topic', rows, claimed: [], admin: 'root' })
  expect(react(w)).toBeGreaterThan(usual)
})
