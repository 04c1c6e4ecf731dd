import { finishInstalls } from '../group/staging.ts'
import type { MetaState } from '../meta/meta-state.ts'
import { readSaved } from '../meta/saved.ts'
import { noMetrics } from '../ports.ts'
import { logFolder, storeFolder } from '../store/folders.ts'
import { KeyWriter } from '../store/keys.ts'
import { LevelStore } from '../store/level-store.ts'
import type { Log } from '../store/log.ts'
import { SegmentedLog } from '../store/segmented-log.ts'
import type { Store } from '../store/store.ts'

/** Log and store of a node that does not run. Its next start finds what this one would have found. */
export interface StoppedNode {
  /** Its data folder. */
  readonly data: string
  readonly log: Log
  readonly store: Store
  /** Null: the store does not know the cluster. */
  readonly state: MetaState | null
  /** How many the cluster has. Null: the store does not know. */
  readonly partitions: number | null
  readonly close: () => Promise<void>
}

/** A key that no group has. It is on disk: never change it. */
const partitionsKey = new KeyWriter(2).u16(0xfffb).key()

/** For a rescue, which cannot do without the number: after a lost tail every node may have to forget the state of meta. */
export function notePartitions(store: Store, partitions: number): Promise<void> {
  return store.write([{ key: partitionsKey, value: Buffer.from(String(partitions)) }])
}

async function notedPartitions(store: Store): Promise<number | null> {
  const value = await store.get(partitionsKey)
  return value === undefined ? null : Number(Buffer.from(value).toString())
}

/** Rejects if a process uses the folder, or if log or store are damaged. */
export async function openStoppedNode(data: string): Promise<StoppedNode> {
  // An error rejects; nobody else needs to know.
  const options = { onFatal: () => {}, metrics: noMetrics, hasBegun: true }
  const log = await SegmentedLog.open(logFolder(data), options)
  try {
    const store = await LevelStore.open(storeFolder(data), options)
    const close = async (): Promise<void> => {
      await store.close()
      await log.close()
    }
    try {
      await finishInstalls(log, store)
      const { state } = await readSaved(store)
      const partitions = state?.partitions ?? (await notedPartitions(store))
      return { data, log, store, state, partitions, close }
    } catch (error) {
      await store.close()
      throw error
    }
  } catch (error) {
    await log.close()
    throw error
  }
}
