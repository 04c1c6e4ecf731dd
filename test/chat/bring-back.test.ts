import { beforeEach, expect, test } from 'vitest'
import { modeText } from '../../src/chat/access-mode.ts'
import type { MeRow } from '../../src/chat/ask.ts'
import { maxReleasedSpans } from '../../src/chat/attachments.ts'
import type { Row } from '../../src/chat/entity.ts'
import { maxErased } from '../../src/chat/erasing.ts'
import { numberFromKey } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { maxSwept } from '../../src/chat/topic-state.ts'
import { sysTopic } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBytes } from '../../src/ids/user-id.ts'
import { file } from './uploads.ts'
import { anna, ben, carl, chat, codes, limits, people, pub, team } from './world.ts'
import type { World } from './world.ts'

const admin = 'operator root'
let w: World
/** Of the moment of a backup. */
let backup: Map<string, Row[]>

beforeEach(() => {
  w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp', tags: ['chess'] } as never)
  w.run(ben, team, { kind: 'sub' })
  w.run(anna, chat, { kind: 'sub' })
  for (const text of ['one', 'two', 'three']) {
    w.run(anna, team, pub(text))
    w.run(anna, chat, pub(text))
  }
  backup = new Map([...w.rows].map(([name, rows]) => [name, [...rows.values()]]))
  for (const text of ['later', 'and later']) w.run(anna, team, pub(text))
})

/** `meanwhile`: when the messages are written, and the topic is not back yet. */
function restore(topic: TopicName, meanwhile?: () => void): unknown {
  const rows = backup.get(topic)!
  const messages = rows.filter((row) => row.table === tables.messages)
  while (w.ask(topic, { kind: 'restore-messages', rows: messages }) === 'erasing') {
    w.ask(topic, { kind: 'sweep' })
  }
  meanwhile?.()
  const small = rows.filter((row) => row.table < tables.messages)
  return w.ask(topic, { kind: 'restore-topic', rows: small, claimed: [], admin })
}

const lists = (uid: typeof anna): unknown => w.ask(uid, { kind: 'list' })
const stored = (topic: TopicName): number[] =>
  [...w.rows.get(topic)!.values()]
    .filter((row) => row.table === tables.messages)
    .map((row) => numberFromKey(row.key))

test('a deleted group is back in the lists of its members, with its old messages; new numbers follow all others', () => {
  w.ask(team, { kind: 'close-topic', admin })
  expect(stored(team)).toEqual([])
  expect(lists(ben)).toEqual([chat])
  expect(restore(team)).toBe('ok')
  expect(lists(ben)).toEqual(expect.arrayContaining([chat, team]))
  expect(w.ask('tag:chess', { kind: 'tag-find', limit: 9 })).toEqual([team])
  expect(stored(team)).toEqual([1, 2, 3])
  w.run(ben, team, { kind: 'sub' })
  const { parts } = w.run(ben, team, pub('four'))
  expect(parts[0]).toMatchObject({ code: 202, params: { seq: 7 } })
  const history = w.run(ben, team, { kind: 'get', query: { what: ['data'] } } as never).parts[0]
  expect(history).toMatchObject({ kind: 'history', hidden: [[4, 7]] })
})

test('what is there is not touched', () => {
  expect(restore(team)).toBe('live')
  expect(stored(team)).toEqual([1, 2, 3, 4, 5])
})

test('a member whose account is gone does not come back with the group', () => {
  w.ask(team, { kind: 'close-topic', admin })
  w.ask(ben, { kind: 'close', admin })
  expect(restore(team)).toBe('ok')
  expect(w.ask(team, { kind: 'topic' })).toMatchObject({ members: [anna] })
})

test('a group that comes back keeps no record of a member who was erased since', () => {
  w.ask(team, { kind: 'close-topic', admin })
  w.ask(ben, { kind: 'close', admin, forget: true })
  expect(restore(team)).toBe('ok')
  const members = [...w.rows.get(team)!.values()].filter((row) => row.table === tables.member)
  expect(members.map(({ key }) => userIdFromBytes(key))).toEqual([anna])
})

test('a deleted user is back, in the groups that others have kept, and with the topics that went with the account', () => {
  w.run(carl, team, { kind: 'sub' })
  w.ask(ben, { kind: 'close', admin })
  expect(lists(anna)).toEqual([team])
  const rows = backup.get(ben)!.filter((row) => row.table < tables.messages)
  const account = { kind: 'restore-account', rows, claimed: [], admin } as const
  expect(w.ask(ben, account)).toBe('ok')
  expect(w.ask(ben, account)).toBe('live')
  expect(w.ask(ben, { kind: 'card' })).toMatchObject({ state: 'ok', public: { fn: 'Ben' } })
  expect(lists(ben)).toEqual([])
  expect(restore(chat)).toBe('ok')
  const member = { kind: 'restore-member', uid: ben, rows: backup.get(team)! } as const
  const members = { ...member, rows: member.rows.filter((row) => row.table === tables.member) }
  expect(w.ask(team, members)).toBe(true)
  expect(w.ask(team, members)).toBe(false)
  expect(lists(ben)).toEqual(expect.arrayContaining([chat, team]))
  expect(lists(anna)).toEqual(expect.arrayContaining([chat, team]))
  w.run(ben, team, { kind: 'sub' })
  expect(w.run(ben, team, pub('hello again')).parts[0]).toMatchObject({ code: 202 })
})

test('a member who comes back with fewer rights is called restricted, also at a repetition', () => {
  w.run(anna, team, { kind: 'set', sub: { user: ben, mode: 'JRP' } })
  w.ask(ben, { kind: 'close', admin })
  w.ask(ben, { kind: 'restore-account', rows: backup.get(ben)!, claimed: [], admin })
  const rows = backup.get(team)!.filter((row) => row.table === tables.member)
  const back = () => w.ask(team, { kind: 'restore-member', uid: ben, rows })
  expect([back(), back()]).toEqual(['restricted', 'restricted'])
})

/** The team has so many messages. */
function longHistory(total: number): void {
  w.shadowed = false
  for (let n = 6; n <= total; n++) w.run(anna, team, pub('x'))
}

const backUp = () => backup.set(team, [...w.rows.get(team)!.values()])
const sweepAll = (): void => {
  for (let n = 0; n < 5; n++) w.ask(team, { kind: 'sweep' })
}

test('a user who was suspended and then deleted is not suspended when they are back', () => {
  w.ask(ben, { kind: 'set-state', state: 'susp', admin })
  w.ask(ben, { kind: 'close', admin })
  w.ask(ben, { kind: 'restore-account', rows: backup.get(ben)!, claimed: [], admin })
  const rows = backup.get(team)!.filter((row) => row.table === tables.member)
  w.ask(team, { kind: 'restore-member', uid: ben, rows })
  expect(w.ask(team, { kind: 'give-topic', to: ben, admin })).toBe(true)
})

test('a sweep that is still removing trimmed messages of the deleted topic takes none that come back', () => {
  longHistory(4 * maxSwept)
  backUp()
  w.limits = { ...limits, keepMessages: 10 }
  w.ask(team, { kind: 'sweep' })
  w.limits = limits
  w.ask(team, { kind: 'close-topic', admin })
  expect(restore(team, sweepAll)).toBe('ok')
  expect(stored(team)).toHaveLength(4 * maxSwept)
})

test('of a deletion that was under way during the backup nothing is left in the end', () => {
  const total = maxErased + 100
  longHistory(total)
  w.run(anna, team, { kind: 'del', what: 'msg', delseq: [{ low: 1, hi: total + 1 }], hard: true })
  backUp()
  w.ask(team, { kind: 'close-topic', admin })
  expect(restore(team)).toBe('ok')
  sweepAll()
  expect(stored(team)).toEqual([])
})

test('a topic that comes back sends itself no mail about the files of messages that were deleted before', () => {
  const delseq = Array.from({ length: maxReleasedSpans + 1 }, (_, i) => ({ low: 2 * i + 1 }))
  longHistory(2 * delseq.length)
  w.run(anna, team, pub('a picture', { files: [file(1)] }))
  w.run(anna, team, { kind: 'del', what: 'msg', delseq, hard: true })
  backUp()
  w.ask(team, { kind: 'close-topic', admin })
  expect(restore(team)).toBe('ok')
  w.late.add(team)
  sweepAll()
  expect(w.waiting).toEqual([])
  expect(stored(team)).toHaveLength(delseq.length + 1)
})

test('reactions come back', () => {
  w.run(anna, team, { kind: 'set', react: { seq: 2, val: '👍' } })
  backUp()
  w.ask(team, { kind: 'close-topic', admin })
  restore(team)
  w.run(ben, team, { kind: 'sub' })
  const [part] = w.run(ben, team, { kind: 'get', query: { what: ['react'] } } as never).parts
  expect(part).toMatchObject({ value: [{ seq: 2, reacts: [{ users: [anna] }] }] })
})

test('a scheduled message waits again only if its time has not come, and it was not deleted', () => {
  const hourMs = 3_600_000
  const schedule = (digit: string, hours: number): string => {
    const idempotencyKey = { key: digit.repeat(16), request: 1 }
    const message = { at: w.now + hours * hourMs, head: null, content: '"x"', idempotencyKey }
    w.ask(team, { kind: 'schedule', uid: anna, ...message })
    return idempotencyKey.key
  }
  const [missed, deleted, waiting] = [schedule('1', 1), schedule('2', 3), schedule('3', 4)]
  backUp()
  w.ask(team, { kind: 'unschedule', uid: anna, id: deleted })
  w.ask(team, { kind: 'close-topic', admin })
  w.now += 2 * hourMs
  restore(team)
  expect(w.ask(team, { kind: 'send-scheduled' })).toEqual({ sent: 0, unsent: 0, expired: 0 })
  expect(w.ask(team, { kind: 'scheduled', uid: anna })).toMatchObject([
    { id: waiting },
    { id: missed, unsent: 'topic-not-found' },
  ])
  w.now += 2 * hourMs
  expect(w.ask(team, { kind: 'send-scheduled' })).toEqual({ sent: 1, unsent: 0, expired: 0 })
})

test('nobody sees the messages of a restore that was broken off, also in a chat that begins again', () => {
  const rows = backup.get(chat)!.filter((row) => row.table === tables.messages)
  w.ask(chat, { kind: 'close-topic', admin })
  // In the second world there has never been such a chat.
  for (const world of [w, people()]) {
    expect(world.ask(chat, { kind: 'restore-messages', rows })).toBe('ok')
    world.run(anna, chat, { kind: 'sub' })
    const { parts } = world.run(anna, chat, { kind: 'get', query: { what: ['data'] } } as never)
    expect(parts.flatMap((part) => (part.kind === 'history' ? part.ranges : []))).toEqual([])
  }
})

test.each([
  ['susp', 'ok', 202],
  ['ok', 'susp', 403],
  ['susp', 'susp', 403],
] as const)('a group whose owner was %s in the backup, and is %s now', (then, now, code) => {
  w.ask(anna, { kind: 'set-state', state: then, admin })
  backUp()
  w.ask(team, { kind: 'close-topic', admin })
  w.ask(anna, { kind: 'set-state', state: now, admin })
  expect(restore(team)).toBe('ok')
  w.run(ben, team, { kind: 'sub' })
  expect(codes(w.run(ben, team, pub('four')))).toEqual([code])
})

test('a chat is not read-only for somebody who had left it, and is no longer suspended', () => {
  w.run(ben, chat, { kind: 'sub' })
  w.ask(ben, { kind: 'set-state', state: 'susp', admin })
  w.run(ben, chat, { kind: 'leave', unsub: true })
  backup.set(chat, [...w.rows.get(chat)!.values()])
  w.ask(chat, { kind: 'close-topic', admin })
  w.ask(ben, { kind: 'set-state', state: 'ok', admin })
  expect(restore(chat)).toBe('ok')
  expect(codes(w.run(anna, chat, pub('four'), { attached: true }))).toEqual([202])
})

test.each([
  ['blocked the chat', { mode: 'N' }, anna],
  ['banned the other', { user: ben, mode: 'N' }, ben],
  ['let the other only read', { user: ben, mode: 'JRPA' }, ben],
])('who has %s since the backup need not do it again after a restore', (_, sub, whose) => {
  const rights = () => {
    const { want, given } = (w.ask(chat, { kind: 'row', uid: whose }) as MeRow).acs
    return [want, given].map(modeText)
  }
  const saved = rights()
  w.run(anna, chat, { kind: 'set', sub })
  const latest = rights()
  expect(latest).not.toEqual(saved)
  for (const deleted of [[], [ben], [ben, anna]]) {
    if (deleted.length === 0) w.ask(chat, { kind: 'close-topic', admin })
    for (const uid of deleted) w.ask(uid, { kind: 'close', admin })
    for (const uid of deleted) {
      w.ask(uid, { kind: 'restore-account', rows: backup.get(uid)!, claimed: [], admin })
    }
    expect(restore(chat)).toBe('ok')
    expect(rights()).toEqual(latest)
  }
})

test('a block holds in a restored chat that both had left before the account went', () => {
  w.run(anna, chat, { kind: 'set', sub: { user: ben, mode: 'N' } })
  for (const uid of [anna, ben]) w.run(uid, chat, { kind: 'leave', unsub: true })
  w.ask(ben, { kind: 'close', admin })
  w.ask(ben, { kind: 'restore-account', rows: backup.get(ben)!, claimed: [], admin })
  expect(restore(chat)).toBe('ok')
  expect(codes(w.run(ben, chat, pub('I am back'), { attached: true }))).toEqual([403])
})

test('what a restore that broke off has written to a chat goes when one of the two is erased', () => {
  const rows = backup.get(chat)!.filter((row) => row.table === tables.messages)
  w.ask(chat, { kind: 'close-topic', admin })
  w.ask(chat, { kind: 'restore-messages', rows })
  const tell = (uid: typeof anna, erased: boolean) =>
    w.ask(chat, { kind: 'erase-traces', uid, below: 99, admin, erased })
  tell(carl, true)
  tell(ben, false)
  expect(stored(chat)).toEqual([1, 2, 3])
  tell(ben, true)
  expect(stored(chat)).toEqual([])
})

test('an erasure takes nothing out of the reports while they are being restored', () => {
  w.run(anna, sysTopic, pub('a report'))
  backup.set(sysTopic, [...w.rows.get(sysTopic)!.values()])
  w.ask(sysTopic, { kind: 'close-topic', admin })
  const erase = { kind: 'erase-traces', uid: carl, below: 99, admin, erased: true } as const
  expect(restore(sysTopic, () => w.ask(sysTopic, erase))).toBe('ok')
  expect(stored(sysTopic)).toEqual([1])
})
