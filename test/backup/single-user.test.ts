import { expect, test, vi } from 'vitest'
import type { AdminAnswer } from '../../src/admin/administration.ts'
import { rowsIn, topicRowOf } from '../../src/backup/row-facts.ts'
import { SingleRestore } from '../../src/backup/single.ts'
import type { RunningCluster } from '../../src/backup/single.ts'
import type { AccountFacts, TopicFacts } from '../../src/chat/admin-views.ts'
import { deliveryEventsOf } from '../../src/chat/delivery-event.ts'
import type { Row } from '../../src/chat/entity.ts'
import { decodeMessage } from '../../src/chat/message-row.ts'
import { tables } from '../../src/chat/tables.ts'
import { TopicState } from '../../src/chat/topic-state.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBytes } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import { encodeEffects } from '../../src/partition/effect.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { restorationsOf } from '../admin/restorations-of.ts'
import { anna, ben, chat, codes, people, pub, team } from '../chat/world.ts'
import type { World } from '../chat/world.ts'

// Accounts and topics come back out of a backup, and people have left, or were deleted, before or since.

const admin = 'operator root'

const rowsOf = (w: World, name: string): Row[] =>
  [...(w.rows.get(name)?.values() ?? [])].sort(
    (a, b) => a.table - b.table || Buffer.compare(a.key, b.key),
  )
const decoded = (rows: Uint8Array): Row[] => rowsIn(rows).map((row) => topicRowOf(row)!)
const accountOf = (w: World, uid: UserId) => w.ask(uid, { kind: 'account' }) as AccountFacts
const factsOf = (w: World, topic: TopicName) => w.ask(topic, { kind: 'topic' }) as TopicFacts | null
const messagesIn = (w: World, topic: TopicName): number =>
  rowsOf(w, topic).filter(({ table }) => table === tables.messages).length

function valueOf<T>(answer: AdminAnswer<T>): T {
  if (!answer.ok) throw new Error(answer.error)
  return answer.value
}

/** Takes a backup now. The result restores from it. */
function backUp(w: World): SingleRestore {
  const chunk = encodeEffects(
    [anna, ben, chat, team].flatMap((name) =>
      rowsOf(w, name).map(({ table, key, value }) => ({
        key: rowKey(entityKey(name), table, key),
        value,
      })),
    ),
  )
  const node = restorationsOf({ order: async (name, request) => w.ask(name, request) })
  const to: Omit<RunningCluster, 'hasFile' | 'file'> = {
    madeAt: async (topic) => factsOf(w, topic)?.created ?? null,
    stateOf: async (uid) => (accountOf(w, uid).erased ? 'erased' : accountOf(w, uid).state),
    messages: async (topic, rows, life) => valueOf(await node.messages(topic, decoded(rows), life)),
    topic: async (topic, rows, life) =>
      void valueOf(await node.topic(topic, decoded(rows), life, admin)),
    member: async (topic, uid, rows) => valueOf(await node.member(topic, uid, decoded(rows))).back,
    account: async (uid, rows) =>
      void valueOf(await node.account(uid, decoded(rows), undefined, admin)),
    resumeAccount: async (uid, rows) =>
      valueOf(await node.resumeAccount(uid, decoded(rows), undefined)),
  }
  const manifest = { at: w.now, partitions: [['chunk']], files: [] } as never
  w.now += 1_000
  const from = { get: async () => chunk } as never
  return new SingleRestore(manifest, from, to as RunningCluster, { progress() {} } as never)
}

/** Ben has written in a chat and a group, and has left both. Anna has kept them. */
function benHasLeft(): World {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(anna, chat, { kind: 'sub' })
  for (const topic of [chat, team]) {
    w.run(ben, topic, { kind: 'sub' })
    w.run(ben, topic, pub('mine'))
    w.run(ben, topic, { kind: 'set', react: { seq: 1, val: '👍' } })
    w.run(ben, topic, { kind: 'leave', unsub: true })
  }
  return w
}

test('a chat that comes back goes with the erasure of who had left it', async () => {
  const w = benHasLeft()
  const backup = backUp(w)
  w.ask(anna, { kind: 'close', admin })
  w.ask(ben, { kind: 'close', admin })
  await backup.user(ben)
  expect(await backup.user(anna)).toMatchObject({ topics: [chat, team] })
  expect(messagesIn(w, chat)).toBe(1)
  w.ask(ben, { kind: 'close', admin, forget: true })
  expect([factsOf(w, chat), messagesIn(w, chat)]).toEqual([null, 0])
})

test('a chat that comes back is read-only if who had left it is suspended', async () => {
  const w = benHasLeft()
  const backup = backUp(w)
  w.ask(chat, { kind: 'close-topic', admin })
  w.ask(ben, { kind: 'set-state', state: 'susp', admin })
  await backup.topic(chat)
  expect(codes(w.run(anna, chat, pub('hello'), { attached: true }))).toEqual([403])
})

test.each([
  ['deleted', false, [anna, ben]],
  ['erased', true, [anna]],
])('a group that comes back learns that a former member was %s', async (_, forget, known) => {
  const w = benHasLeft()
  const backup = backUp(w)
  w.ask(team, { kind: 'close-topic', admin })
  w.ask(ben, { kind: 'close', admin, ...(forget && { forget }) })
  await backup.topic(team)
  const { members, rare } = new TopicState(team, rowsOf(w, team))
  expect([...members.all()].map(({ uid }) => uid)).toEqual(known)
  expect([...rare.reactions.users(1)]).toEqual([])
})

test('a stranger who was banned from a group does not learn its name when it comes back', async () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  const ban = { kind: 'set', sub: { user: ben, mode: 'N' }, byProgram: true } as const
  w.run(anna, team, ban)
  const backup = backUp(w)
  w.ask(team, { kind: 'close-topic', admin })
  await backup.topic(team)
  expect(factsOf(w, team)?.restricted).toEqual([ben])
  expect(accountOf(w, ben).leftTopics).toEqual([])
})

test('hooks hear who is in a topic that comes back, and nothing of former members', () => {
  const w = benHasLeft()
  const rows = rowsOf(w, team).filter(({ table }) => table < tables.messages)
  w.ask(team, { kind: 'close-topic', admin })
  const order = { kind: 'restore-topic', rows, claimed: [], admin } as const
  const events = deliveryEventsOf(team, w.reopened(team).ask(order, w.env(team)))
  expect(events).toMatchObject([{ kind: 'member', what: 'joined', uid: anna }])
})

test('a user comes back with the chat that they had left, which the other one has lost with the account', async () => {
  const w = benHasLeft()
  const backup = backUp(w)
  w.ask(ben, { kind: 'close', admin })
  expect(factsOf(w, chat)).toBeNull()
  const nothingElse = { joined: [], keptOut: [], missing: [], anew: [], left: [] }
  expect(await backup.user(ben)).toMatchObject({ topics: [chat], ...nothingElse })
  expect([factsOf(w, chat)?.members, messagesIn(w, chat)]).toEqual([[anna], 1])
  // What Anna deletes from then on stays deleted.
  w.run(anna, chat, { kind: 'leave', unsub: true })
  expect(await backup.user(ben, true)).toMatchObject({ topics: [], ...nothingElse })
})

test('a chat that both had left is not missed', async () => {
  const w = benHasLeft()
  w.run(anna, chat, { kind: 'leave', unsub: true })
  const backup = backUp(w)
  w.ask(ben, { kind: 'close', admin })
  expect(await backup.user(ben)).toMatchObject({ topics: [], missing: [], withDeleted: [] })
})

test.each([
  ['root', 'root', 'root'],
  ['root', 'auth', 'auth'],
  ['auth', 'root', 'auth'],
] as const)('who was %s in the backup and %s in the end is %s', async (saved, last, level) => {
  const w = people()
  w.ask(ben, { kind: 'set-level', level: saved, admin })
  const backup = backUp(w)
  w.ask(ben, { kind: 'set-level', level: last, admin })
  w.ask(ben, { kind: 'close', admin })
  await backup.user(ben)
  expect(accountOf(w, ben).level).toBe(level)
})

test('a user comes back without devices, and was last seen as the backup says, whoever owns the account', async () => {
  const w = people()
  const device = { id: 'phone', platform: 'ios', lang: 'en', at: w.now, sid: 's1' }
  w.ask(ben, { kind: 'device-add', device })
  w.ask(ben, { kind: 'seen', when: 5, ua: 'phone' })
  const backup = backUp(w)
  w.ask(ben, { kind: 'close', admin })
  w.shadowed = false
  await backup.user(ben)
  const atFirst = accountOf(w, ben)
  w.open(ben)
  for (const { seen, devices } of [atFirst, accountOf(w, ben)]) {
    expect([seen, devices]).toEqual([5, undefined])
  }
})

test.for([
  [team, 'was restored before'],
  [team, 'has given up the alias and taken it again'],
  [anna, 'was restored before'],
  [anna, 'has given up the alias and taken it again'],
] as const)('a late deletion frees no alias of %s, which %s', async ([holder, since]) => {
  const w = benHasLeft()
  const [alias, name] = ['alias:lunch', 'nam:alias:lunch']
  const tag = (tags: string[], epoch: number): void => {
    for (const it of tags) w.ask(`nam:${it}`, { kind: 'name-claim', holder, epoch })
    const set = { kind: 'set', tags, claimed: { tags, epoch } } as const
    expect(codes(w.run(anna, holder as TopicName, set, { attached: true }))).toEqual([200])
  }
  tag([alias], 0)
  const backup = backUp(w)
  const remove = () => w.ask(holder, { kind: holder === team ? 'close-topic' : 'close', admin })
  const restore = () => (holder === team ? backup.topic(team) : backup.user(anna))
  if (since === 'was restored before') {
    remove()
    await restore()
  } else {
    tag([], 0)
    tag([alias], 1)
  }
  w.late.add(name)
  remove()
  await restore()
  w.catchUp()
  expect(w.ask(name, { kind: 'name-find' })).toBe(holder)
  remove()
  expect(w.ask(name, { kind: 'name-find' })).toBeNull()
})

test('a restore says so if an author is erased while it runs', async () => {
  const w = benHasLeft()
  const backup = backUp(w)
  w.ask(team, { kind: 'close-topic', admin })
  const ask = w.ask.bind(w)
  w.ask = (name, request) => {
    if (request.kind === 'restore-topic') ask(ben, { kind: 'close', admin, forget: true })
    return ask(name, request)
  }
  expect(await backup.topic(team)).toMatchObject({ erasedMeanwhile: [ben] })
})

test.for([team, anna])('a restore of %s that comes second leaves no claim', async (holder) => {
  const w = benHasLeft()
  const [tags, name] = [['alias:lunch'], 'nam:alias:lunch']
  w.ask(name, { kind: 'name-claim', holder, epoch: 0 })
  const set = { kind: 'set', tags, claimed: { tags, epoch: 0 } } as const
  w.run(anna, holder as TopicName, set, { attached: true })
  const rows = rowsOf(w, holder).filter(({ table }) => table < tables.messages)
  const remove = () => w.ask(holder, { kind: holder === team ? 'close-topic' : 'close', admin })
  const restore = (before?: () => Promise<unknown>) => {
    const node = restorationsOf({
      async order(to, request) {
        if (request.kind === 'alias-or-end') await before?.()
        return w.ask(to, request)
      },
    })
    return holder === team
      ? node.topic(team, rows, 0, admin)
      : node.account(anna, rows, undefined, admin)
  }
  remove()
  expect(await restore(() => restore())).toMatchObject({ error: 'is-there' })
  expect(w.ask(name, { kind: 'name-find' })).toBe(holder)
  remove()
  expect(w.ask(name, { kind: 'name-find' })).toBeNull()
})

test('what a restore that broke off has written of somebody who is erased since does not stay', async () => {
  const w = benHasLeft()
  w.run(anna, team, pub('hers'))
  const [first, second] = [backUp(w), backUp(w)]
  w.ask(team, { kind: 'close-topic', admin })
  const ask = w.ask.bind(w)
  w.ask = (name, request) => {
    if (request.kind === 'restore-topic') throw new Error('the node has ended')
    return ask(name, request)
  }
  await expect(first.topic(team)).rejects.toThrow('has ended')
  w.ask = ask
  w.ask(ben, { kind: 'close', admin, forget: true })
  await second.topic(team)
  w.ask(team, { kind: 'sweep' })
  const stored = rowsOf(w, team).filter(({ table }) => table === tables.messages)
  expect(stored.map(({ value }) => decodeMessage(value).from)).toEqual([anna])
})

test('a user comes back into a group whose other members have more than a request takes', async () => {
  const w = people()
  w.shadowed = false
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(anna, team, { kind: 'set', desc: { private: { note: 'x'.repeat(100_000) } } })
  w.run(ben, team, { kind: 'sub' })
  w.run(ben, team, { kind: 'set', desc: { private: { note: 'mine' } } })
  const backup = backUp(w)
  w.ask(ben, { kind: 'close', admin })
  const ask = vi.spyOn(w, 'ask')
  expect(await backup.user(ben)).toMatchObject({ joined: [team] })
  const sent = ask.mock.calls.flatMap(([, it]) => (it.kind === 'restore-member' ? it.rows : []))
  expect(sent.map(({ key }) => userIdFromBytes(key.subarray(0, 8)))).toEqual([ben, ben])
  const { members } = new TopicState(team, rowsOf(w, team))
  expect(members.subscribed(ben)?.own).toMatchObject({ private: { note: 'mine' } })
})

/** Anna's team and her chat are deleted with her. The rows of the team fit into an entry, but not with the facts for its members. */
function withLargeTeam(room = 100, files: FileId[] = []): { w: World; backup: SingleRestore } {
  const w = people()
  w.shadowed = false
  for (const topic of [chat, team]) {
    w.run(anna, topic, { kind: 'sub', ...(topic === team && { create: 'grp' }) })
    w.run(anna, topic, pub('old', { files }))
  }
  const small = rowsOf(w, team).filter(({ table }) => table < tables.messages)
  const entity = entityKey(team)
  const { length } = encodeEffects(
    small.map(({ table, key, value }) => ({ key: rowKey(entity, table, key), value })),
  )
  const value = new Uint8Array(limits.maxEntryBytes - length - room)
  w.rows.get(team)!.set('ballast', { table: tables.stop, key: new Uint8Array(0), value })
  const backup = backUp(w)
  w.rows.get(team)!.delete('ballast')
  return { w, backup }
}

test('a topic that is too large for an entry is refused before any of its messages is stored', async () => {
  const { w, backup } = withLargeTeam()
  w.ask(team, { kind: 'close-topic', admin })
  const said = await backup.topic(team).then(String, String)
  expect(said).toContain('is too large to come back')
  expect(messagesIn(w, team)).toBe(0)
})

test('so is one that has room for its members, but not for the facts for its files', async () => {
  const files = [1, 2, 3].map((n) => fileIdFromBytes(new Uint8Array(16).fill(n)))
  const { w, backup } = withLargeTeam(300, files)
  w.ask(team, { kind: 'close-topic', admin })
  expect(await backup.topic(team).then(String, String)).toContain('is too large to come back')
  expect(messagesIn(w, team)).toBe(0)
})

test('a user comes back with all other topics if one of their groups is too large', async () => {
  const { w, backup } = withLargeTeam()
  w.ask(anna, { kind: 'close', admin })
  expect(await backup.user(anna)).toMatchObject({ topics: [chat], tooLarge: [team], missing: [] })
})
