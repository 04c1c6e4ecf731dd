import type { GroupId } from '../ids/group-id.ts'
import type { Clock, Counter, Logger, Metrics } from '../ports.ts'

export interface SweepGuardDeps {
  /** How many there are in the cluster. */
  readonly partitions: number
  /** True if the partition has an owner whose answers reach this node. */
  isAnswering(partition: GroupId): Promise<boolean>
  readonly clock: Clock
  readonly logger: Logger
  readonly metrics: Metrics
}

/** Partitions that are asked at the same time. The others follow. */
const askedAtOnce = 16

/**
 * A file hears from the outbox of another partition that a message names it. While that partition has no owner, or one that is
 * cut off, the file looks unused. And one that answers may only just be back. So a file is removed only if all partitions have
 * answered when it was due, and again after their outboxes have had time to deliver.
 */
export class SweepGuard {
  readonly #deps: SweepGuardDeps
  readonly #postponed: Counter
  /** Answers of all, after which outboxes get their time. `at`: monotonic ms. Null: none yet, or one was silent since. */
  #answers: { readonly now: number; readonly at: number } | null = null
  #heardUntil = -Infinity
  #silent: GroupId | undefined
  /** The last answers count until then, monotonic ms. */
  #knownUntil = -Infinity

  constructor(deps: SweepGuardDeps) {
    this.#deps = deps
    this.#postponed = deps.metrics.counter(
      'files_sweeps_postponed_total',
      'Times that unused files had to stay because a partition did not answer',
    )
  }

  /** The first partition that did not answer when they were last asked. Undefined: all did. */
  get silent(): GroupId | undefined {
    return this.#silent
  }

  /**
   * What was named before this time has been told to its files, ms. `newsMs`: how long outboxes get to deliver. Answers count for
   * a tenth of that, so a round seldom asks twice.
   */
  async heardUntil(newsMs: number): Promise<number> {
    const { clock } = this.#deps
    if (clock.monotonic() < this.#knownUntil) return this.#heardUntil
    const silent = await this.#firstSilent()
    const at = clock.monotonic()
    this.#knownUntil = at + newsMs / 10
    if (silent !== undefined) this.#postpone(silent)
    else if (this.#answers === null || at - this.#answers.at >= newsMs) {
      this.#heardUntil = this.#answers?.now ?? -Infinity
      this.#answers = { now: clock.now(), at }
    }
    this.#silent = silent
    return this.#heardUntil
  }

  async #firstSilent(): Promise<GroupId | undefined> {
    const left = Array.from({ length: this.#deps.partitions }, (_, at) => at + 1)
    while (left.length > 0) {
      const asked = left.splice(0, askedAtOnce)
      const answers = await Promise.all(asked.map((it) => this.#deps.isAnswering(it)))
      if (answers.includes(false)) return asked[answers.indexOf(false)]
    }
    return undefined
  }

  #postpone(partition: GroupId): void {
    this.#postponed.add()
    if (this.#silent === undefined)
      this.#deps.logger.warn({ partition }, 'unused files stay until this partition answers')
    this.#answers = null
    this.#heardUntil = -Infinity
  }
}
