import { finishInstalls } from '../group/staging.ts'
import { noMetrics } from '../ports.ts'
import { closeAll } from '../store/close-all.ts'
import type { Closable } from '../store/close-all.ts'
import { damagedPart, hasStore, StoreDamaged } from '../store/damage.ts'
import { logFolder, storeFolder } from '../store/folders.ts'
import { markIn } from '../store/high-water.ts'
import { KeyWriter } from '../store/keys.ts'
import { LevelStore } from '../store/level-store.ts'
import { LogDamaged } from '../store/log.ts'
import type { Log } from '../store/log.ts'
import { SegmentedLog } from '../store/segmented-log.ts'
import type { Store } from '../store/store.ts'

/** Log and store of a node that does not run. Its next start finds what this one would have found. */
export interface StoppedNode {
  readonly log: Log
  readonly store: Store
  readonly close: () => Promise<void>
}

/** A key that no group has. It is on disk: never change it. */
const partitionsKey = new KeyWriter(2).u16(0xfffb).key()

/**
 * For a rescue, which cannot do without the number: after a lost tail every node may have to forget the state of meta.
 * On disk when it resolves, or a loss of power could take it and keep the later mark that removes that state.
 */
export async function notePartitions(store: Store, partitions: number): Promise<void> {
  await store.write([{ key: partitionsKey, value: Buffer.from(String(partitions)) }])
  await store.sync()
}

export async function notedPartitions(store: Store): Promise<number | null> {
  const value = await store.get(partitionsKey)
  return value === undefined ? null : Number(Buffer.from(value).toString())
}

/** An error rejects; nobody else needs to know. */
const options = { onFatal: () => {}, metrics: noMetrics, hasBegun: true }

/** Never makes one. Rejects with LogDamaged, also if a process uses the folder. */
export async function openStoppedLog(data: string): Promise<Log> {
  if (markIn(logFolder(data)) === null) {
    throw new LogDamaged('bad-high-water', 'it has no whole file "high-water"')
  }
  return SegmentedLog.open(logFolder(data), options)
}

/** Never makes one. */
export async function openStoppedStore(data: string): Promise<Store> {
  if (!(await hasStore(storeFolder(data)))) throw new StoreDamaged('the store is missing')
  return LevelStore.open(storeFolder(data), options)
}

/** Rejects if a process uses the folder, or if log or store are missing or damaged. */
export async function openStoppedNode(data: string): Promise<StoppedNode> {
  const opened: Closable[] = []
  const close = (): Promise<void> => closeAll(opened)
  try {
    const log = await openStoppedLog(data)
    opened.unshift(log)
    const store = await openStoppedStore(data)
    opened.unshift(store)
    await finishInstalls(log, store)
    return { log, store, close }
  } catch (error) {
    await close()
    throw isDamage(error) ? withoutRefill(error) : error
  }
}

/** False: the folder is in use, the machine refuses something, or there is a bug. */
export function isDamage(error: unknown): boolean {
  return error instanceof LogDamaged ? error.damage !== 'locked' : damagedPart(error) !== null
}

/** Adds to an error about damage what helps if no other node can refill this one. */
export function withoutRefill(error: unknown): Error {
  const cure =
    'If that cannot be mended, put back a complete copy of the data folder, restore a backup, or rescue what is sound: docs/operating/lost-majority.md'
  return new Error(`${damageText(error)}. ${cure}`, { cause: error })
}

/** LevelDB tells what it has found only in the cause of its error. */
export function damageText(error: unknown): string {
  const { message, cause } = error as Error
  return cause instanceof Error ? `${message} (${cause.message})` : message
}
