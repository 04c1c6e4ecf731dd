import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { keyKeptMs } from '../../src/chat/idempotency-keys.ts'
import { maxSentKeys, SentKeys } from '../../src/chat/sent-keys.ts'
import { numberFromKey } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import type { Write } from '../../src/chat/outcome.ts'
import { anna, ben, people, team } from './world.ts'

const keyOf = (n: number): string => n.toString(16).padStart(16, '0')

/** A call of the server's API: each attempt comes with a producer of its own. */
let attempts = 0
function call(key: number, request: number): Command {
  const idempotencyKey = { key: keyOf(key), request }
  const producer = `p${++attempts}`
  const said = { hash: 7, head: null, content: '"hi"', noecho: false }
  return { kind: 'pub', producer, n: 1, ...said, idempotencyKey }
}

test('a call that is repeated under its key stores nothing, also at a new owner', () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  const send = (key: number, request: number) => w.run(anna, team, call(key, request)).parts[0]
  expect(send(0xfedc_ba98_7654, 1)).toEqual({ kind: 'ctrl', code: 202, params: { seq: 1 } })
  // In the entry of the message, and no producer besides.
  const written = w.written.map(({ table }) => table)
  expect(written).toContain(tables.sentKey)
  expect(written).not.toContain(tables.producer)
  expect(send(2, 1)).toMatchObject({ params: { seq: 2 } })
  for (let owner = 1; owner <= 2; owner++) {
    const again = send(0xfedc_ba98_7654, 1)
    expect(again).toEqual({ kind: 'ctrl', code: 202, params: { seq: 1, repeated: true } })
    expect(w.written).toEqual([])
    expect(send(2, 0xffff_ffff)).toMatchObject({ code: 422, error: 'key-of-another-request' })
    w.open(team)
  }
})

/** The rows as the store has them after each batch. */
function kept(rows: Map<number, Uint8Array>, keys: SentKeys): Map<number, Uint8Array> {
  const writes: Write[] = []
  keys.takeWrites(writes)
  for (const { key, value } of writes) {
    if (value === null) rows.delete(numberFromKey(key))
    else rows.set(numberFromKey(key), value)
  }
  return rows
}

test('the latest keys of a day are remembered, in rows that do not become more', () => {
  const keys = new SentKeys([])
  const rows = new Map<number, Uint8Array>()
  const more = 100
  for (let n = 1; n <= maxSentKeys + more; n++) {
    keys.add({ key: keyOf(n), request: n }, n, 1_000)
    if (n % 50 === 0) kept(rows, keys)
  }
  expect(keys.find(keyOf(1))).toBeUndefined()
  expect(keys.find(keyOf(more + 32))).toMatchObject({ seq: more + 32 })
  const full = kept(rows, keys).size
  expect(full).toBe(maxSentKeys / 32)
  for (let n = 1; n <= 33; n++)
    keys.add({ key: keyOf(-n >>> 0), request: 0 }, 1e6 + n, 1_001 + keyKeptMs)
  expect(keys.find(keyOf(maxSentKeys))).toBeUndefined()
  expect(keys.find(keyOf(-1 >>> 0))).toMatchObject({ seq: 1e6 + 1 })
  expect(kept(rows, keys).size).toBeLessThanOrEqual(3)
})

test.for([{ kind: 'unschedule', uid: ben }, { kind: 'send-scheduled' }] as const)(
  'what members schedule pushes out no key of a program: $kind',
  (end) => {
    const w = people()
    w.run(anna, team, { kind: 'sub', create: 'grp' })
    w.run(ben, team, { kind: 'sub' })
    w.run(anna, team, call(1, 1))
    const idempotencyKey = { key: keyOf(2), request: 1 }
    const message = { uid: ben, at: w.now + 1_000, head: null, content: '1', idempotencyKey }
    w.ask(team, { kind: 'schedule', ...message })
    w.now += 1_000
    w.ask(team, end)
    const rows = [...w.rows.get(team)!.values()].filter(({ table }) => table === tables.sentKey)
    const keys = new SentKeys(rows)
    const known = () => [1, 2].filter((n) => keys.find(keyOf(n)) !== undefined)
    expect(known()).toEqual([1, 2])
    for (let n = 3; n <= maxSentKeys + 2; n++)
      keys.add({ key: keyOf(n), request: 1 }, 2, w.now, true)
    expect(known()).toEqual([1])
  },
)
