import { Backups } from '../../src/backup/backups.ts'
import type { BackupSource } from '../../src/backup/create.ts'
import { createBackup } from '../../src/backup/create.ts'
import { eraseFromBackup } from '../../src/backup/erase.ts'
import { findMends } from '../../src/backup/mending.ts'
import { NewPlaces } from '../../src/backup/new-places.ts'
import type { RowsPage } from '../../src/backup/cut-messages.ts'
import { NodeCuts } from '../../src/backup/node-cuts.ts'
import { Repository } from '../../src/backup/repository.ts'
import { restoreBackup } from '../../src/backup/restore.ts'
import type { RestoreTarget } from '../../src/backup/restore.ts'
import { Restorer } from '../../src/backup/restorer.ts'
import { rowsIn } from '../../src/backup/row-facts.ts'
import { Seal } from '../../src/backup/seal.ts'
import { verifyBackup } from '../../src/backup/verify.ts'
import type { StoredFiles } from '../../src/files/stored-files.ts'
import { groupPrefix } from '../../src/ids/group-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { Effect } from '../../src/partition/effect.ts'
import { RestoreMarks } from '../../src/partition/restore-marks.ts'
import { backupRange } from '../../src/partition/rows.ts'
import { silentLogger } from '../../src/ports.ts'
import { unwatchedSpace } from '../../src/store/free-space.ts'
import type { Dice } from '../topic/chaos-time.ts'
import { pass, perNode } from '../topic/drawn-links.ts'
import { World } from '../topic/world.ts'
import type { WorldNode } from '../topic/world.ts'
import { RestoredRows } from './restored-rows.ts'
import type { Rows } from './restored-rows.ts'

const quiet = { progress() {} }
const idsOf = ({ groups }: World): number[] => groups.slice(1).map(({ id }) => id)

/** What has committed. */
export function rowsOf(world: World): Promise<Rows> {
  const read = async (id: number): Promise<Effect[]> => {
    const prefix = groupPrefix(id)
    const gte = Buffer.concat([prefix, backupRange.gte])
    const lt = Buffer.concat([prefix, backupRange.lt])
    const rows = await world.node(1).store.range({ gte, lt })
    return rows.map(([key, value]) => ({ key: key.subarray(prefix.length), value }))
  }
  return Promise.all(idsOf(world).map(read))
}

/** Lets time pass until no outbox holds anything, for 20 s at most. */
export async function mailArrives(world: World): Promise<void> {
  for (let seconds = 0; seconds < 20; seconds++) {
    await pass(world, 1_000)
    if (new RestoredRows(await rowsOf(world)).underWay === 0) return
  }
}

function restorerOf(world: World, node: WorldNode, ids: readonly number[]): Restorer {
  const held = ids.map((id) => {
    const group = world.groups[id]!
    const propose = (data: Uint8Array, term: number) => group.propose(node.index, data, term)
    const led = {
      isLeader: true,
      lead: node.index,
      term: group.term,
      propose,
      status: () => ({ progress: {} }),
    }
    return { partition: node.partition(id), group: led }
  })
  return new Restorer({
    store: node.store,
    held: () => held,
    find: (id) => held[id - 1],
    full: () => null,
    marks: new RestoreMarks(silentLogger),
    timers: node.timers,
  })
}

/** Takes cuts of a world whose nodes answer when they like. */
export function cutter(world: World, dice: Dice): () => Promise<Rows> {
  const all: readonly Backups[] = perNode(world, (node) => {
    const { store, topics, timers, clock } = node
    const owned = () =>
      idsOf(world)
        .map(node.partition)
        .filter((it) => it.isOwner)
    return new Backups({
      partitions: world.partitions,
      cuts: new NodeCuts({
        store,
        space: unwatchedSpace,
        gate: topics.gate,
        owned,
        timers,
        logger: silentLogger,
      }),
      restorer: restorerOf(world, node, []),
      files: {} as StoredFiles,
      members: () => world.nodes.map(({ index }) => index),
      nameOf: String,
      ask: (to, request, timeoutMs) =>
        new Promise((resolve) => {
          const fail = (error: Error): void => resolve({ failed: error.message })
          const serve = (): void => void all[to - 1]!.serve(request).then(resolve, fail)
          world.time.after(dice.pick([0, 0, 30, 80]), serve)
          world.time.after(timeoutMs, () => resolve(undefined))
        }),
      clock,
      logger: silentLogger,
    })
  })
  return async () => {
    const backups = dice.pick(all)
    const { id } = await backups.cut()
    const pages = idsOf(world).map((partition) => allRows(backups, id, partition))
    await Promise.allSettled(pages)
    await backups.end(id)
    return Promise.all(pages)
  }
}

export async function allRows(backups: Backups, cut: string, partition: number): Promise<Effect[]> {
  const rows: Effect[] = []
  let after: Uint8Array | null = null
  do {
    const page: RowsPage = await backups.rows(cut, partition, after)
    rows.push(...rowsIn(page[0]))
    after = page[1]
  } while (after !== null)
  return rows
}

/** Each backup builds on the one before. */
export function placeInMemory(): Repository {
  const parts = new Map<string, Buffer>()
  const storage = {
    name: 'memory',
    read: async (path: string) => parts.get(path) ?? null,
    write: async (path: string, bytes: Uint8Array) => void parts.set(path, Buffer.from(bytes)),
    list: async (folder: string) => [...parts.keys()].filter((it) => it.startsWith(`${folder}/`)),
    remove: async (path: string) => void parts.delete(path),
  }
  return new Repository(storage, new Seal(null))
}

export interface Restoring {
  readonly place: Repository
  /** Wall time of the backup, ms. */
  readonly at: number
  readonly partitions: number
  readonly isRescued: boolean
  /** They are taken out of the backup before it is restored. */
  readonly erased: readonly UserId[]
}

/** Backs the rows up, and restores them into a new world. `faults`: what `backup verify` says. */
export async function restored(rows: Rows, restoring: Restoring) {
  const { place, at, partitions, isRescued, erased } = restoring
  const now = at + 1_000
  const world = await new World(1, undefined, partitions, now).start(1)
  const source: BackupSource = {
    at,
    heldMs: 0,
    isRescued,
    partitions: rows.length,
    async *rows(id) {
      yield rows[id - 1]!
    },
    async *file() {},
  }
  const made = await createBackup(source, place, { version: '', clock: world.time }, quiet)
  const manifest = await eraseFromBackup(made, place, new Set(erased))
  const places = new NewPlaces(rows.length, partitions, now, manifest.erased)
  const backup = await verifyBackup(manifest, place, quiet, places)
  const mends = await findMends(backup, place, places, now)
  const restorer = restorerOf(world, world.node(1), idsOf(world))
  const done = async (work: Promise<unknown>): Promise<void> => {
    let isDone = false
    const result = work.finally(() => (isDone = true))
    for (let turns = 0; turns < 1_000; turns++) if (!isDone) await world.settle(0)
    await result
  }
  const to: RestoreTarget = {
    prepare: async () => ({ partitions, isComplete: false }),
    put: (id, entry) => done(restorer.put(id, entry)),
    file: async () => undefined,
  }
  await restoreBackup(backup.usable, place, to, { places, mends, now }, quiet)
  await done(restorer.finish())
  await mailArrives(world)
  return { world, faults: backup.faults }
}
