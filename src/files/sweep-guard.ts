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
 * cut off, the file looks unused. So no file is removed unless all partitions answer.
 */
export class SweepGuard {
  readonly #deps: SweepGuardDeps
  readonly #postponed: Counter
  /** Since when they answer again, monotonic ms. Infinity: one did not, when they were last asked. */
  #since = -Infinity
  /** The last answers count until then, monotonic ms. */
  #knownUntil = -Infinity

  constructor(deps: SweepGuardDeps) {
    this.#deps = deps
    this.#postponed = deps.metrics.counter(
      'files_sweeps_postponed_total',
      'Times that unused files had to stay because a partition did not answer',
    )
  }

  /** `newsMs`: how long outboxes get to deliver after an outage. Answers count for a tenth of that, so a round seldom asks twice. */
  async allows(newsMs: number): Promise<boolean> {
    const { clock } = this.#deps
    if (clock.monotonic() >= this.#knownUntil) {
      await this.#askAll()
      this.#knownUntil = clock.monotonic() + newsMs / 10
    }
    return clock.monotonic() - this.#since >= newsMs
  }

  async #askAll(): Promise<void> {
    const { clock, logger, partitions } = this.#deps
    const left = Array.from({ length: partitions }, (_, at) => at + 1)
    while (left.length > 0) {
      const asked = left.splice(0, askedAtOnce)
      const answers = await Promise.all(asked.map((it) => this.#deps.isAnswering(it)))
      const partition = asked[answers.indexOf(false)]
      if (partition === undefined) continue
      this.#postponed.add()
      if (this.#since !== Infinity)
        logger.warn({ partition }, 'unused files stay until this partition answers')
      this.#since = Infinity
      return
    }
    this.#since = Math.min(this.#since, clock.monotonic())
  }
}
