import type { NodeConfig } from '../config/config.ts'
import { NewerFormat } from '../errors.ts'
import { checkFits, GroupDamaged } from '../group/opening.ts'
import { groupsWithRows } from '../group/removal.ts'
import { metaGroup } from '../ids/group-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { readSaved } from '../meta/saved.ts'
import { noMetrics } from '../ports.ts'
import type { Clock, Logger, Timers } from '../ports.ts'
import {
  asideFolder,
  damagedPart,
  forgetStart,
  noteStart,
  refuseDamaged,
  refuseMergedDamage,
  refuseNonsense,
  setAside,
  wasStartCutShort,
  StoreDamaged,
} from '../store/damage.ts'
import { logFolder, storeFolder } from '../store/folders.ts'
import { closeAll } from '../store/close-all.ts'
import { unwatchedSpace } from '../store/free-space.ts'
import type { FreeSpace } from '../store/free-space.ts'
import { trustedCopy } from '../store/high-water.ts'
import { keepTables } from '../store/kept-tables.ts'
import type { Log } from '../store/log.ts'
import { NodeDisk } from '../store/node-disk.ts'
import { PatientDisk } from '../store/patient-disk.ts'
import type { Store } from '../store/store.ts'
import { damagedTable } from '../store/table-file.ts'
import { appliedOf, isOnlyMember, prepareGroups } from './lost-tail.ts'
import { withoutRefill } from './stopped-node.ts'

export interface NodeDataDeps {
  readonly self: NodeIndex
  openLog(onFatal: (error: Error) => void): Promise<Log>
  openStore(onFatal: (error: Error) => void): Promise<Store>
  /** The disk has failed a node that runs. The process must end. */
  fatal(error: unknown): void
  /** Where writes wait while the disk is full. Missing: a full disk is an error like any other. */
  readonly space?: FreeSpace
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
}

export interface NodeData {
  readonly log: Log
  readonly store: Store
}

/** A node that has run for so long can read its store, ms. */
const settledMs = 10_000

/**
 * Opens log and store of a node. What is damaged is set aside, and made up for. If only the store is, the log may have
 * everything: then it is replayed. Otherwise the log is set aside as well, and the node is in the same place as one that has lost the
 * end of its log, which is all of it here: it neither votes nor leads until the others have refilled it (docs/internals/group.md).
 *
 * Sound rows that are ahead of the log show such a loss, too, if that log is known not to be an old copy. Whoever has put
 * one back may still have the right log, and a refill would set the rows back.
 *
 * A cluster of one node has nobody who could refill it: it gets the error.
 */
export async function openNodeData(config: NodeConfig, deps: NodeDataDeps): Promise<NodeData> {
  const { data } = config.self
  const copy = await trustedCopy(
    { log: logFolder(data), store: storeFolder(data), space: deps.space ?? unwatchedSpace },
    (error) =>
      deps.logger.warn(
        { error: String(error) },
        'a high-water mark cannot be read: check the disk',
      ),
  )
  try {
    return await openSound(config, deps)
  } catch (error) {
    if (!(error instanceof GroupDamaged) || copy === null) throw error
    deps.logger.error(
      { found: error.found, cure: 'check the disk' },
      'the log is older than the store: the disk has lost what it had synced',
    )
    const log = await deps.openLog((failure) => deps.fatal(failure))
    try {
      // Such a disk may have lost the last rise of the ceiling, too.
      await log.noteLoss(copy.ceiling + 1)
    } finally {
      await log.close()
    }
    await forgetStart(storeFolder(data)) // all tables were just verified
    return openSound(config, deps)
  }
}

/** Sets aside what is damaged. Throws GroupDamaged if sound rows are ahead of a log that knows of no loss. */
async function openSound(config: NodeConfig, deps: NodeDataDeps): Promise<NodeData> {
  const { data } = config.self
  const isAlone = isOnlyMember(config, deps.self, null)
  const store = storeFolder(data)
  const aside = asideFolder(data, deps.clock.now())
  for (let round = 0; ; round++) {
    try {
      // Also if it is alone now: nobody else would give the space of the kept tables back.
      await refuseMergedDamage(store, Infinity, (error) => {
        deps.logger.warn(
          { error: String(error) },
          'a merged table cannot be verified: check the disk',
        )
      })
      if (isAlone) return await openBoth(config, deps, isAlone)
      if (wasStartCutShort(store))
        deps.logger.info({}, 'the last start was cut short: all tables are verified first')
      await refuseDamaged(store)
      await keepTables(store).catch((error: unknown) => {
        deps.logger.warn(
          { error: String(error) },
          'damage in a table may be missed if it is merged: the data folder needs a file system with hard links, and free space',
        )
      })
      await noteStart(store)
      const opened = await openBoth(config, deps, isAlone)
      deps.timers.after(settledMs, () => {
        forgetStart(store).catch((error: unknown) => {
          deps.logger.warn({ error: String(error) }, 'the next start will read all tables')
        })
      })
      return opened
    } catch (error) {
      const found = damagedPart(error)
      if (found === null || round === 2) throw error
      if (isAlone) throw withoutRefill(error)
      const part = round === 0 ? found : 'log'
      await setAside(data, part, aside)
      const says =
        part === 'store'
          ? 'the store is damaged: it is set aside, and made anew from the log if that has everything'
          : 'the data of this node is damaged: it is set aside, and the other nodes refill this one'
      deps.logger.error({ aside, error: String((error as Error).cause ?? error) }, says)
    }
  }
}

/** The store is closed even if the log cannot be. */
export function closeNodeData({ log, store }: NodeData): Promise<void> {
  return closeAll([log, store])
}

async function openBoth(
  config: NodeConfig,
  deps: NodeDataDeps,
  isAlone: boolean,
): Promise<NodeData> {
  let isOpen = false
  let failure: Error | null = null
  // Until all is open the error is in the rejection, and may be healed.
  const onFatal = (error: Error): void => {
    if (isOpen) deps.fatal(error)
    else failure ??= error
  }
  const log = await deps.openLog(onFatal)
  try {
    const store = await deps.openStore(onFatal)
    try {
      // At once: kept tables hold their space until the scrub has seen them, and the steps below may need it.
      store.scrub?.(deps.timers, deps.logger, () => !isAlone || hasGrown(config, deps.self, log))
      const opened = { log, store, self: deps.self, logger: deps.logger }
      await refuseRowsWithoutLog(config, opened).catch(refuseNonsense)
      await prepareGroups(config, opened).catch(refuseNonsense)
      await refuseMisfits(log, store)
      const besideRows = new NodeDisk(storeFolder(config.self.data), noMetrics)
      await log.copyMark?.(new PatientDisk(besideRows, deps.space ?? unwatchedSpace))
      if (failure !== null) throw failure
      isOpen = true
      return { log, store }
    } catch (error) {
      await store.close()
      throw error
    }
  } catch (error) {
    try {
      const fault = isClaim(error) ? await damagedTable(storeFolder(config.self.data)) : null
      throw fault === null ? error : new StoreDamaged(fault, { cause: error })
    } finally {
      await log.close()
    }
  }
}

/** True if others could refill a node that has started alone. */
function hasGrown(config: NodeConfig, self: NodeIndex, log: Log): boolean {
  const hasCopies = (id: GroupId): boolean => (log.group(id).conf?.conf.voters.length ?? 0) > 1
  return log.groups().every(hasCopies) && !isOnlyMember(config, self, null)
}

/** Throws StoreDamaged if all of the log is lost. The rows of partitions would be removed then, and may be the last copy. */
async function refuseRowsWithoutLog(
  config: NodeConfig,
  { log, store, self }: NodeData & { self: NodeIndex },
): Promise<void> {
  if (!log.lostTail || log.groups().length > 0) return
  const { state } = await readSaved(store)
  if (isOnlyMember(config, self, null) || isOnlyMember(config, self, state)) return
  if ((await groupsWithRows(store)).some((id) => id !== metaGroup)) {
    throw new StoreDamaged('the log of its rows is gone')
  }
}

/** Rows say something that may be true: an old log was put back, or a newer version was here. Or their bits have changed. */
function isClaim(error: unknown): boolean {
  return error instanceof GroupDamaged || error instanceof NewerFormat
}

/**
 * Throws StoreDamaged if the rows of a group end before its log begins: what is in between is missing. Throws
 * GroupDamaged if they are ahead of the log.
 */
async function refuseMisfits(log: Log, store: Store): Promise<void> {
  // The entry with which a group begins is applied before it is on disk.
  const metaApplied = await appliedOf(metaGroup, store)
  if (log.group(metaGroup).isNew && metaApplied > 1) {
    throw new GroupDamaged(metaGroup, `the store is at ${metaApplied}, the log has nothing`)
  }
  for (const id of log.groups()) {
    const here = log.group(id)
    const { index } = here.marker
    const applied = await appliedOf(id, store)
    if (applied < index && !here.isFromStart) {
      throw new StoreDamaged(
        `group ${id}: the log starts behind ${index}, the store ends at ${applied}`,
      )
    }
    checkFits(log, id, { applied: () => applied })
  }
}
