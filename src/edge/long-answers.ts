import { sometimes } from '../assert.ts'
import type { SessionId } from '../chat/command.ts'
import { valueBytes } from '../chat/json-memory.ts'
import { valuesIn } from '../wire/json-text.ts'
import { limits, MemoryShare } from '../limits.ts'
import type { Gauge, Metrics } from '../ports.ts'
import { payerOf } from './addressee.ts'
import type { ServerMessage } from './server-message.ts'
import type { Subscriber } from './topics.ts'
import { work } from './work-debts.ts'
import type { WorkDebts } from './work-debts.ts'

/**
 * The messages of a long answer, made when the client can take them. Each step makes a few, about a
 * page of history. It waits for other nodes or partitions, so other work runs between the steps.
 * A step whose messages may be large gives a function that makes them. Otherwise all steps that get their rows at the
 * same moment would have made them before the first is counted.
 */
export type Steps<Result = void> = AsyncGenerator<
  readonly ServerMessage[] | (() => readonly ServerMessage[]),
  Result
>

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
  /** The memory that its answers hold, bytes. */
  bytes: number
  isGone: boolean
}

/** An answer holds its latest step, and before that the page with which it began. */
interface Held {
  bytes: number
}

/**
 * Sends long answers (lists, and pages of history) at the pace of the client. While a client is slow no
 * further step begins. So a client costs the memory of a few steps, however much it has asked for
 * (P10). When those of all slow clients take too much, the client that holds most is closed.
 */
export class LongAnswers {
  readonly #lines = new Map<SessionId, Line>()
  readonly #sessions: Gauge
  readonly #debts: WorkDebts
  /** The lines that wait for their clients, each with the bytes that it has of `#memory`. */
  readonly #slow = new Map<Line, number>()
  readonly #memory: MemoryShare
  /** Large steps wait for this one after the other. In between, those of a client that was closed end, and let go of their messages. */
  #turn: Promise<void> = Promise.resolve()

  /** `maxBytes`: for the answers of all slow clients. */
  constructor(metrics: Metrics, debts: WorkDebts, maxBytes = Infinity) {
    this.#debts = debts
    const held = metrics.gauge(
      'long_answer_bytes',
      'Memory of long answers that wait for slow clients',
    )
    this.#memory = new MemoryShare(maxBytes, held)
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
  write(to: Subscriber, steps: Steps, isStale?: IsStale): Promise<void> {
    return this.#counted(to, async (line, held) => {
      while (!line.isGone && !to.hasEnded && (await this.#step(line, held, steps, isStale)));
    })
  }

  /** An answer waits for `earlier` ones. It counts as open, but takes no step from them. */
  wait(to: Subscriber, earlier: Promise<unknown>): Promise<void> {
    return this.#counted(to, () => earlier)
  }

  async #counted(
    to: Subscriber,
    task: (line: Line, held: Held) => Promise<unknown>,
  ): Promise<void> {
    if (to.hasEnded) return
    const line = this.#lineOf(to)
    line.count++
    const held = { bytes: 0 }
    try {
      this.#holds(line, held, limits.historyPageBytes)
      await task(line, held)
    } finally {
      this.#holds(line, held, 0)
      line.count--
      if (line.count === 0 && !line.isGone) this.#remove(line)
    }
  }

  /** The session can take more. */
  eased(sid: SessionId): void {
    const line = this.#lines.get(sid)
    if (line !== undefined) this.#wake(line)
  }

  /** The session is gone. */
  forget(sid: SessionId): void {
    const line = this.#lines.get(sid)
    if (line === undefined) return
    line.isGone = true
    this.#remove(line)
    this.#wake(line)
    for (const wake of line.waiting.splice(0)) wake()
  }

  #wake(line: Line): void {
    for (const wake of line.slow.splice(0)) wake()
    this.#count(line)
  }

  #holds(line: Line, held: Held, bytes: number): void {
    line.bytes += bytes - held.bytes
    held.bytes = bytes
    this.#count(line)
  }

  /** Call it when a line has begun or ceased to wait for its client, or holds more or less. */
  #count(line: Line): void {
    const [before, isSlow] = [this.#slow.get(line), line.slow.length > 0]
    if (before === undefined && !isSlow) return
    if (isSlow) this.#slow.set(line, line.bytes)
    else this.#slow.delete(line)
    this.#memory.add((isSlow ? line.bytes : 0) - (before ?? 0))
    if (!this.#memory.isFull) return
    sometimes(true, 'edge: the long answers of slow clients took too much memory')
    const [{ to }] = [...this.#slow].reduce((a, b) => (b[1] > a[1] ? b : a))
    to.tooSlow?.()
    this.forget(to.sid)
  }

  /** Returns false after the last step. */
  async #step(line: Line, held: Held, steps: Steps, isStale?: IsStale): Promise<boolean> {
    if (line.steps >= maxSteps) await new Promise<void>((resolve) => line.waiting.push(resolve))
    line.steps++
    try {
      await this.#debts.paid(payerOf(line.to))
      await this.#eased(line)
      if (line.isGone) return false
      const expectedMs = line.stepMs
      this.#debts.charge(payerOf(line.to), expectedMs) // now, so that the user's other steps wait for it
      const { value, done } = await steps.next()
      if (typeof value === 'function') await (this.#turn = this.#turn.then())
      if (line.isGone) return false
      const frames = typeof value === 'function' ? value() : (value ?? [])
      line.stepMs = costOf(frames)
      this.#debts.charge(payerOf(line.to), line.stepMs - expectedMs)
      this.#holds(line, held, memoryOf(frames, typeof value === 'function' || line.to.isTranslated))
      for (const frame of frames) {
        if (line.to.isSlow) await this.#eased(line)
        if (line.isGone) return false
        if (isStale?.(frame) !== true) this.#deliver(line.to, frame)
      }
      return done !== true
    } finally {
      line.steps--
      line.waiting.shift()?.()
    }
  }

  /** For clients that do not read JSON the message is taken apart here, which may cost far more than its bytes. */
  #deliver(to: Subscriber, frame: ServerMessage): void {
    const { length } = frame.json
    const began = this.#debts.stopwatch()
    to.deliver(frame)
    this.#debts.chargeTime(payerOf(to), began, length, length * work.byteOut)
  }

  /** Resolves when the session can take more, or is gone. */
  async #eased(line: Line): Promise<void> {
    while (line.to.isSlow && !line.isGone) {
      sometimes(true, 'edge: a long answer waited for its reader')
      const eased = new Promise<void>((resolve) => line.slow.push(resolve))
      this.#count(line)
      await eased
    }
  }

  #lineOf(to: Subscriber): Line {
    let line = this.#lines.get(to.sid)
    if (line === undefined) {
      line = { to, count: 0, steps: 0, waiting: [], slow: [], stepMs: 0, bytes: 0, isGone: false }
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

/**
 * Until its next step an answer keeps these messages, and the rows of which it has made them. `areValues`: the rows of lists are, and
 * translators parse what they get. Otherwise history stays text.
 */
function memoryOf(frames: readonly ServerMessage[], areValues = false): number {
  let bytes = 0
  for (const { json } of frames)
    bytes += 2 * json.length + (areValues ? valuesIn(json) * valueBytes : 0)
  return bytes
}
