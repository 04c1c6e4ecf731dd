import { expect, test } from 'vitest'
import type { TopicFacts } from '../../src/chat/admin-views.ts'
import type { AuditEntry } from '../../src/chat/audit.ts'
import type { Command } from '../../src/chat/command.ts'
import { tables } from '../../src/chat/tables.ts'
import { anna, ben, carl, chat, codes, own, people, pub, team } from './world.ts'
import type { World } from './world.ts'

const admin = 'operator kim'
const month = 'aud:2027-01'

function audit(w: World): string[] {
  const entries = w.ask(month, { kind: 'audit-list', skip: 0, limit: 100 }) as AuditEntry[]
  return entries.map((it) => `${it.by}: ${it.what} ${it.whom} ${it.detail ?? ''}`.trim())
}

function talking(): World {
  const w = people()
  w.run(anna, chat, { kind: 'sub' })
  for (const text of ['one', 'two', 'three']) w.run(anna, chat, pub(text))
  return w
}

test('an account: suspended, restored, given another level, deleted; each once, and each noted', () => {
  const w = people()
  const suspend = { kind: 'set-state', state: 'susp', admin } as const
  expect(w.ask(anna, suspend)).toBe(true)
  expect(w.ask(anna, { kind: 'serial' })).toBe(0)
  expect(w.ask(anna, suspend)).toBe(false)
  expect(w.ask(anna, { kind: 'set-state', state: 'ok', admin: 'operator lee' })).toBe(true)
  expect(w.ask(anna, { kind: 'set-level', level: 'root', admin })).toBe(true)
  expect(w.ask(anna, { kind: 'set-level', level: 'root', admin })).toBe(false)
  expect(w.ask(anna, { kind: 'account' })).toMatchObject({ state: 'ok', level: 'root' })
  expect(w.ask(anna, { kind: 'close', admin })).toBe(true)
  expect(w.ask(anna, suspend)).toBe(null)
  expect(audit(w)).toEqual([
    `${admin}: delete user ${anna}`,
    `${admin}: set level ${anna} root`,
    `operator lee: resume ${anna}`,
    `${admin}: suspend ${anna}`,
  ])
})

test('a request that is repeated under its key gets the same answer, and undoes nothing', () => {
  const w = people()
  const suspend = { kind: 'set-state', state: 'susp', admin, key: 'k1' } as const
  expect([w.ask(anna, suspend), w.ask(anna, suspend)]).toEqual([true, true])
  expect(w.ask(anna, { ...suspend, key: 'k2' })).toBe(false)
  expect(w.ask(anna, { ...suspend, state: 'ok', key: 'k3' })).toBe(true)
  expect(w.ask(anna, suspend)).toBe(true)
  expect(w.ask(anna, { kind: 'account' })).toMatchObject({ state: 'ok' })
  const close = { kind: 'close', admin, key: 'k4' } as const
  expect([w.ask(anna, close), w.ask(anna, close)]).toEqual([true, true])
  expect(w.ask(anna, { ...close, key: 'k5' })).toBe(null)
  expect(audit(w)).toEqual(
    ['delete user', 'resume', 'suspend'].map((what) => `${admin}: ${what} ${anna}`),
  )
})

test('who suspends revokes every login', () => {
  const w = people()
  const before = w.ask(ben, { kind: 'serial' }) as number
  w.ask(ben, { kind: 'set-state', state: 'susp', admin })
  w.ask(ben, { kind: 'set-state', state: 'ok', admin })
  expect(w.ask(ben, { kind: 'serial' })).toBeGreaterThan(before)
})

test('with a message its edits are removed', () => {
  const w = talking()
  w.run(anna, chat, pub('two, better', { head: '{"replace":":2"}' }))
  expect(w.ask(chat, { kind: 'erase', seq: 2, admin })).toBe(true)
  const { parts } = w.run(anna, chat, { kind: 'get', query: { what: ['del'] } })
  expect(parts).toMatchObject([{ value: { delseq: [{ low: 2 }, { low: 4 }] } }])
})

test('a message that is gone already is not removed again', () => {
  const w = talking()
  w.ask(chat, { kind: 'erase', seq: 2, admin })
  w.written = []
  expect(w.ask(chat, { kind: 'erase', seq: 2, admin })).toBe('gone')
  expect(w.written).toEqual([])
})

test('who had not read a removed message hears that less is unread', () => {
  const w = talking()
  w.told.clear()
  w.ask(chat, { kind: 'erase', seq: 2, admin })
  const marks = w.told.get(chat)?.filter((it) => it.kind === 'pres' && it.what === 'read')
  expect(marks).toMatchObject([{ onlyUser: ben, seq: 1 }])
})

test('a message is removed for everybody, and a topic as a whole', () => {
  const w = talking()
  expect(w.ask(chat, { kind: 'erase', seq: 2, admin })).toBe(true)
  const history = w.run(anna, chat, { kind: 'get', query: { what: ['data', 'del'] } })
  expect(history.parts).toMatchObject([
    { kind: 'history', hidden: [[2, 3]] },
    { kind: 'meta', part: 'del', value: { delseq: [{ low: 2 }] } },
  ])
  expect(w.ask(chat, { kind: 'erase', seq: 4, admin })).toBe(false)
  expect(w.ask(chat, { kind: 'close-topic', admin })).toBe(true)
  expect(w.ask(chat, { kind: 'close-topic', admin })).toBe(false)
  expect(w.ask(chat, { kind: 'topic' })).toBe(null)
  expect(audit(w)).toEqual([`${admin}: delete topic ${chat}`, `${admin}: delete message ${chat} 2`])
})

test('what root does to others by an app is noted, and what they do to themselves is not', () => {
  const w = people()
  const desc = { trusted: { staff: true } }
  expect(codes(w.run(carl, own(anna), { kind: 'set', desc }, { level: 'root' }))).toEqual([200])
  expect(audit(w)).toEqual([`${carl}: set ${anna}`])
  w.run(carl, own(carl), { kind: 'set', desc }, { level: 'root' })
  w.run(ben, own(anna), { kind: 'set', desc })
  expect(audit(w)).toHaveLength(1)
})

test('in topics, what only root can do is noted, and what any member does is not', () => {
  const w = withReport()
  const asRoot = (topic: string, command: Command) =>
    expect(codes(w.run(anna, topic, command, { level: 'root' }))).toEqual([200])
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  asRoot(team, { kind: 'set', desc: { private: { arch: true } } })
  asRoot(team, { kind: 'set', desc: { trusted: { staff: true } } })
  asRoot('sys', { kind: 'del', what: 'msg', hard: true, delseq: [{ low: 1 }] })
  expect(audit(w).slice(0, -1)).toEqual([`${anna}: delete msg sys`, `${anna}: set ${team}`])
})

test('a badge that root gives to a new group is noted, once, and so it is in the name of a user', () => {
  const w = people()
  const create = { kind: 'sub', create: 'grp', desc: { trusted: { staff: true } } } as const
  const [plain, lent] = ['grpAAAAAAAAAAE', 'grpAAAAAAAAAAI']
  w.run(anna, plain, { ...create, desc: {} }, { level: 'root' })
  for (const _ of ['first', 'again']) w.run(anna, team, create, { level: 'root' })
  w.run(ben, lent, create, { level: 'root', realUser: anna })
  expect(audit(w)).toEqual([`${anna}: set ${lent} as ${ben}`, `${anna}: set ${team}`])
})

test('a page of the audit log follows the one before, whatever was added between them', () => {
  const w = people()
  const add = (what: string) =>
    w.ask(month, { kind: 'audit-add', entry: { at: w.now, by: admin, what, whom: ben } })
  for (const what of ['one', 'two']) add(what)
  const list = { kind: 'audit-list', limit: 1 } as const
  expect(w.ask(month, { ...list, skip: 0 })).toMatchObject([{ what: 'two', number: 2 }])
  add('three')
  expect(w.ask(month, { ...list, skip: 1, below: 2 })).toMatchObject([{ what: 'one', number: 1 }])
  expect(w.ask(month, { ...list, skip: 2, below: 1 })).toEqual([])
})

test('an invitation is noted once when it is made, and with who came by it when it is revoked', () => {
  const w = people()
  const hash = '0123456789ab'.padEnd(32, 'c')
  const invitation = {
    hash,
    uses: 5,
    createdAt: w.now,
    expiresAt: w.now + 60_000,
    note: 'team',
    usedBy: [],
  }
  const create = { kind: 'invitation-create', invitation, admin } as const
  const revoke = { kind: 'invitation-revoke', hash, admin } as const
  const use = { kind: 'invitation-use', hash, uid: ben } as const
  for (const request of [create, create, use, revoke, revoke]) w.ask('inv:all', request)
  expect(audit(w)).toEqual([
    `${admin}: revoke invitation 0123456789ab used by ${ben}`,
    `${admin}: create invitation 0123456789ab for 5: team`,
  ])
})

test('nothing removes an entry of the audit log', () => {
  const w = people()
  w.ask(ben, { kind: 'set-state', state: 'susp', admin })
  expect(codes(w.run(carl, month, { kind: 'del', what: 'topic', hard: true }))).toEqual([404])
  expect(audit(w)).toHaveLength(1)
})

function withReport(): World {
  const w = people()
  w.ask(anna, { kind: 'set-level', level: 'root', admin })
  w.run(anna, 'sys', { kind: 'sub' }, { level: 'root' })
  w.run(ben, 'sys', pub('Carl threatens me'))
  return w
}

test('who is no longer root hears of no more reports', () => {
  const w = withReport()
  const readers = () => w.ask('sys', { kind: 'notice-readers', seq: 1, from: ben })
  expect(readers()).toMatchObject({ readers: [{ uid: anna }] })
  w.ask(anna, { kind: 'set-level', level: 'auth', admin })
  expect(readers()).toEqual({ readers: [] })
  expect(w.ask(anna, { kind: 'list' })).toEqual([])
})

test.for(['a {sub} that comes late', 'a restore'])('nor does %s let them hear again', (way) => {
  const w = withReport()
  const rows = [...w.rows.get('sys')!.values()].filter(({ table }) => table < tables.messages)
  w.ask(anna, { kind: 'set-level', level: 'auth', admin })
  if (way === 'a restore') {
    w.ask('sys', { kind: 'close-topic', admin })
    expect(w.ask('sys', { kind: 'restore-topic', rows, claimed: [], admin })).toBe('ok')
  } else expect(codes(w.run(anna, 'sys', { kind: 'sub' }, { level: 'root' }))).toEqual([200])
  w.run(ben, 'sys', pub('Anna, too'))
  const { seq } = w.ask('sys', { kind: 'topic' }) as TopicFacts
  expect(w.ask('sys', { kind: 'notice-readers', seq, from: ben })).toEqual({ readers: [] })
  expect(w.ask(anna, { kind: 'list' })).toEqual([])
})

test('a search in all topics finds reports only for a login as root', () => {
  const w = withReport()
  const search = { kind: 'get', query: { what: ['data'], data: { search: 'e' } } } as const
  expect(codes(w.run(anna, 'sys', search, { attached: true, level: 'root' }))).toEqual(['history'])
  expect(codes(w.run(anna, 'sys', search, { attached: true, level: 'auth' }))).toEqual([403])
})

test('a group keeps the row of a deleted account until it hears that it is erased', () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  w.ask(ben, { kind: 'close', admin })
  const membersAfter = (erased: boolean): number => {
    expect(w.ask(team, { kind: 'erase-traces', uid: ben, below: 1, admin, erased })).toBe(true)
    return [...w.rows.get(team)!.values()].filter(({ table }) => table === tables.member).length
  }
  expect([membersAfter(false), membersAfter(true)]).toEqual([2, 1])
})
