import { CouldNotRun } from '../could-not-run.ts'
import type { Outcome } from '../operations.ts'
import type { Prng } from '../prng.ts'
import { sleep } from '../sleep.ts'
import type { AdminAnswer, Administrator } from '../world/world.ts'
import { preparePublish } from './publish.ts'
import { makeSeats } from './seats.ts'
import type { Seat } from './seats.ts'
import type { Deadline, Prepared, Workload, WorkloadContext } from './workload.ts'

/**
 * W12: an operator has the console open and suspends users, and lets them in again, while W1 runs. All that was
 * confirmed must stand in the audit log, once, and nothing that was refused.
 */
export const operator: Workload = {
  name: 'operator',
  says: 'W12: the console is open, and users are suspended and resumed, beside publish and subscribe.',
  mustSucceed: ['publish', 'attach', 'read-all', 'look', 'administer', 'audit'],
  needs: ['members'],
  prepare,
}

/** What the console asks for. */
const pages = ['/', '/v1/vitals', '/v1/nodes', '/v1/ring', '/v1/status', '/metrics'] as const
const suspects = 3
const restMs = [100, 400] as const
/** Entries that the audit log gives at once. */
const auditPage = 100

async function prepare(context: WorkloadContext): Promise<Prepared> {
  const { administrator } = context.world
  if (!administrator?.ask) throw new CouldNotRun('nobody may administer this world')
  const chat = await preparePublish(context, false)
  const lane = new OperatorLane(context, administrator.ask, await makeSeats(context, suspects))
  return {
    async run(until) {
      await Promise.all([chat.run(until), lane.run(until)])
    },
    async finish(deadlineMs) {
      const until = performance.now() + deadlineMs
      await lane.lastRound(performance.now() + deadlineMs / 4)
      // The log gets its entries when they are committed elsewhere: by the end of this, all of them.
      await chat.finish(deadlineMs / 2)
      while (!(await lane.audit()) && performance.now() < until) await sleep(restMs[1])
    },
  }
}

/** The operator: looks at a page, then suspends or resumes somebody, again and again. */
export class OperatorLane {
  readonly #context: WorkloadContext
  readonly #ask: NonNullable<Administrator['ask']>
  readonly #suspects: readonly Seat[]
  readonly #prng: Prng
  #count = 0

  constructor(
    context: WorkloadContext,
    ask: NonNullable<Administrator['ask']>,
    seats: readonly Seat[],
  ) {
    this.#context = context
    this.#ask = ask
    this.#suspects = seats
    this.#prng = context.prng.split('operator')
  }

  async run(until: Deadline): Promise<void> {
    while (performance.now() < until.at) {
      await this.#look(this.#prng.pick(pages))
      const { user } = this.#prng.pick(this.#suspects)
      await this.#administer(user, this.#prng.chance(0.5) ? 'suspend' : 'resume')
      await sleep(this.#prng.between(...restMs), until.at)
    }
  }

  /** After the last heal: every page and every suspect, once at least, and again until it works or the time is up. */
  async lastRound(until: number): Promise<void> {
    const steps = [
      ...pages.map((path) => () => this.#look(path)),
      ...this.#suspects.map((seat) => () => this.#administer(seat.user, 'resume')),
    ]
    for (const step of steps)
      while ((await step()) !== 'ok' && performance.now() < until) await sleep(restMs[1], until)
  }

  /** Reads the whole log; whether that worked. */
  async audit(): Promise<boolean> {
    const outcome = await this.#record('audit', 'audit', undefined, async (by) => {
      const told: string[] = []
      for (;;) {
        const { status, body } = await this.#ask('GET', `/v1/audit?skip=${told.length}`, by)
        if (status !== 200) return { status }
        const entries = body as readonly { readonly by: string }[]
        told.push(...entries.map((entry) => entry.by.replace(/^operator /, '')))
        if (entries.length < auditPage) return { status, told }
      }
    })
    return outcome === 'ok'
  }

  #look(path: string): Promise<Outcome> {
    return this.#record('look', path, undefined, async (by) => {
      const { status } = await this.#ask('GET', path, by)
      return { status }
    })
  }

  #administer(user: string, act: 'suspend' | 'resume'): Promise<Outcome> {
    return this.#record('administer', user, { act }, async (by) => {
      const { status, body } = await this.#ask('POST', `/v1/users/${user}/${act}`, by)
      return {
        status,
        told: { act, changed: (body as { changed?: boolean } | undefined)?.changed },
      }
    })
  }

  /** Each operation is a process of its own, which is also the name of the operator. */
  async #record(
    f: string,
    key: string,
    value: object | undefined,
    act: (by: string) => Promise<AdminAnswer & { readonly told?: unknown }>,
  ): Promise<Outcome> {
    const { history } = this.#context
    const process = `operator-${++this.#count}`
    const asked = value === undefined ? {} : { value }
    history.record({ process, f, key, type: 'invoke', ...asked })
    const { status, told = value } = await act(process)
    const type = status === 200 ? 'ok' : status >= 400 && status < 500 ? 'fail' : 'info'
    const error = type === 'ok' ? {} : { error: status === 0 ? 'no answer' : `status ${status}` }
    history.record({ process, f, key, type, ...(told !== undefined && { value: told }), ...error })
    return type
  }
}
