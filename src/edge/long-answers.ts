import { sometimes } from '../assert.ts'
import type { SessionId } from '../chat/command.ts'
import type { Gauge, Metrics } from '../ports.ts'
import { payerOf } from './addressee.ts'
import type { ServerMessage } from './server-message.ts'
import type { Subscriber } from './topics.ts'
import { work } from './work-debts.ts'
import type { WorkDebts } from './work-debts.ts'

/**
 * The messages of a long answer, made when the client can take them. Each step makes a few, about a
 * page of history. It waits for other nodes or partitions, so other work runs between the steps.
 */
export type Steps = AsyncGenerator<readonly ServerMessage[], void>

/** True for a message that must not be sent any more. Asked at the last moment: it may have waited for a slow client. */
type IsStale = (frame: ServerMessage) => boolean

/** Steps of one session that run at the same time. With one, an answer that waits for a lost owner would stop all others. */
const maxSteps = 8

/** The long answers of one session. */
interface Line {
  readonly to: Subscriber
  /** Answers that are not complete. */
  count: number
  steps: number
  /** Answers that wait until fewer steps run, in order. */
  readonly waiting: (() => void)[]
  /** Steps that wait until the client takes more. */
  readonly slow: (() => void)[]
  /** What the latest step cost, ms of work. The next one costs as much until it is known better. */
  stepMs: number
  isGone: boolean
}

/**
 * Sends long answers (lists, and pages of history) at the pace of the client. While a client is slow no
 * further step begins. So a client costs the memory of a few steps, however much it has asked for
 * (P10).
 */
export class LongAnswers {
  readonly #lines = new Map<SessionId, Line>()
  readonly #sessions: Gauge
  readonly #debts: WorkDebts

  constructor(metrics: Metrics, debts: WorkDebts) {
    this.#debts = debts
    this.#sessions = metrics.gauge(
      'long_answers',
      'Sessions with a long answer that is not complete',
    )
  }

  /** Answers to the session that are not complete. */
  waiting(sid: SessionId): number {
    return this.#lines.get(sid)?.count ?? 0
  }

  /** Resolves when everything is sent, or the session is gone. Rejects if a step throws. */
  async write(to: Subscriber, steps: Steps, isStale?: IsStale): Promise<void> {
    if (to.hasEnded) return
    const line = this.#lineOf(to)
    line.count++
    try {
      while (!line.isGone && (await this.#step(line, steps, isStale)));
    } finally {
      line.count--
      if (line.count === 0 && !line.isGone) this.#remove(line)
    }
  }

  /** The session can take more. */
  eased(sid: SessionId): void {
    for (const wake of this.#lines.get(sid)?.slow.splice(0) ?? []) wake()
  }

  /** The session is gone. */
  forget(sid: SessionId): void {
    const line = this.#lines.get(sid)
    if (line === undefined) return
    line.isGone = true
    this.#remove(line)
    for (const wake of [...line.slow.splice(0), ...line.waiting.splice(0)]) wake()
  }

  /** Returns false after the last step. */
  async #step(line: Line, steps: Steps, isStale?: IsStale): Promise<boolean> {
    if (line.steps >= maxSteps) await new Promise<void>((resolve) => line.waiting.push(resolve))
    line.steps++
    try {
      await this.#debts.paid(payerOf(line.to))
      await this.#eased(line)
      if (line.isGone) return false
      const expectedMs = line.stepMs
      this.#debts.charge(payerOf(line.to), expectedMs) // now, so that the user's other steps wait for it
      const { value, done } = await steps.next()
      line.stepMs = costOf(value ?? [])
      this.#debts.charge(payerOf(line.to), line.stepMs - expectedMs)
      for (const frame of value ?? []) {
        if (line.to.isSlow) await this.#eased(line)
        if (line.isGone) return false
        if (isStale?.(frame) !== true) line.to.deliver(frame)
      }
      return done !== true
    } finally {
      line.steps--
      line.waiting.shift()?.()
    }
  }

  /** Resolves when the session can take more, or is gone. */
  async #eased(line: Line): Promise<void> {
    while (line.to.isSlow && !line.isGone) {
      sometimes(true, 'edge: a long answer waited for its reader')
      await new Promise<void>((resolve) => line.slow.push(resolve))
    }
  }

  #lineOf(to: Subscriber): Line {
    let line = this.#lines.get(to.sid)
    if (line === undefined) {
      line = { to, count: 0, steps: 0, waiting: [], slow: [], stepMs: 0, isGone: false }
      this.#lines.set(to.sid, line)
      this.#sessions.set(this.#lines.size)
    }
    return line
  }

  #remove({ to }: Line): void {
    this.#lines.delete(to.sid)
    this.#sessions.set(this.#lines.size)
  }
}

function costOf(frames: readonly ServerMessage[]): number {
  let chars = 0
  for (const { json } of frames) chars += json.length
  return chars * work.byteOut
}
