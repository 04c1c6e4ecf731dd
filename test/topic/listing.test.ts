import { expect, test } from 'vitest'
import { listBeginning } from '../../src/edge/inspection.ts'
import type { ListPage, ListPlace } from '../../src/edge/inspection.ts'
import type { FoundAccount } from '../../src/chat/admin-views.ts'
import type { FileRequest } from '../../src/chat/file-request.ts'
import { messageKey } from '../../src/chat/message-row.ts'
import { tables } from '../../src/chat/tables.ts'
import { emptyHead, encodeErasing, encodeHead, selfKeys } from '../../src/chat/topic-rows.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { groupPrefix } from '../../src/ids/group-id.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { makeProducerId } from '../../src/ids/producer-id.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromBytes } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { listEntities } from '../../src/partition/listing.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { truthOf } from './drawn-links.ts'
import { account, Client, World } from './world.ts'

/** Lists of all users, which programs compare with their own: nobody may be missing, nobody may be there twice. */
const uid = (n: number): UserId =>
  userIdFromBytes(Buffer.from((n + 1).toString(16).padStart(16, '0'), 'hex'))
const everybody = (): boolean => true

async function worldOf(users: number): Promise<World> {
  const world = await new World(3).start(1)
  for (let n = 0; n < users; n++) await account(world, 1, uid(n), `user${n}`)
  return world
}

async function pageOf(
  world: World,
  from: ListPlace,
  most: number,
  settleMs = 500,
): Promise<ListPage<FoundAccount>> {
  const asked = world.node(3).hub.inspection.list('users', from, everybody, most)
  await world.settle(settleMs)
  return (await asked)!
}

test('everybody is listed once, while others come and partitions get other owners', async () => {
  const world = await worldOf(20)
  const seen: string[] = []
  let next: ListPlace | null = listBeginning
  for (let page = 0; next !== null; page++) {
    const { found, next: place }: ListPage<FoundAccount> = await pageOf(world, next, 3)
    seen.push(...found.map((it) => it.uid))
    next = place
    if (page === 5) continue
    await account(world, 1, uid(100 + page), `late${page}`)
    for (const group of world.groups.slice(1)) group.elect((page % 2) + 1)
    await world.settle()
  }
  expect(new Set(seen).size).toBe(seen.length)
  expect(seen).toEqual(expect.arrayContaining(Array.from({ length: 20 }, (_, n) => uid(n))))
})

test('a page ends after some partitions, however empty they are: each takes a round trip', async () => {
  const world = await new World(3, undefined, 128).start(1)
  const first = await pageOf(world, listBeginning, 100, 5_000)
  expect(first).toEqual({ found: [], next: { partition: 65, name: '' } })
  expect(await pageOf(world, first.next!, 100, 5_000)).toEqual({ found: [], next: null })
})

test('a partition that moves away while it is read is read at its next owner', async () => {
  const world = await worldOf(8)
  const { store, owner } = world.node(1)
  const read = store.range.bind(store)
  // As soon as the owner has found somebody, its partitions are gone with their rows. A little later node 2 owns them.
  store.range = async (query) => {
    const found = await read(query)
    if (found.length === 0) return found
    store.range = read
    for (const { id } of world.groups.slice(1)) {
      owner.remove(id)
      await store.deleteRange({ gte: groupPrefix(id), lt: groupPrefix(id + 1) })
      world.time.after(50, () => world.groups[id]!.elect(2))
    }
    return found
  }
  expect((await pageOf(world, listBeginning, 100)).found).toHaveLength(8)
})

test('who was made a moment ago is listed, although the store is behind', async () => {
  const world = await worldOf(0)
  const { store } = world.node(1)
  const write = store.write.bind(store)
  store.write = async (ops) => {
    await new Promise<void>((then) => world.time.after(400, then))
    return write(ops)
  }
  await account(world, 1, uid(1), 'ann')
  const { found } = await pageOf(world, listBeginning, 100)
  expect(found.map(({ login }) => login)).toEqual(['ann'])
})

test('each file is listed once, also if a partition has more than one read takes', async () => {
  const world = await worldOf(0)
  const { hub } = world.node(3)
  const ids = Array.from({ length: 20_000 }, (_, n) =>
    fileIdFromBytes(Buffer.from(n.toString(16).padStart(32, '0'), 'hex')),
  )
    .filter((id) => partitionOf(id, hub.inspection.partitions) === 1)
    .slice(0, 510)
  const file = { size: 1, type: 'a/b', hash: 'ff', at: 1 }
  for (const order of [
    { kind: 'file-begin', uid: uid(0) },
    { kind: 'file-commit', file },
  ] as const) {
    const done = ids.map((id) => hub.order(id, order))
    await world.settle(500)
    await Promise.all(done)
  }
  const asked = hub.inspection.list('files', listBeginning, everybody, 1_000)
  await world.settle(500)
  expect((await asked)!.found.map((it) => it.file)).toEqual(ids)
})

test('an upload that has not ended is listed, so that an erasure finds it; once it is taken down it is not', async () => {
  const world = await worldOf(0)
  const { hub } = world.node(3)
  const file = fileIdFromBytes(Buffer.alloc(16, 1))
  const listedAfter = async (order: FileRequest) => {
    await Promise.all([hub.order(file, order), world.settle(500)])
    const asked = hub.inspection.list('files', listBeginning, everybody, 10)
    await world.settle(500)
    return (await asked)!.found
  }
  const coming = await listedAfter({ kind: 'file-begin', uid: uid(0) })
  expect(coming).toMatchObject([{ file, uid: uid(0), isComing: true }])
  expect(await listedAfter({ kind: 'file-delete', admin: 'kim' })).toEqual([])
})

test('groups whose restore is not finished are listed for whoever asks for them', async () => {
  const world = await worldOf(1)
  const [live, deleted, again, never] = [1, 2, 3, 4].map((n) => grpTopic(6, n))
  const client = new Client(world, 1, uid(0), makeProducerId(world.time.now(), 1))
  for (const group of [live!, deleted!, again!]) await client.sub(group, { create: 'grp' }, 'new')
  for (const group of [deleted!, again!])
    await truthOf(world, group, { kind: 'close-topic', admin: 'a' })
  const rows = [{ table: tables.messages, key: messageKey(1), value: Uint8Array.of(1) }]
  for (const group of [again!, never!])
    expect(await truthOf(world, group, { kind: 'restore-messages', rows })).toBe('ok')
  const list = async (withUnfinished: boolean) => {
    const { inspection } = world.node(3).hub
    const asked = inspection.list('groups', listBeginning, everybody, 9, withUnfinished)
    await world.settle(500)
    return new Map((await asked)!.found.map((it) => [it.topic, it.isUnfinished === true]))
  }
  expect(Object.fromEntries(await list(false))).toEqual({ [live!]: false })
  expect(Object.fromEntries(await list(true))).toEqual({
    [live!]: false,
    [again!]: true,
    [never!]: true,
  })
})

test('a deleted group whose sweep ends between two reads does not pass for an unfinished one', async () => {
  const entity = entityKey(grpTopic(6, 1))
  const head = encodeHead({ ...emptyHead(), state: 'gone', seq: 1 })
  const all = [
    [rowKey(entity, tables.self, selfKeys.head), head],
    [rowKey(entity, tables.self, selfKeys.erasing), encodeErasing([[1, 2]])],
    [rowKey(entity, tables.messages, messageKey(1)), Uint8Array.of(1)],
  ] as const
  for (const readsBefore of [1, 2, 3]) {
    let reads = 0
    const between = async (gte: Uint8Array, lt: Uint8Array, { limit }: { limit: number }) =>
      all
        .slice(0, reads++ < readsBefore ? 3 : 1)
        .filter(([key]) => Buffer.compare(key, gte) >= 0 && Buffer.compare(key, lt) < 0)
        .slice(0, limit)
    const { found } = await listEntities({ between } as never, 'groups', '', 9, true)
    expect(found).toEqual([])
  }
})
