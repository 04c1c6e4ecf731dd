import type { HistoryWriter } from '../history.ts'
import type { Prng } from '../prng.ts'
import { sleep } from '../sleep.ts'
import type { Load } from '../workload/load.ts'
import { allReady } from '../world/all-ready.ts'
import type { World } from '../world/world.ts'
import { heal } from './nemesis.ts'
import type { Complaint, Fault, Nemesis } from './nemesis.ts'

export interface ScheduleOptions {
  readonly world: World
  /** Each comes once before any comes twice. */
  readonly nemeses: readonly Nemesis[]
  readonly prng: Prng
  readonly history: HistoryWriter
  /** The cluster is another schedule's to heal and to wait for. */
  readonly isBeside?: boolean
  /** Of the clients; missing: there are none. */
  readonly load?: Load
  /** Nothing happens before: the throughput of a healthy cluster is measured. ms */
  readonly quietMs: number
  /** Ranges from which each fault's length, and the rest after it, are drawn. ms */
  readonly faultMs: readonly [number, number]
  readonly restMs: readonly [number, number]
  /** How long each step of a fault of several steps lasts, ms. */
  readonly stepMs: number
}

/** Why a fault of the schedule was never in force. */
export const noTurn = 'it found nothing to hit, or the time was up before its turn'

const pollMs = 100
/** A restarted node must serve again before the next fault, or a minority grows into a majority. Above: on with it. */
const recoveryDeadlineMs = 30_000

/** As a line in the node's log that must not be there. `name`: of the fault. */
export function recordComplaint(
  history: HistoryWriter,
  name: string,
  { node, says }: Complaint,
): void {
  const value = { pattern: `what ${name} must not find`, line: says }
  history.record({ process: 'observer', type: 'ok', f: 'log', node, value })
}

/** One fault after the other until the time is up, each with its start, effect and end in the history. */
export class Schedule {
  readonly #options: ScheduleOptions
  #inForce = 'none'
  /** How long the cluster needed after each fault the last time, ms. So much is left free at the end of the run. */
  readonly #recoveryMs = new Map<Nemesis, number>()

  constructor(options: ScheduleOptions) {
    this.#options = options
  }

  /** For the progress line. */
  get inForce(): string {
    return this.#inForce
  }

  /** Settles at `until` (of the monotonic clock, ms), healed; later if the nodes do not serve by then. */
  async run(until: number): Promise<void> {
    const {
      nemeses,
      prng,
      quietMs,
      faultMs,
      restMs,
      world,
      history,
      isBeside = false,
    } = this.#options
    await sleep(quietMs, until)
    const missing = new Set(nemeses)
    let round: Nemesis[] = []
    while (nemeses.length > 0 && performance.now() + faultMs[0] < until) {
      if (round.length === 0) round = prng.shuffled(nemeses)
      const next = round.shift() as Nemesis
      const latest = until - (this.#recoveryMs.get(next) ?? 0)
      const lastsMs = next.lastsMsIn?.(world) ?? next.lastsMs ?? 0
      const fits = performance.now() + Math.max(lastsMs, faultMs[0]) < latest
      if (fits && (await this.#once(next, latest))) missing.delete(next)
      await sleep(prng.between(...restMs), until)
    }
    await sleep(until - performance.now())
    if (!isBeside) await heal(world)
    for (const { name } of missing) this.#log('skip', name, { why: noTurn })
    if (nemeses.length > 0 && !isBeside)
      history.record({ process: 'nemesis', type: 'info', f: 'heal', key: 'all' })
  }

  /** False: it found nothing to hit. */
  async #once(nemesis: Nemesis, until: number): Promise<boolean> {
    const { world, prng, faultMs, stepMs, load } = this.#options
    const { name } = nemesis
    const fault = await nemesis.start({
      world,
      prng,
      stepMs,
      topics: () => this.#topics(),
      needed: () => this.#needed(),
      ...(load && { load }),
    })
    if (!fault) return false
    const { targets, scope, how, optional } = fault
    this.#log('start', name, { targets, scope, ...how, ...(optional === true && { optional }) })
    this.#inForce = `${name} ${targets.join(', ')}`
    await fault.carryOut?.()
    const end = Math.min(until, performance.now() + prng.between(...faultMs))
    // Some faults hit by chance, or only when clients do the right thing. One that has hit nothing yet stays for longer.
    const latest = optional === true ? end : Math.min(until, end + faultMs[1])
    await this.#watch(name, fault, latest)
    await sleep(end - performance.now())
    const complaint = await fault.complaint?.()
    if (complaint) recordComplaint(this.#options.history, name, complaint)
    await fault.stop()
    // More than a minority was down: until they serve again, the fault is in force.
    const isLarge = scope === 'majority' || scope === 'all'
    if (!isLarge) this.#log('stop', name)
    this.#inForce = 'none'
    if (this.#options.isBeside === true) return true
    const from = performance.now()
    const isRecovered = await allReady(world, from + recoveryDeadlineMs)
    const afterMs = Math.round(performance.now() - from)
    this.#recoveryMs.set(nemesis, afterMs)
    if (isLarge) this.#log('stop', name)
    if (isRecovered) this.#log('recovered', name, { afterMs })
    return true
  }

  #topics(): string[] {
    const writes = this.#options.history.ops.filter(
      ({ f, type }) => f === 'publish' && type === 'ok',
    )
    return [...new Set(writes.flatMap(({ key }) => key ?? []))]
  }

  #needed(): string[] {
    const { ops } = this.#options.history
    return [...new Set(ops.flatMap(({ user, needs = [] }) => needs.concat(user ?? [])))]
  }

  /** Waits for the effect of a fault, until `end` at most. */
  async #watch(name: string, fault: Fault, end: number): Promise<void> {
    let what = await fault.effect()
    while (what === undefined && performance.now() < end) {
      await sleep(pollMs, end)
      what = await fault.effect()
    }
    if (what !== undefined) this.#log('effect', name, { what })
  }

  #log(f: string, key: string, value: object = {}): void {
    this.#options.history.record({ process: 'nemesis', type: 'info', f, key, value })
  }
}
