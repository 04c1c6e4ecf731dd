import type { BenchUsers } from './bench-users.ts'
import { Latencies } from './latencies.ts'

/** Somebody who writes all the time, and how long each message takes to be acknowledged. */
export class SteadyPublisher {
  readonly #publish: () => Promise<unknown>
  readonly #open = new Set<Promise<unknown>>()
  readonly #everyMs: number
  #latencies = new Latencies()
  #timer: NodeJS.Timeout | undefined
  /** Publishes that failed. */
  failed = 0

  /** Begins at once, unless `perSecond` is 0. */
  constructor(publish: () => Promise<unknown>, perSecond: number) {
    this.#publish = publish
    this.#everyMs = 1_000 / perSecond
    if (perSecond > 0) this.#run(performance.now())
  }

  /** Connects to the node with that index. */
  static async start(users: BenchUsers, perSecond: number, node: number): Promise<SteadyPublisher> {
    const topic = await users.newTopic(node + 2)
    const session = await users.connect(node)
    return new SteadyPublisher(() => session.publish(topic, 'hello'), perSecond)
  }

  /** Of the messages that were acknowledged since the last call. */
  take(): Latencies {
    const taken = this.#latencies
    this.#latencies = new Latencies()
    return taken
  }

  /** Resolves when each publish has its answer, or has failed. */
  async stop(): Promise<void> {
    clearTimeout(this.#timer)
    await Promise.all(this.#open)
  }

  /** Counts from when a message was due, so that a wait of this process counts as well. */
  #run(first: number): void {
    const publishDue = (): void => {
      let due = first
      // Timers fire once in a millisecond at most.
      do this.#publishOne(due)
      while ((due += this.#everyMs) <= performance.now())
      this.#run(due)
    }
    this.#timer = setTimeout(publishDue, Math.max(0, first - performance.now()))
  }

  #publishOne(due: number): void {
    const open: Promise<unknown> = this.#publish()
      .then(
        () => this.#latencies.add(performance.now() - due),
        () => this.failed++,
      )
      .finally(() => this.#open.delete(open))
    this.#open.add(open)
  }
}
