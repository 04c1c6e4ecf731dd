import { finishInstalls, unfinishedGroups } from '../group/staging.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { MetaState } from '../meta/meta-state.ts'
import { readSaved } from '../meta/saved.ts'
import { closeAll } from '../store/close-all.ts'
import { hasStore, refuseDamaged } from '../store/damage.ts'
import { storeFolder } from '../store/folders.ts'
import type { Log } from '../store/log.ts'
import type { Store } from '../store/store.ts'
import {
  damageText,
  isDamage,
  notedPartitions,
  openStoppedLog,
  openStoppedStore,
} from './stopped-node.ts'

/** What is sound in the data folder of a stopped node, or in a folder that a node has set aside. */
export interface SoundParts {
  readonly data: string
  /** Null: it is missing or damaged. */
  readonly log: Log | null
  /** Null: the same. */
  readonly store: Store | null
  /** Why they are null. */
  readonly faults: readonly string[]
  /** Groups of which the store may have only a part. */
  readonly unfinished: readonly GroupId[]
  /** Null: the store does not know the cluster. */
  readonly state: MetaState | null
  /** How many the cluster has. Null: the store does not know. */
  readonly partitions: number | null
  readonly close: () => Promise<void>
}

const allRows = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff, 0xff) }
/** Rows that are read at once to see whether they can be, bytes. */
const chunkBytes = 1024 * 1024

/**
 * Reads all of log and store, and keeps those that are sound. `hasLog`: false for a folder that was set aside, whose
 * segments have no mark. Rejects if a process uses the folder, or if the machine refuses something.
 */
export async function openSoundParts(data: string, hasLog: boolean): Promise<SoundParts> {
  const faults: string[] = []
  const passOver = (part: string) => (error: unknown) => {
    if (!isDamage(error)) throw error
    faults.push(`its ${part} is passed over: ${damageText(error)}`)
    return null
  }
  const log = hasLog ? await openStoppedLog(data).catch(passOver('log')) : null
  let store: Store | null = null
  const close = (): Promise<void> => closeAll([store, log].filter((it) => it !== null))
  try {
    store = await openVerified(data).catch(passOver('store'))
    const found = { data, log, store, faults, close }
    if (store === null) return { ...found, unfinished: [], state: null, partitions: null }
    if (log !== null) await finishInstalls(log, store)
    const { state } = await readSaved(store)
    const partitions = state?.partitions ?? (await notedPartitions(store))
    return { ...found, unfinished: await unfinishedGroups(store), state, partitions }
  } catch (error) {
    await close()
    throw error
  }
}

/**
 * The checksums come before the opening: LevelDB may merge tables then, and would give wrong bytes a new checksum. A table
 * that was cut has none, and shows when it is read.
 */
async function openVerified(data: string): Promise<Store> {
  if (await hasStore(storeFolder(data))) await refuseDamaged(storeFolder(data), true)
  const store = await openStoppedStore(data)
  const view = store.snapshot()
  try {
    await view.iterate(allRows, chunkBytes, async () => true)
    await view.close()
    return store
  } catch (error) {
    await closeAll([view, store])
    throw error
  }
}
