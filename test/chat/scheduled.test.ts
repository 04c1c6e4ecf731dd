import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { maxSentAtOnce } from '../../src/chat/schedule.ts'
import {
  maxScheduled,
  maxScheduledBytes,
  maxTopicBytes,
  maxWaitDays,
  unsentKeptMs,
} from '../../src/chat/scheduled.ts'
import type { ScheduledMessage } from '../../src/chat/scheduled.ts'
import { tables } from '../../src/chat/tables.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { anna, ben, carl, chat, people, pub, team } from './world.ts'
import type { World } from './world.ts'

const minute = 60_000
const file = 'fil:AAAAAAAAAAAAAAAAAAAAAA' as FileId

function group(): World {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  return w
}

let keys = 0
/** Schedules a text in so many minutes. Returns the answer's code. */
function later(w: World, uid: UserId, text: string, minutes: number, more = {}, where = team) {
  const key = (++keys).toString(16).padStart(16, '0')
  const what = { at: w.now + minutes * minute, head: null, content: JSON.stringify(text) }
  const idempotencyKey = { key, request: 1 }
  return w.ask(where, { kind: 'schedule', uid, ...what, idempotencyKey, ...more }) as {
    code: number
    error?: string
    params: { scheduled?: string; reason?: string; cure?: string }
  }
}

const listed = (w: World, uid: UserId, where = team) =>
  w.ask(where, { kind: 'scheduled', uid }) as ScheduledMessage[]
const due = (w: World, where = team) => w.ask(where, { kind: 'send-scheduled' })
const texts = (w: World, where = team) =>
  (w.told.get(where) ?? []).flatMap((event) => (event.kind === 'data' ? [event.content] : []))

test('a message waits unseen, and is then sent once, with the number and time of that moment', () => {
  const w = group()
  const { code, params } = later(w, ben, 'good morning', 10)
  expect(code).toBe(202)
  expect(listed(w, ben)).toEqual([
    { id: params.scheduled, at: w.now + 10 * minute, head: null, content: '"good morning"' },
  ])
  expect(listed(w, anna)).toEqual([])
  w.run(anna, team, pub('first'))
  w.now += 9 * minute
  expect(due(w)).toEqual({ sent: 0, unsent: 0, expired: 0 })
  w.now += minute
  w.told.clear()
  expect(due(w)).toEqual({ sent: 1, unsent: 0, expired: 0 })
  expect(w.told.get(team)).toContainEqual(
    expect.objectContaining({ kind: 'data', seq: 2, from: ben, ts: w.now, skipSid: '' }),
  )
  expect(due(w)).toEqual({ sent: 0, unsent: 0, expired: 0 })
  expect(listed(w, ben)).toEqual([])
})

test('messages for the same time are sent in the order in which they were written', () => {
  const w = group()
  keys = 1_000
  for (const text of ['a', 'b', 'c']) later(w, ben, text, 5)
  w.ask(team, { kind: 'unschedule', uid: ben, id: listed(w, ben)[0]!.id })
  keys = 0 // an id that sorts before the others
  later(w, ben, 'd', 5)
  w.now += 6 * minute
  w.told.clear()
  due(w)
  expect(texts(w)).toEqual(['"b"', '"c"', '"d"'])
})

test('messages are sent in the order of their times, however close those are', async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(fc.nat(3), fc.nat(300)), { maxLength: 12 }), (delays) => {
      const w = group()
      const start = w.now + minute
      delays.forEach((ms, i) => later(w, ben, String(i), 0, { at: start + ms }))
      const expected = [...delays.keys()].sort((a, b) => delays[a]! - delays[b]!)
      w.now += 2 * minute
      w.told.clear()
      due(w)
      expect(texts(w)).toEqual(expected.map((i) => `"${i}"`))
    }),
    { numRuns: 30, examples: [[[90, 40, 0]], [[1, 0, 0, 2, 0]]] },
  )
})

test('the same call again finds the first: while it waits, when it was sent, and when it was deleted', () => {
  const w = group()
  const again = { at: w.now + minute, idempotencyKey: { key: 'ab'.repeat(8), request: 7 } }
  expect(later(w, ben, 'once', 1, again).code).toBe(202)
  expect(later(w, ben, 'once', 1, again).params.scheduled).toBe('ab'.repeat(8))
  const other = { ...again, idempotencyKey: { ...again.idempotencyKey, request: 8 } }
  expect(later(w, ben, 'other', 1, other).error).toBe('key-of-another-request')
  expect(listed(w, ben)).toHaveLength(1)
  w.now += minute
  due(w)
  expect(later(w, ben, 'once', 1, again).code).toBe(202)
  expect(listed(w, ben)).toEqual([])
  const deleted = { idempotencyKey: { key: 'cd'.repeat(8), request: 7 } }
  const id = later(w, ben, 'deleted', 5, deleted).params.scheduled!
  expect(w.ask(team, { kind: 'unschedule', uid: anna, id })).toBe(false)
  expect(w.ask(team, { kind: 'unschedule', uid: ben, id })).toBe(true)
  later(w, ben, 'deleted', 5, deleted)
  expect(listed(w, ben)).toEqual([])
})

describe('not sent, and the author learns why', () => {
  const lost: [string, (w: World) => void][] = [
    ['who has left', (w) => void w.run(ben, team, { kind: 'leave', unsub: true })],
    [
      'who may not write',
      (w) => void w.run(anna, team, { kind: 'set', sub: { user: ben, mode: 'JR' } }),
    ],
    [
      'whose account is suspended',
      (w) => w.fact(team, { kind: 'user-state', uid: ben, state: 'susp' }),
    ],
    [
      'who is no admin, in a closed group',
      (w) => void w.run(anna, team, { kind: 'set', aux: { write: 'admins' } }),
    ],
  ]
  test.each(lost)('%s', (_who, happens) => {
    const w = group()
    later(w, ben, 'hello', 1)
    happens(w)
    w.now += minute
    w.told.clear()
    expect(due(w)).toEqual({ sent: 0, unsent: 1, expired: 0 })
    expect(texts(w)).toEqual([])
    expect(listed(w, ben)).toMatchObject([{ content: '"hello"', unsent: 'denied' }])
    // Nothing sends it when the right comes back, and it goes by itself.
    w.now += unsentKeptMs
    expect(due(w)).toEqual({ sent: 0, unsent: 0, expired: 1 })
    expect(listed(w, ben)).toEqual([])
  })
})

test('it goes with the account of its author, also if they have left, and with the topic', () => {
  const w = group()
  w.run(carl, team, { kind: 'sub' })
  for (const uid of [anna, ben, carl]) later(w, uid, 'hello', 1)
  w.run(ben, team, { kind: 'leave', unsub: true })
  for (const uid of [ben, carl]) w.fact(team, { kind: 'user-state', uid, state: 'del' })
  expect([anna, ben, carl].map((uid) => listed(w, uid).length)).toEqual([1, 0, 0])
  w.run(anna, team, { kind: 'del', what: 'topic', hard: true })
  expect(listed(w, anna)).toEqual([])
  const rows = [...w.rows.get(team)!.values()]
  expect(rows.filter(({ table }) => table === tables.scheduled)).toEqual([])
})

test('files stay while a message waits, and then belong to the message', () => {
  const w = group()
  const named: number[] = []
  const heard = w.fact.bind(w)
  w.fact = (name, fact) => {
    if (name === file && fact.kind === 'file-named') named.push(fact.by)
    else heard(name, fact)
  }
  later(w, ben, 'a picture', 1, { files: [file] })
  expect(named).toEqual([1])
  w.now += minute
  due(w)
  expect(named).toEqual([1, 1, -1])
  const id = later(w, ben, 'another', 1, { files: [file] }).params.scheduled!
  w.ask(team, { kind: 'unschedule', uid: ben, id })
  expect(named).toEqual([1, 1, -1, 1, -1])
})

test('what others wrote meanwhile stays unread for the author', () => {
  const w = group()
  later(w, ben, 'hello', 1)
  w.run(anna, team, pub('are you there?'))
  w.now += minute
  due(w)
  expect(w.ask(team, { kind: 'row', uid: ben })).toMatchObject({ seq: 2, read: 0 })
})

test('who has deleted a chat gets what was scheduled for them', () => {
  const w = people()
  w.run(anna, chat, { kind: 'sub' })
  later(w, anna, 'hello again', 1, {}, chat)
  w.run(ben, chat, { kind: 'leave', unsub: true })
  w.now += minute
  expect(due(w, chat)).toEqual({ sent: 1, unsent: 0, expired: 0 })
  expect(w.ask(chat, { kind: 'row', uid: ben })).not.toBeNull()
})

test('many that are due at once go in steps, the oldest first', () => {
  const w = group()
  w.shadowed = false
  for (let n = 0; n < maxScheduled; n++) later(w, n % 2 ? anna : ben, `${n}`, 1 + n / 1_000)
  w.now += 10 * minute
  let seen: string[] = []
  for (let left = maxScheduled; left > 0; left -= maxSentAtOnce) {
    w.told.clear()
    expect(due(w)).toEqual({ sent: Math.min(left, maxSentAtOnce), unsent: 0, expired: 0 })
    seen = [...seen, ...texts(w)]
  }
  expect(seen).toEqual(Array.from({ length: maxScheduled }, (_, n) => `"${n}"`))
})

describe('refused', () => {
  test('times, calls and strangers', () => {
    const w = group()
    expect(later(w, ben, 'x', 0)).toMatchObject({ code: 400 })
    expect(later(w, ben, 'x', (maxWaitDays + 1) * 1_440)).toMatchObject({ error: 'policy' })
    expect(later(w, ben, 'x', 5, { head: '{"webrtc":"started"}' })).toMatchObject({ code: 400 })
    expect(later(w, carl, 'x', 5)).toMatchObject({ error: 'denied' })
    expect(later(w, ben, 'x', 5, {}, chat)).toMatchObject({ error: 'topic-not-found' })
  })

  test('too many, or too large', () => {
    const w = group()
    w.shadowed = false
    for (let n = 0; n < maxScheduled; n++) expect(later(w, ben, 'x', 5).code).toBe(202)
    expect(later(w, ben, 'x', 5).params.reason).toContain(`${maxScheduled}`)
    expect(later(w, anna, 'x', 5).code).toBe(202)
    expect(later(w, anna, 'x'.repeat(maxScheduledBytes), 5).error).toBe('policy')
  })

  test('in a topic where others have too much', () => {
    const w = group()
    w.shadowed = false
    w.limits = { ...w.limits, maxSubscriberCount: 1_000 }
    const large = 'x'.repeat(maxScheduledBytes - 1_000)
    const many = Array.from({ length: maxTopicBytes / maxScheduledBytes + 1 }, (_, n) => n)
    const answers = many.map((n) => {
      const uid = `usr${String(n).padStart(10, 'A')}A` as UserId
      w.account(uid)
      w.run(uid, team, { kind: 'sub' })
      return later(w, uid, large, 5).code
    })
    expect(answers.at(-1)).toBe(422)
    expect(answers.filter((code) => code === 202).length).toBeGreaterThan(4)

    expect(later(w, anna, large, 5).code).toBe(422)
    w.run(anna, team, {
      kind: 'set',
      sub: { user: `usr${'0'.padStart(10, 'A')}A` as UserId, mode: 'N' },
    })
    expect(later(w, anna, large, 5).code).toBe(202)
  })
})

test('an administrator removes what a user has scheduled, and their reactions', () => {
  const w = group()
  w.run(anna, team, pub('first'))
  for (const uid of [anna, ben]) {
    later(w, uid, 'later', 5)
    w.run(uid, team, { kind: 'set', react: { seq: 1, val: '👍' } })
  }
  expect(w.ask(team, { kind: 'erase-traces', uid: ben, below: 2, admin: 'kim' })).toBe(true)
  expect([anna, ben].map((uid) => listed(w, uid).length)).toEqual([1, 0])
  expect(w.run(anna, team, { kind: 'get', query: { what: ['react'] } }).parts).toMatchObject([
    { value: [{ reacts: [{ users: [anna] }] }] },
  ])
})

test('in a channel no edit waits, and one that an earlier version has taken is not sent', () => {
  const edit = { head: '{"replace":":1"}' }
  const before = group()
  before.run(anna, team, pub('first'))
  expect(later(before, anna, 'better', 1, { head: '{"replace":"x:1"}' }).code).toBe(400)
  expect(later(before, anna, 'better', 1, edit).code).toBe(202)
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'chn' })
  w.run(anna, team, pub('first'))
  expect(later(w, anna, 'better', 1, edit).code).toBe(422)

  for (const [id, row] of before.rows.get(team)!)
    if (row.table === tables.scheduled) w.rows.get(team)!.set(id, row)
  w.open(team)
  w.now += 2 * minute
  expect(due(w)).toEqual({ sent: 0, unsent: 1, expired: 0 })
})

test('the key of a message that waits is refused for another message', () => {
  const w = group()
  const key = later(w, ben, 'good morning', 10).params.scheduled as string
  const other = { ...pub('now'), idempotencyKey: { key, request: 2 } }
  expect(w.run(ben, team, other).parts).toMatchObject([{ error: 'key-of-another-request' }])
  w.now += 10 * minute
  expect(due(w)).toEqual({ sent: 1, unsent: 0, expired: 0 })
})

test('a topic only says that there is more, if it has more of the user than is asked for', () => {
  const w = group()
  later(w, ben, 'x'.repeat(1_000), 10)
  const within = (uid: UserId, maxBytes: number) =>
    w.ask(team, { kind: 'scheduled', uid, maxBytes })
  expect([within(ben, 1_000), within(anna, 1_000)]).toEqual(['more', []])
  expect(within(ben, 2_000)).toEqual(listed(w, ben))
})

test('no edit waits for a message that is not there yet, and a stranger does not learn which are', () => {
  const w = group()
  w.run(anna, team, pub('first'))
  const code = (uid: UserId, seq: number, where = team) =>
    later(w, uid, 'better', 1, { head: `{"replace":":${seq}"}` }, where).code
  expect([code(anna, 1), code(anna, 2)]).toEqual([202, 422])
  expect(code(carl, 2)).toBe(code(carl, 1))
  // With 404 the API would begin the chat.
  expect(code(anna, 1, chat)).toBe(422)
})
