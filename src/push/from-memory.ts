import type { Device } from '../chat/devices.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Errand } from '../partition/receiver.ts'
import type { Clock, Counter, Logger, Metrics } from '../ports.ts'
import type { DeviceSender } from './device-sender.ts'
import type { Notice } from './notice.ts'
import type { Ask } from './questions.ts'

/** Events of one kind whose notices are being made or sent. Above: a further one has none. */
const maxUnderWay = 4_096

export interface FromMemoryDeps {
  readonly clock: Clock
  readonly logger: Logger
  readonly metrics: Metrics
  readonly sender: Pick<DeviceSender, 'send'>
  readonly ask: Ask
}

/** Of a notice that has no delivery. Its `Update` says when it ends; the sender counts and logs its failures. */
export const noDelivery: Errand = { isWanted: true, failed: () => {} }

/** Work for notices that have no delivery. Nothing of them is stored, so they end with this node, and no other repeats them. */
export class FromMemory {
  readonly #deps: FromMemoryDeps
  readonly #dropped: Counter
  #underWay = 0

  constructor(deps: FromMemoryDeps) {
    this.#deps = deps
    this.#dropped = deps.metrics.counter(
      'push_dropped_total',
      'Notices about other things than messages that were left out, because there were too many',
    )
  }

  get isBusy(): boolean {
    return this.#underWay > 0
  }

  run(work: () => Promise<unknown>): void {
    if (this.#underWay >= maxUnderWay) return this.drop()
    this.#underWay++
    void work()
      .catch((error: unknown) =>
        this.#deps.logger.error({ error: String(error) }, 'a notice failed'),
      )
      .finally(() => this.#underWay--)
  }

  /** Only for Firebase: the other ways would show it. One that fails or has to wait is given up, for it may be wrong by then. */
  async sendSilent(
    uid: UserId,
    devices: readonly Device[],
    facts: Pick<Notice, 'topic' | 'seq'> & Partial<Notice>,
  ): Promise<void> {
    const { clock, sender } = this.#deps
    const empty = { id: '', from: '', title: '', text: '', unread: 0, badge: 0 }
    const notice = { ...empty, at: clock.now(), ...facts }
    await Promise.all(
      devices.map((it) => sender.send(uid, it, notice, noDelivery, async () => null)),
    )
  }

  drop(): void {
    this.#dropped.add()
  }
}
