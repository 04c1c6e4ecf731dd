import { asError } from '../errors.ts'
import type { Cancel, Clock, Counter, Gauge, Logger, Metrics, Timers } from '../ports.ts'
import { endingWith } from './ending-with.ts'
import { backupTime, futureText, isInFuture } from './manifest.ts'

/** Each node looks this often how old the newest backup is, ms. */
const lookEveryMs = 60_000

const ofAnother =
  'the newest backup is of another cluster. If this one was restored from it and has its cluster file and secret, take one now: flotilla backup create PLACE. Otherwise give each a place of its own'
const vanished =
  'the backups that were in the place are gone. Is it mounted? If they were removed on purpose, take the first new one by hand: flotilla backup create PLACE'
const silent =
  'the place with the backups does not answer, and until it does this node takes none. Look at the share and its server. If this stays when they work again, restart this node'
const rottenCure =
  'They were written again if the cluster still has their content. Check the disk or the bucket, and the backups that you keep: flotilla backup verify PLACE ID'

export interface BackupScheduleDeps {
  /** A new backup is due when the newest is this old, ms. */
  readonly everyMs: number
  /** The ids of all backups, the oldest first. */
  ids(): Promise<readonly string[]>
  /** True if another cluster has made the newest of them. */
  isOfAnother(): Promise<boolean>
  /** True at one node of the cluster at most: it takes the backups. */
  isInCharge(): boolean
  /** Takes one. Rejects with what an operator must know. `onRotten` gets the parts that it has found damaged in the place. */
  create(onRotten: (paths: readonly string[]) => void): Promise<void>
  readonly clock: Pick<Clock, 'now'>
  readonly timers: Timers
  readonly metrics: Metrics
  readonly logger: Logger
}

/** How the backups go that the cluster takes by itself, as one node sees it. */
export interface ScheduleFacts {
  readonly everyMs: number
  /** The moment that the newest backup shows, ms since 1970. Null: there is none of this cluster, or nobody has looked yet. */
  readonly newestAt: number | null
  /** Why the last look or the last backup of this node failed, or what is wrong in the place. Empty: nothing. */
  readonly failure: string
}

/** A try to take a backup. Times are ms since 1970. */
interface FailedBackup {
  /** Of the newest backup before it. 0: there was none. */
  readonly newestAt: number
  readonly beganAt: number
  readonly endedAt: number
  readonly why: string
}

/**
 * Takes a backup whenever the newest one is too old. What counts is the place with the backups: if the node that takes
 * them dies, the next one sees there what is due. Only one backup is written at a time, because each marks the place
 * (`Repository.alone`).
 */
export class BackupSchedule {
  readonly #deps: BackupScheduleDeps
  readonly #newest: Gauge
  readonly #failures: Counter
  readonly #rotten: Counter
  readonly #lookEveryMs: number
  readonly #stop: Cancel
  #newestAt: number | null = null
  /** The next backup is due an interval after this, ms since 1970. Null: at once. */
  #countedFrom: number | null = null
  #failure = ''
  /** A backup may be saved and fail all the same. That is told until there is another new one. */
  #failedBackup: FailedBackup | null = null
  /** What is wrong with the backups in the place. Empty: nothing. */
  #doubt = ''
  #hasSeenBackups = false
  #isBusy = false

  constructor(deps: BackupScheduleDeps) {
    const { metrics, timers, everyMs } = deps
    this.#deps = deps
    this.#newest = metrics.gauge(
      'backup_newest_timestamp_seconds',
      'The moment that the newest backup shows, since 1970; 0: there is none',
    )
    metrics
      .gauge('backup_interval_seconds', 'A backup is due when the newest one is this old')
      .set(everyMs / 1_000)
    this.#failures = metrics.counter(
      'backup_failures_total',
      'Backups that this node began by itself and could not finish, and looks at the place with the backups that failed',
    )
    this.#rotten = metrics.counter(
      'backup_damaged_parts_total',
      'Parts that the backups of this node have found damaged in their place',
    )
    this.#lookEveryMs = Math.min(lookEveryMs, everyMs / 10)
    this.#stop = timers.every(this.#lookEveryMs, () => void this.#look(true))
    void this.#look(false) // the node is still starting, and could not serve a backup
  }

  facts(): ScheduleFacts {
    return { everyMs: this.#deps.everyMs, newestAt: this.#newestAt, failure: this.#failure }
  }

  close(): void {
    this.#stop()
  }

  async #look(mayCreate: boolean): Promise<void> {
    if (this.#isBusy) return
    this.#isBusy = true
    const { everyMs, clock, logger } = this.#deps
    try {
      await this.#read()
      const isDue = (this.#countedFrom ?? -Infinity) + everyMs <= clock.now()
      if (mayCreate && isDue && this.#deps.isInCharge()) {
        // One that has failed may be saved. Behind the next one of another cluster it would be overlooked, and the two would take
        // turns until no old backup is left.
        await endingWith(
          () => this.#create(),
          () => this.#read(),
        )
        logger.info({ newestAt: this.#newestAt }, 'the cluster has backed itself up')
      }
      this.#failure = this.#failedBackup?.why ?? this.#doubt
    } catch (error) {
      this.#fail(asError(error).message)
    }
    this.#isBusy = false
  }

  #fail(why: string): void {
    this.#failure = why
    this.#failures.add()
    this.#deps.logger.warn(
      { error: why },
      'the cluster could not back itself up. It tries again when a backup is due',
    )
  }

  /** A read that hangs is only told of. Nothing can end it, and each further one would take another thread from log and store. */
  #read(): Promise<void> {
    const cancel = this.#deps.timers.after(this.#lookEveryMs, () => this.#fail(silent))
    return this.#findNewest().finally(cancel)
  }

  async #create(): Promise<void> {
    const { clock } = this.#deps
    const before = { newestAt: this.#newestAt ?? 0, beganAt: clock.now() }
    try {
      await this.#deps.create((paths) => this.#tellRotten(paths))
      this.#failedBackup = null
    } catch (error) {
      this.#failedBackup = { ...before, endedAt: clock.now(), why: asError(error).message }
      throw error
    }
  }

  #tellRotten(paths: readonly string[]): void {
    this.#rotten.add(paths.length)
    this.#deps.logger.warn(
      { parts: paths.length, first: paths[0], cure: rottenCure },
      'parts of backups were damaged in their place',
    )
  }

  /** Throws if the place has lost its backups. */
  async #findNewest(): Promise<void> {
    const [ids, now] = [await this.#deps.ids(), this.#deps.clock.now()]
    const newest = ids.findLast((id) => !isInFuture(backupTime(id), now))
    const at = newest === undefined ? null : backupTime(newest)
    const isOfAnother = at !== null && (await this.#deps.isOfAnother())
    this.#doubt = isOfAnother ? ofAnother : futureText(ids, now)
    this.#newestAt = isOfAnother ? null : at
    // Another cluster delays only the first backup, which leaves time for a restore. Or it could be ahead of this one for ever.
    this.#countedFrom = isOfAnother ? Math.min(at, this.#countedFrom ?? at) : at
    this.#newest.set((this.#newestAt ?? 0) / 1_000)
    // Whoever has taken another one tells how that went.
    const failed = this.#failedBackup
    if (failed !== null && isMadeUpFor(failed, this.#newestAt ?? 0)) this.#failedBackup = null
    // A share that is not mounted looks like a new place, on the disk of this node.
    if (ids.length === 0 && this.#hasSeenBackups) throw new Error(vanished)
    this.#hasSeenBackups = ids.length > 0
  }
}

/** True if the backup of this moment is new, and not the failed one itself: it is later, or was under way and kept that one out. */
function isMadeUpFor({ newestAt, beganAt, endedAt }: FailedBackup, at: number): boolean {
  return at > endedAt || (at > newestAt && at < beganAt)
}
