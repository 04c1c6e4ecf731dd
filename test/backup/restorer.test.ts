import { beforeEach, describe, expect, test } from 'vitest'
import { Backups } from '../../src/backup/backups.ts'
import { NodeCuts } from '../../src/backup/node-cuts.ts'
import { rowsIn } from '../../src/backup/row-facts.ts'
import { completeMark, Restorer } from '../../src/backup/restorer.ts'
import { leapRows } from '../../src/chat/leap.ts'
import { ChangedRows } from '../../src/backup/changed-rows.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { groupPrefix } from '../../src/ids/group-id.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { encodeEffects } from '../../src/partition/effect.ts'
import type { Effect } from '../../src/partition/effect.ts'
import { RestoreMarks } from '../../src/partition/restore-marks.ts'
import { backupRange, isEntityRow, restoringKey } from '../../src/partition/rows.ts'
import type { PeerStatus } from '../../src/raft/status.ts'
import { unwatchedSpace } from '../../src/store/free-space.ts'
import { Seen } from '../peer/surroundings.ts'
import { account, Client, partitions, World } from '../topic/world.ts'

const anna = userIdFromBigInt(77n)
const room = grpTopic(9, 9)
const ids = Array.from({ length: partitions }, (_, i) => i + 1)

/** Rows of all partitions of a world in which Anna has said something, as they are restored. */
let backup: Map<number, Effect[]>
let world: World
let restorer: Restorer
let seen: Seen
let progress: Record<number, PeerStatus>

beforeEach(async () => {
  const first = new World(1)
  await first.start(1)
  await account(first, 1, anna, 'anna')
  const client = new Client(first, 1, anna, 'phone')
  await client.sub(room, { create: 'grp' }, 'new1')
  for (const text of ['one', 'two', 'three']) client.publish(room, text)
  void first.node(1).hub.order(room, {
    kind: 'schedule',
    uid: anna,
    at: first.time.now() + 60_000,
    head: null,
    content: '"later"',
    idempotencyKey: { key: 'ab'.repeat(8), request: 1 },
  })
  await first.settle(500)
  backup = new Map()
  for (const id of ids) {
    const prefix = groupPrefix(id)
    const gte = Buffer.concat([prefix, backupRange.gte])
    const lt = Buffer.concat([prefix, backupRange.lt])
    const rows = await first.node(1).store.range({ gte, lt })
    const restored = new ChangedRows((name, rows) => leapRows(name, rows, { by: 1_000, now: 1 }))
    const plain = rows
      .map(([key, value]) => ({ key: key.subarray(prefix.length), value }))
      .filter(({ key }) => isEntityRow(key))
    backup.set(id, [...restored.take(plain), ...restored.end()])
  }
  world = new World(1)
  await world.start(1)
  seen = new Seen()
  progress = {}
  restorer = restorerOf(world)
})

function restorerOf(of: World): Restorer {
  const held = ids.map((id) => {
    const group = of.groups[id]!
    return {
      partition: of.node(1).partition(id),
      group: {
        isLeader: true,
        lead: 1,
        status: () => ({ progress }),
        get term() {
          return group.term
        },
        propose: (data: Uint8Array, term: number) => group.propose(1, data, term) as never,
      },
    }
  })
  return new Restorer({
    store: of.node(1).store,
    held: () => held,
    find: (id) => held.find(({ partition }) => partition.id === id),
    full: () => null,
    marks: new RestoreMarks(seen.logger),
    timers: of.time,
  })
}

function backupsOf(of: World): Backups {
  const { store, topics } = of.node(1)
  const { logger } = seen
  const backups: Backups = new Backups({
    partitions,
    cuts: new NodeCuts({
      store,
      space: unwatchedSpace,
      gate: topics.gate,
      owned: () => [],
      timers: of.time,
      logger,
    }),
    restorer,
    files: {} as never,
    members: () => [1],
    nameOf: String,
    ask: (_, request) => backups.serve(request),
    clock: of.time,
    logger,
  })
  return backups
}

async function settled<T>(work: Promise<T>): Promise<T> {
  await world.settle(200)
  return work
}

async function put(id: number, rows: readonly Effect[]): Promise<void> {
  expect(await settled(restorer.put(id, encodeEffects(rows)))).toBe(true)
}

/** False: `run` is told that it must end. */
function isTaken(id: number, rows: readonly Effect[], run = ''): Promise<boolean> {
  const written = backupsOf(world).put(id, encodeEffects(rows), run)
  return settled(
    written.then(
      () => true,
      (error: Error) => (expect(error.message).toContain('another restore'), false),
    ),
  )
}

const complete = { key: restoringKey, value: Buffer.from(completeMark('backup 1')) }
const mark = { key: restoringKey, value: Buffer.from('backup 1') }

test('a node says within 10 s that 4,096 partitions are empty, also if each read takes 20 ms', async () => {
  const { time } = world
  const slow = <T>(found: T) => new Promise<T>((resolve) => time.after(20, () => resolve(found)))
  const all = Array.from({ length: 4_096 }, (_, i) => i + 1)
  const deps = {
    store: { get: () => slow(undefined), range: () => slow([]) },
    held: () => all.map((id) => ({ partition: { id }, group: { isLeader: true } })),
  }
  let state: unknown
  void new Restorer(deps as never).prepare('backup 1').then((it) => (state = it))
  for (let ms = 0; ms < 10_000; ms += 20) {
    await new Promise(setImmediate)
    time.advance(20)
  }
  expect(state).toEqual([all, [], []])
})

describe('a restore', () => {
  test('opens each partition once, also if it is told again while it finishes', async () => {
    for (const id of ids) await put(id, [mark])
    const before = world.groups[1]!.committed
    expect(await settled(Promise.all([restorer.finish(), restorer.finish()]))).toEqual([ids, ids])
    expect(world.groups[1]!.committed).toBe(before + 1)
  })

  test('stays finished if its last mark comes again while the marks are taken away', async () => {
    const complete = { key: restoringKey, value: Buffer.from(completeMark('backup 1')) }
    for (const id of ids) for (const it of [mark, complete]) await put(id, [it])
    const finished = restorer.finish()
    const late = restorer.put(1, encodeEffects([complete])).catch(String)
    expect(await settled(Promise.all([finished, late]))).toEqual([
      ids,
      expect.stringContaining('another restore'),
    ])
    expect(restorer.unfinished()).toBeNull()
  })

  test('into an empty cluster: people find everything, and go on', async () => {
    expect(await settled(restorer.prepare('backup 1'))).toEqual([ids, [], []])
    for (const id of ids) await put(id, [mark, ...backup.get(id)!])
    for (const group of world.groups.slice(1)) group.elect(1) // a new leader does not serve half a topic
    await world.settle()
    expect(world.node(1).owner.owns(partitionOf(room, partitions))).toBe(false)
    expect(await settled(restorer.finish())).toEqual(ids)
    const client = new Client(world, 1, anna, 'tablet')
    expect(await client.sub(room)).toMatchObject({ code: 200 })
    const id = client.publish(room, 'four', false)
    await world.settle(100)
    expect(client.answer(id)).toMatchObject({ code: 202, params: { seq: 1_004 } })
    client.send(room, { kind: 'get', query: { what: ['data'] } })
    await world.settle(200)
    expect(client.data(room).map(([seq]) => seq)).toEqual(expect.arrayContaining([1, 2, 3, 1_004]))
    await world.settle(60_000) // a message that waited when the backup was made
    expect(client.data(room)).toContainEqual([1_005, 'later'])
  })

  test('that broke off goes on with the same backup, and with no other', async () => {
    const id = partitionOf(room, partitions)
    await put(id, [mark, ...backup.get(id)!.slice(0, 3)])
    expect(await settled(restorer.prepare('backup 1'))).toEqual([ids, [], []])
    expect(await settled(restorer.prepare('backup 2'))).toEqual([ids, [id], []])
    await expect(settled(backupsOf(world).prepare('backup 2'))).rejects.toThrow('PLACE backup 1')
  })

  test('whose end was interrupted writes nothing again', async () => {
    for (const id of ids) await put(id, [...backup.get(id)!, complete])
    await put(1, [{ key: restoringKey, value: null }])
    expect(await settled(restorer.prepare('backup 1'))).toEqual([ids, [1], ids.slice(1)])
  })

  test('is known until it is finished, and logged once', async () => {
    for (const row of [mark, complete]) {
      for (const id of ids) await put(id, [row])
      expect(restorer.unfinished()).toEqual({ backup: 'backup 1', partitions })
    }
    await settled(restorer.finish())
    expect(restorer.unfinished()).toBe(null)
    expect(seen.lines).toEqual([expect.stringMatching(/^warn .*restore PLACE backup 1"/)])
  })

  test('can be read when all its rows are written, before any timed work begins', async () => {
    for (const id of ids) await put(id, [mark, ...backup.get(id)!])
    await expect(backupsOf(world).cut()).rejects.toThrow('a restore is not finished')
    for (const id of ids) await put(id, [complete])
    const backups = backupsOf(world)
    const cut = await settled(backups.cut())
    for (const id of ids) {
      const [rows] = await settled(backups.rows(cut.id, id, null))
      expect(rowsIn(rows)).toHaveLength(backup.get(id)!.length)
    }
  })

  test.each([
    ['gets it after a second', 'replicate', 1_000, 1_000],
    ['never answers', 'replicate', Infinity, 3_000],
    ['is down', 'probe', Infinity, 0],
  ])('keeps pace with a follower that %s', async (_, state, afterMs, waitsMs) => {
    const follower = { state, match: 0 }
    progress = { 2: follower as PeerStatus }
    let isDone = false
    void restorer.put(1, encodeEffects([mark])).then((result) => (isDone = result === true))
    let ms = 0
    for (const isWaiting = () => !isDone && ms < 10_000; isWaiting(); ms += 5) {
      if (ms >= afterMs) follower.match = Infinity
      await world.settle(5)
    }
    expect(Math.floor(ms / 500) * 500).toBe(waitsMs)
  })

  test('that runs twice: the slower run writes nothing into the cluster that the other has opened', async () => {
    const id = partitionOf(room, partitions)
    for (const it of ids) await put(it, [mark, ...backup.get(it)!])
    for (const it of ids) await put(it, [complete])
    const whenComplete = [await isTaken(id, backup.get(id)!), await isTaken(id, [mark])]
    await settled(restorer.finish())
    const client = new Client(world, 1, anna, 'tablet')
    await client.sub(room)
    const publish = async (text: string) => {
      const sent = client.publish(room, text, false)
      await world.settle(5_000)
      return client.answer(sent)?.params
    }
    expect(await publish('four')).toMatchObject({ seq: 1_004 })
    const whenOpen = []
    for (const rows of [[mark], backup.get(id)!, [complete]]) whenOpen.push(await isTaken(id, rows))
    await settled(restorer.finish())
    expect(await publish('five')).toMatchObject({ seq: 1_005 })
    expect([...whenComplete, ...whenOpen]).not.toContain(true)
  })

  test('that runs twice: the later run goes on alone, because their leaps differ', async () => {
    const id = partitionOf(room, partitions)
    const rows = backup.get(id)!
    for (const run of ['first', 'second']) expect(await isTaken(id, [mark], run)).toBe(true)
    for (const it of [rows, [complete]]) expect(await isTaken(id, it, 'first')).toBe(false)
    expect(await isTaken(id, rows, 'second')).toBe(true)
    world.groups[id]!.elect(1) // a third run may have begun under another leader
    await world.settle()
    for (const it of [rows, [complete], [complete]])
      expect(await isTaken(id, it, 'third')).toBe(true)
  })

  test('that runs twice: the slower run does not close a partition that has stayed empty', async () => {
    for (const row of [mark, complete]) for (const id of ids) await put(id, [row])
    await settled(restorer.finish())
    for (const row of [mark, complete]) expect(await isTaken(1, [row])).toBe(false)
    expect(await settled(restorer.prepare('backup 1'))).toEqual([ids, [], []]) // one that begins now may
    expect(await isTaken(1, [mark])).toBe(true)
  })

  test('of another backup cannot take a partition away', async () => {
    await put(1, [mark])
    expect(await isTaken(1, [{ key: restoringKey, value: Buffer.from('backup 2') }])).toBe(false)
  })

  test('is refused where somebody lives already', async () => {
    await account(world, 1, anna, 'anna')
    const [, occupied] = await settled(restorer.prepare('backup 1'))
    expect(occupied.length).toBeGreaterThan(0)
  })
})

test.for([3, 7, 12, 40])('a restore finds each leader among %i nodes', async (count) => {
  const members = Array.from({ length: count }, (_, i) => i + 1)
  for (const leader of members) {
    const followers = [leader - 1, leader - 2]
    const backups = new Backups({
      members: () => members,
      nameOf: String,
      ask: async (to: number) => to === leader || (followers.includes(to) ? leader : 0),
    } as never)
    for (const id of ids) await expect(backups.put(id, encodeEffects([]))).resolves.toBeUndefined()
  }
})
