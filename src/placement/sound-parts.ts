import { NewerFormat } from '../errors.ts'
import { finishInstalls, unfinishedGroups } from '../group/staging.ts'
import type { GroupId } from '../ids/group-id.ts'
import { metaGroup } from '../ids/group-id.ts'
import type { MetaState } from '../meta/meta-state.ts'
import { readSaved } from '../meta/saved.ts'
import { PartitionRows } from '../partition/partition-rows.ts'
import { closeAll } from '../store/close-all.ts'
import { hasStore, refuseDamaged, refuseNonsense } from '../store/damage.ts'
import { storeFolder } from '../store/folders.ts'
import type { Log } from '../store/log.ts'
import { soundCopyOf } from '../store/sound-copy.ts'
import type { SoundCopy } from '../store/sound-copy.ts'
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
  /** Why they are null, or why a part of the store does not count. */
  readonly faults: readonly string[]
  /** Groups of which the store may have only a part. */
  readonly unfinished: readonly GroupId[]
  /** Null: the store does not know the cluster. */
  readonly state: MetaState | null
  /** How many the cluster has. Null: the store does not know. */
  readonly partitions: number | null
  readonly close: () => Promise<void>
}

type Stored = Pick<SoundParts, 'store' | 'unfinished' | 'state' | 'partitions'>

/** `copy`: what was opened in place of a store with damaged tables. */
type Verified = Stored & { readonly copy: SoundCopy | null }

const noStore: Verified = { store: null, copy: null, unfinished: [], state: null, partitions: null }
const allRows = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff, 0xff) }
/** Rows that are read at once to see whether they can be, bytes. */
const chunkBytes = 1024 * 1024

/**
 * Reads all of log and store, and keeps those that are sound. `hasLog`: false for a folder that was set aside, whose
 * segments have no mark. Rejects if a process uses the folder, if the machine refuses something, or if a newer version has run there.
 */
export async function openSoundParts(data: string, hasLog: boolean): Promise<SoundParts> {
  const faults: string[] = []
  const passOver = (part: string) => (error: unknown) => {
    // In a store that was set aside, the number of a format may be what is damaged.
    if (!isDamage(error) && (hasLog || !(error instanceof NewerFormat))) throw error
    faults.push(`its ${part} is passed over: ${damageText(error)}`)
    return null
  }
  const log = hasLog ? await openStoppedLog(data).catch(passOver('log')) : null
  try {
    const { copy, ...stored } = (await openVerified(data, log).catch(passOver('store'))) ?? noStore
    if (copy !== null) faults.push(partlyPassedOver(copy, stored.partitions))
    const parts = [stored.store, copy, log].filter((it) => it !== null)
    return { data, log, faults, close: () => closeAll(parts), ...stored }
  } catch (error) {
    await log?.close()
    throw error
  }
}

/** A wrong checksum explains a note of damage, and says where that is. Without one the note may mean any row. */
async function openVerified(data: string, log: Log | null): Promise<Verified> {
  const copy = (await hasStore(storeFolder(data))) ? await soundCopyOf(data) : null
  if (copy === null) {
    await refuseDamaged(storeFolder(data), false)
    return { ...(await openAndRead(data, log)), copy }
  }
  try {
    // Without the log, which must not hear of exchanges that only the copy has completed.
    const stored = await openAndRead(copy.data, null)
    return { ...stored, unfinished: [...stored.unfinished, ...copy.damaged], copy }
  } catch (error) {
    await copy.close()
    throw error
  }
}

function partlyPassedOver({ damaged, fault }: SoundCopy, partitions: number | null): string {
  const lost = damaged.filter((id) => id !== metaGroup && id <= (partitions ?? 0))
  const share = partitions === null ? 'some' : `${lost.length} of ${partitions}`
  return `its store is passed over in ${share} partitions: ${fault}`
}

/** A table that was cut has no checksums, and shows when it is read. */
async function openAndRead(data: string, log: Log | null): Promise<Stored> {
  const store = await openStoppedStore(data)
  const view = store.snapshot()
  try {
    try {
      await view.iterate(allRows, chunkBytes, async () => true)
    } finally {
      await view.close()
    }
    return await readStored(store, log).catch(refuseNonsense)
  } catch (error) {
    await store.close()
    throw error
  }
}

/** Decodes every row that a choice among folders goes by. */
async function readStored(store: Store, log: Log | null): Promise<Stored> {
  if (log !== null) await finishInstalls(log, store)
  const { state } = await readSaved(store)
  const partitions = state?.partitions ?? (await notedPartitions(store))
  for (let id = 1; id <= (partitions ?? 0); id++) await PartitionRows.readApplied(id, store)
  return { store, unfinished: await unfinishedGroups(store), state, partitions }
}
