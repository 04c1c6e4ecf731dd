import { describe, expect, test } from 'vitest'
import { appKeysName } from '../../src/chat/app-keys.ts'
import type { AccountFacts } from '../../src/chat/admin-views.ts'
import { NewPlaces } from '../../src/backup/new-places.ts'
import type { Repository } from '../../src/backup/repository.ts'
import { restoreBackup } from '../../src/backup/restore.ts'
import type { RestoreTarget } from '../../src/backup/restore.ts'
import { rowsIn } from '../../src/backup/row-facts.ts'
import { invitationsName } from '../../src/chat/invitations.ts'
import { prefixedEntities } from '../../src/chat/open.ts'
import { tables } from '../../src/chat/tables.ts'
import { leapRows } from '../../src/chat/leap.ts'
import { ChangedRows } from '../../src/backup/changed-rows.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { groupPrefix } from '../../src/ids/group-id.ts'
import { grpTopic, meTopic } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { encodeEffects } from '../../src/partition/effect.ts'
import type { Effect } from '../../src/partition/effect.ts'
import { backupRange, entityKey, isEntityRow, rowKey } from '../../src/partition/rows.ts'
import { accountOf, beginAccount } from '../../src/session/external-ids.ts'
import { people, team } from '../chat/world.ts'
import type { World as ChatWorld } from '../chat/world.ts'
import { account, Client, partitions, World } from '../topic/world.ts'

const anna = userIdFromBigInt(77n)
const ben = userIdFromBigInt(78n)
const groups = Array.from({ length: 12 }, (_, n) => grpTopic(9, n + 1))

async function rowsOf(world: World, id: number): Promise<Effect[]> {
  const prefix = groupPrefix(id)
  const gte = Buffer.concat([prefix, backupRange.gte])
  const lt = Buffer.concat([prefix, backupRange.lt])
  const rows = await world.node(1).store.range({ gte, lt })
  return rows.map(([key, value]) => ({ key: key.subarray(prefix.length), value }))
}

const appKey = {
  id: 'a1',
  hash: '',
  note: '',
  scopes: ['send'],
  perSecond: 1,
  createdAt: 1,
} as const

const keyed = { key: 'k', request: 'r', id: 'of the first attempt' }

/** Everything at a moment at which Anna's list and the tags have not heard of all her groups. */
async function backup(): Promise<Effect[][]> {
  const world = await new World(1).start(1)
  await account(world, 1, anna, 'anna')
  const client = new Client(world, 1, anna, 'phone')
  await client.me()
  await client.ask(meTopic(anna), { kind: 'set', tags: ['alias:annie', 'travel'] })
  const { hub } = world.node(1)
  const account42 = accountOf(ben, 'shop:42', {}, world.time.now())
  const made = [
    beginAccount(hub, account42, 'k'),
    hub.ask(appKeysName, { kind: 'app-key-create', key: appKey, admin: 'root' }),
    hub.ask('idk:4095', { kind: 'key-begin', first: { ...keyed, at: world.time.now() } }),
  ]
  await world.settle(200)
  expect(await Promise.all(made)).toEqual(['ok', expect.anything(), expect.anything()])
  for (const [n, group] of groups.entries()) {
    client.send(group, { kind: 'sub', create: 'grp', tags: ['chess'] } as never, `new${n}`)
  }
  for (let step = 0; step < 200; step++) {
    world.time.advance(0)
    await Promise.resolve()
    const all = await Promise.all(
      Array.from({ length: partitions }, (_, i) => rowsOf(world, i + 1)),
    )
    const mail = all.flat().filter(({ key }) => key[0] === 3)
    if (mail.length >= groups.length) return all
  }
  throw new Error('nothing was ever under way')
}

describe.each([1, 2, 4, 16, 64])('a backup of 4 partitions in a cluster of %i', (count) => {
  test('everybody is found, and what was under way arrives once', async () => {
    const from = await backup()
    const world = new World(1, undefined, count)
    const places = new NewPlaces(from.length, count, world.time.now())
    for (const [i, rows] of from.entries()) for (const row of rows) places.take(i + 1, row)
    const { store } = world.node(1)
    const write = (id: number | null, { key, value }: Effect) =>
      store.write(id === null ? [] : [{ key: Buffer.concat([groupPrefix(id), key]), value }])
    for (const [i, rows] of from.entries()) {
      const restored = new ChangedRows((name, rows) => leapRows(name, rows, { by: 1_000, now: 1 }))
      for (const row of [
        ...restored.take(rows.filter(({ key }) => isEntityRow(key))),
        ...restored.end(),
      ]) {
        expect(isEntityRow(row.key)).toBe(true)
        await write(places.of(i + 1, row), row)
      }
    }
    for (const [id, rows] of places.mail()) for (const row of rows) await write(id, row)
    await world.start(1)
    await world.settle(500)
    const { hub } = world.node(1)
    const ask = async (name: string, request: object) => {
      const answer = hub.ask(name, request as never)
      await world.settle(200)
      return answer
    }
    expect(await ask('nam:basic:anna', { kind: 'login-find' })).toMatchObject({ uid: anna })
    expect(await ask('nam:shop:42', { kind: 'login-find' })).toMatchObject({ uid: ben })
    expect(await ask(appKeysName, { kind: 'app-key-list' })).toMatchObject([{ id: 'a1' }])
    const again = { ...keyed, id: 'of a repetition', at: world.time.now() }
    expect(await ask('idk:4095', { kind: 'key-begin', first: again })).toMatchObject(keyed)
    expect(await ask('nam:alias:annie', { kind: 'name-find' })).toBe(anna)
    expect(await ask('tag:travel', { kind: 'tag-find', limit: 9 })).toEqual([meTopic(anna)])
    const client = new Client(world, 1, anna, 'tablet')
    const made: string[] = []
    for (const group of groups) {
      if ((await client.sub(group)).code === 200) made.push(group)
    }
    expect(made.length).toBeGreaterThan(0)
    const tagged = (await ask('tag:chess', { kind: 'tag-find', limit: 99 })) as readonly string[]
    expect(tagged.toSorted()).toEqual(made.toSorted())
    const facts = (await ask(anna, { kind: 'account' })) as AccountFacts
    expect(facts.topics.toSorted()).toEqual(made.toSorted())
    for (let id = 1; id <= count; id++) {
      const left = (await rowsOf(world, id)).filter(({ key }) => key[0] === 3)
      expect(left).toEqual([])
    }
  })
})

/** A row of each kind of entity, and of each kind of unique name. */
function everyKind(): ChatWorld {
  const w = people()
  const [uid, at, file] = [anna, w.now, fileIdFromBytes(Buffer.alloc(16, 1))]
  const made = { ...accountOf(uid, 'shop:42', {}, at), login: 'anna', tags: ['travel'] }
  const claim = { kind: 'name-claim', holder: uid, epoch: 0 } as const
  const device = { id: 'token', platform: '', lang: '', at, sid: 's' }
  const invitation = { hash: 'h', uses: 1, createdAt: at, expiresAt: at + 1, note: '', usedBy: [] }
  w.ask('nam:basic:anna', { kind: 'login-create', account: made, secret: 's', key: 'k' })
  for (const name of ['shop:42', 'email:a@example.com', 'device:token']) w.ask(`nam:${name}`, claim)
  w.ask(uid, { kind: 'proof-add', meth: 'email', val: 'a@example.com', epoch: 0 })
  w.ask(uid, { kind: 'device-add', device, serial: 1 })
  w.run(uid, team, { kind: 'sub', create: 'grp', tags: ['chess'] })
  w.ask(file, { kind: 'file-begin', uid })
  w.ask(file, { kind: 'file-commit', file: { size: 1, type: '', hash: '', at } })
  w.ask(invitationsName, { kind: 'invitation-create', invitation })
  w.ask(appKeysName, { kind: 'app-key-create', key: appKey, admin: 'root' })
  w.ask('idk:7', { kind: 'key-begin', first: { ...keyed, at } })
  return w
}

test('each kind of entity finds its place among more partitions, and among fewer', () => {
  const w = everyKind()
  const rows = [...w.rows].flatMap(([name, of]) =>
    [...of.values()].map(({ table, key, value }) => ({
      name,
      row: { key: rowKey(entityKey(name), table, key), value },
    })),
  )
  const kinds = new Set(rows.map(({ name }) => name.slice(0, 4)))
  // For a new kind, also decide what `Erasure` takes out of its rows.
  expect([...prefixedEntities.keys()].filter((kind) => !kinds.has(kind))).toEqual([])
  for (const count of [2, 1_024]) {
    const places = new NewPlaces(16, count, w.now)
    for (const { name, row } of rows) places.take(partitionOf(name, 16), row)
    const misplaced = rows.filter(
      ({ name, row }) => places.of(partitionOf(name, 16), row) !== partitionOf(name, count),
    )
    expect(misplaced.map(({ name }) => name)).toEqual([])
  }
})

test.each([
  ['small', 100, [12, 12, 12]],
  ['large', 100_000, [12, 4, 12]],
])('marks and %s entries of a restore travel so many at once', async (_, bytes, expected) => {
  const key = rowKey(entityKey('tag:a'), tables.self, new Uint8Array(0))
  const chunk = encodeEffects(Array(16).fill({ key, value: Buffer.alloc(bytes) }))
  const from = { get: async () => chunk } as unknown as Repository
  const most = new Map<string, number>()
  let open = 0
  const to: RestoreTarget = {
    prepare: async () => ({ partitions: 64, isComplete: false }),
    async put(_, entry) {
      const [row] = rowsIn(entry)
      const phase = isEntityRow(row!.key) ? 'rows' : String(Buffer.from(row!.value!))
      most.set(phase, Math.max(most.get(phase) ?? 0, ++open))
      await new Promise(setImmediate)
      open--
    },
    file: async () => undefined,
  }
  let turn = 0
  const places = { of: () => (turn++ % 64) + 1, mail: () => new Map() }
  const manifest = { id: 'b', at: 0, files: [], partitions: Array(4).fill(['chunk']) }
  await restoreBackup(manifest as never, from, to, { places, now: 0 }, { progress: () => {} })
  expect([...most.values()]).toEqual(expected)
})

test('a restore into many more partitions does not gather a whole partition in memory', async () => {
  const [chunks, value] = [48, Buffer.alloc(16 * 1024)]
  const rows = Array.from({ length: 64 }, (_, n) => ({
    key: rowKey(entityKey(`tag:${n}`), tables.self, new Uint8Array(0)),
    value,
  }))
  const chunk = encodeEffects(rows)
  const seen = { read: 0, written: 0, mostHeld: 0 }
  const from = { get: async () => ((seen.read += rows.length), chunk) } as unknown as Repository
  const to: RestoreTarget = {
    prepare: async () => ({ partitions: 64, isComplete: false }),
    async put(_, entry) {
      seen.mostHeld = Math.max(seen.mostHeld, seen.read - seen.written)
      seen.written += rowsIn(entry).filter(({ key }) => isEntityRow(key)).length
    },
    file: async () => undefined,
  }
  let turn = 0
  const places = { of: () => (turn++ % 64) + 1, mail: () => new Map() }
  const manifest = { id: 'b', at: 0, files: [], partitions: [Array(chunks).fill('chunk')] }
  await restoreBackup(manifest as never, from, to, { places, now: 0 }, { progress: () => {} })
  expect(seen.written).toBe(chunks * rows.length)
  expect(seen.mostHeld * value.length).toBeLessThanOrEqual(33 * 2 ** 20)
})
