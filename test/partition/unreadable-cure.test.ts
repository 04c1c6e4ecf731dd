import { expect, test } from 'vitest'
import { People } from '../../src/admin/people.ts'
import type { PeopleDeps } from '../../src/admin/people.ts'
import type { TopicFacts } from '../../src/chat/admin-views.ts'
import type { EntityRequest, EntityResponse } from '../../src/chat/ask.ts'
import type { Row } from '../../src/chat/entity.ts'
import { numberKey, rowVersion } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { selfKeys } from '../../src/chat/topic-rows.ts'
import { Unanswered } from '../../src/edge/topics.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { userIdBytes } from '../../src/ids/user-id.ts'
import { decodeEffects } from '../../src/partition/effect.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { maxRemovals } from '../../src/partition/stand-in.ts'
import { anna, ben, chat, people, pub, team } from '../chat/world.ts'
import { world } from './world.ts'

const admin = 'operator root'
const cutShort = Uint8Array.of(1)
const login = 'nam:basic:ben'
const ok = { ok: true }
const failed = { error: 'internal', says: expect.stringContaining('flotilla topic delete') }

/** Anna's group with Ben, and their chat. The group has 3 messages in the backup, and 6 since. */
function history() {
  const w = people()
  w.ask(login, { kind: 'login-move', uid: ben, level: 'auth', secret: 'hash', by: 's' })
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  w.run(ben, team, { kind: 'set', desc: { private: 'mine' } })
  w.run(anna, chat, { kind: 'sub' })
  for (let i = 0; i < 3; i++) w.run(anna, team, pub('before'))
  const backup = new Map([...w.rows].map(([name, rows]) => [name, [...rows.values()]]))
  for (let i = 0; i < 3; i++) w.run(anna, team, pub('after'))
  w.ask(team, { kind: 'erase', seq: 6, admin })
  w.ask(ben, { kind: 'revoke', by: '' })
  return { w, backup }
}

/** One partition has all of it, and an operator asks. `spoil` gets the rows of `name`, and returns those to be written over them. */
async function scene(name: string, spoil: (rows: Row[]) => Row[]) {
  const { w, backup } = history()
  const it = world()
  it.state.carries = true
  const write = (to: string, rows: Iterable<Row>) =>
    it.store.write(
      [...rows].map(({ table, key, value }) => ({
        key: Buffer.concat([it.partition.rows.prefix, rowKey(entityKey(to), table, key)]),
        value,
      })),
    )
  for (const [to, rows] of w.rows) await write(to, rows.values())
  await write(name, spoil([...(w.rows.get(name)?.values() ?? [])]))
  const step = async (ms = 1): Promise<void> => {
    it.time.advance(ms)
    await it.run()
    await it.commit()
    for (const confirm of it.reads.splice(0)) confirm(it.log.length)
  }
  const order = async (entity: string, request: EntityRequest) => {
    const answers: (EntityResponse | Unanswered)[] = []
    it.partition.ask(entity, request, {
      released: ({ response }) => void answers.push(response),
      refused: (why) => void answers.push(new Unanswered(why)),
    })
    while (answers.length === 0) await step()
    for (let i = 0; i < 10; i++) await step() // what it tells others arrives
    return answers[0]!
  }
  let term = 0
  const newOwner = async (): Promise<void> => {
    await it.lead(++term)
    while (!it.partition.isOwner) await step()
  }
  await newOwner()
  const deps = { topics: { order }, clock: it.time, deliveries: {} }
  const operator = new People(deps as unknown as PeopleDeps)
  const stored = (table: number) => it.partition.rows.read(entityKey(name), table, table + 1)
  return { ...it, backup, step, order, newOwner, operator, stored }
}

const cut = (table: number, key?: Uint8Array) => (rows: Row[]) => {
  const row = rows.findLast(
    (it) => it.table === table && Buffer.compare(it.key, key ?? it.key) === 0,
  )
  return [{ table, key: key ?? row!.key, value: cutShort }]
}

test.each([
  ['head', cut(tables.self, selfKeys.head)],
  ['description', cut(tables.self, selfKeys.description)],
  ['row of times', cut(tables.self, selfKeys.times)],
  ['member', cut(tables.member, userIdBytes(ben))],
  ['row of own columns', cut(tables.member, Buffer.concat([userIdBytes(ben), Buffer.of(1)]))],
  ['deletion', cut(tables.deletion)],
  ['producer', cut(tables.producer)],
  [
    'recent message',
    () => [{ table: tables.messages, key: numberKey(5), value: Uint8Array.of(0) }],
  ],
])('a topic with a %s that cannot be parsed is deleted, and comes back', async (_, spoil) => {
  const { operator, backup, order, newOwner, stored } = await scene(team, spoil)
  const { restorations } = operator
  const messages = backup.get(team)!.filter(({ table }) => table === tables.messages)
  const others = backup.get(team)!.filter(({ table }) => table < tables.messages)
  expect(await operator.topic(team)).toMatchObject(failed)
  expect(await restorations.messages(team, messages, 0)).toMatchObject(failed)
  expect(await order(team, { kind: 'close-topic', admin: 'an app' })).toEqual({ why: 'internal' })

  expect(await operator.deleteTopic(team, admin)).toMatchObject(ok)
  expect(await operator.topic(team)).toMatchObject({ error: 'no-such-topic' })
  expect([await stored(tables.messages), await stored(tables.member)]).toEqual([[], []])
  expect(await order(anna, { kind: 'list' })).toEqual([chat])

  await newOwner()
  expect(await restorations.messages(team, messages, 0)).toMatchObject(ok)
  expect(await restorations.topic(team, others, 0, admin)).toMatchObject(ok)
  await newOwner()
  const facts = (await order(team, { kind: 'topic' })) as TopicFacts
  expect(facts.members).toEqual([anna, ben])
  expect(facts.seq).toBeGreaterThan(6) // P2
  expect(await stored(tables.messages)).toHaveLength(3)
})

test.each([
  ['an account', cut(tables.self, new Uint8Array(0))],
  ['a row of devices', cut(tables.self, Uint8Array.of(3))],
  [
    'a list',
    (rows: Row[]) =>
      rows.filter((it) => it.table === tables.list).map((it) => ({ ...it, value: cutShort })),
  ],
])('a user with %s that cannot be parsed is deleted, and comes back', async (_, spoil) => {
  const { operator, backup, order, newOwner } = await scene(ben, spoil)
  const restore = () =>
    operator.restorations.account(ben, backup.get(ben)!, backup.get(login)![0]!.value, admin)
  expect(await operator.account('ben')).toMatchObject(failed)
  expect(await restore()).toMatchObject(failed)
  expect(await operator.deleteTopic(ben, admin)).toMatchObject({ error: 'no-such-topic' })

  expect(await operator.deleteUser('ben', false, { admin })).toMatchObject(ok)
  expect(await order(team, { kind: 'topic' })).toMatchObject({ members: [anna] })
  await newOwner()
  expect(await order(ben, { kind: 'serial' })).toBe(0)

  expect(await restore()).toMatchObject(ok)
  await newOwner()
  expect(await operator.account('ben')).toMatchObject({ value: { state: 'ok', login: 'ben' } })
  expect(await order(ben, { kind: 'card' })).toMatchObject({ login: 'ben' }) // no other name opens it
  expect(await order(ben, { kind: 'serial' })).toBeGreaterThan(4) // no old token counts again
})

test('to finish the restore of such an account leaves a password that was set since', async () => {
  const { operator, backup, order } = await scene(ben, cut(tables.self, new Uint8Array(0)))
  const rows = backup.get(ben)!
  await operator.deleteUser('ben', false, { admin })
  // The restore is broken off here. The name was never given up, and nodes of 0.3.0 let Ben log in with it.
  await order(ben, { kind: 'restore-account', rows, claimed: [], admin })
  expect(await order(login, { kind: 'login-change', uid: ben, secret: 'new', by: 's' })).toBe('ok')

  await operator.restorations.resumeAccount(ben, rows, backup.get(login)![0]!.value)
  expect(await operator.account('ben')).toMatchObject({ value: { login: 'ben' } })
  expect(await order(login, { kind: 'login-find' })).toMatchObject({ secret: 'new' })
})

test('very many such rows go in several entries, and no owner opens the topic in between', async () => {
  const many = Array.from({ length: 2 * maxRemovals + 1 }, (_, i) => ({
    table: tables.member,
    key: numberKey(1_000 + i),
    value: cutShort,
  }))
  const { operator, order, newOwner, log, stored } = await scene(team, () => many)
  expect(await order(team, { kind: 'close-topic', admin, evenUnreadable: true })).toBe('more')
  await newOwner()
  expect(await operator.topic(team)).toMatchObject(failed)
  expect(await operator.deleteTopic(team, admin)).toMatchObject(ok)
  expect(await stored(tables.member)).toEqual([])
  const sizes = log.map(({ data }) => decodeEffects(data, new Uint8Array(0)).length)
  expect(Math.max(...sizes)).toBe(maxRemovals)
})

test('a deletion that is lost with its term leaves the topic as it was', async () => {
  const it = await scene(team, cut(tables.self, selfKeys.head))
  await it.operator.topic(team)
  const said: string[] = []
  it.state.refuse = 'not-leader'
  it.partition.ask(
    team,
    { kind: 'close-topic', admin, evenUnreadable: true },
    { released: () => void said.push('done'), refused: (why) => void said.push(why) },
  )
  await it.step()
  it.state.refuse = ''
  await it.newOwner()
  expect(said).toEqual(['not-owner'])
  expect(await it.operator.topic(team)).toMatchObject(failed)
  expect(await it.stored(tables.messages)).toHaveLength(5)
  expect(await it.operator.deleteTopic(team, admin)).toMatchObject(ok)
})

test('the sweeper removes what the deletion leaves, although it has met the topic before', async () => {
  const it = await scene(team, (rows) => {
    const message = rows.find(({ table }) => table === tables.messages)!
    const more = Array.from({ length: 5_000 }, (_, i) => ({ ...message, key: numberKey(7 + i) }))
    return [...more, ...cut(tables.self, selfKeys.head)(rows)]
  })
  for (let i = 0; i < 6; i++) await it.step(500)
  expect(it.errors).toHaveLength(1)
  await it.operator.deleteTopic(team, admin)
  expect(await it.stored(tables.messages)).not.toEqual([])
  for (let i = 0; i < 6; i++) await it.step(500)
  expect(await it.stored(tables.messages)).toEqual([])
})

test('nothing is deleted if a newer version has written another of the rows', async () => {
  const { operator, stored } = await scene(team, (rows) => [
    ...cut(tables.self, selfKeys.head)(rows),
    { table: tables.member, key: userIdBytes(ben), value: Uint8Array.of(rowVersion + 1) },
  ])
  expect(await operator.deleteTopic(team, admin)).toMatchObject(failed)
  expect(await stored(tables.messages)).toHaveLength(5)
})

test('a file whose manifest cannot be parsed is deleted for good', async () => {
  const file = fileIdFromBytes(Buffer.alloc(16, 1))
  const { operator, order, newOwner } = await scene(file, cut(tables.self, new Uint8Array(0)))
  expect(await order(file, { kind: 'file-find' })).toEqual({ why: 'internal' })
  expect(await order(file, { kind: 'file-sweep', graceMs: 0 })).toEqual({ why: 'internal' })
  expect(await operator.files.delete(file, admin)).toMatchObject({ value: { changed: true } })
  await newOwner()
  expect(await order(file, { kind: 'file-find' })).toBe(null)
  expect(await order(file, { kind: 'file-begin', uid: anna })).toBe('gone')
})
