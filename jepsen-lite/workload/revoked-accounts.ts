import { ChatClient } from '../client/chat-client.ts'
import { messageBody } from '../client/message-body.ts'
import { newPassword } from '../client/new-account.ts'
import { sleep } from '../sleep.ts'
import { ChangeRefused } from '../world/world.ts'
import { insist, makeSeats, sitDown } from './seats.ts'
import type { Seat } from './seats.ts'
import type { Deadline, WorkloadContext } from './workload.ts'

/** How an account, or the logins that it has, are revoked. */
const ways = ['new password', 'deletion', 'suspension'] as const
type Way = (typeof ways)[number]
const accounts = 6
/** Longer than the longest bound of the checker. ms */
const watchedMs = 18_000
const tryEveryMs = 300

/**
 * Users who are sent away and go on: beside any workload, accounts with a session on every node are
 * deleted, suspended, or get a new password. From then on their old sessions and tokens are tried at every node. What
 * is accepted goes into the history, for the checker `revocation`. The first account is revoked at once,
 * before there are any faults, so every run has one that nothing can have kept from the nodes.
 */
export class RevokedAccounts {
  readonly #context: WorkloadContext
  readonly #seats: readonly Seat[]
  readonly #topic: string

  private constructor(context: WorkloadContext, seats: readonly Seat[], topic: string) {
    this.#context = context
    this.#seats = seats
    this.#topic = topic
  }

  /** On the healthy cluster. Rejects with CouldNotRun. */
  static async prepare(context: WorkloadContext): Promise<RevokedAccounts> {
    const [host, ...seats] = (await makeSeats(context, accounts + 1)) as [Seat, ...Seat[]]
    const node = context.prng.pick(context.world.nodes)
    const client = await insist('log in', () => sitDown(context, host, { node, topics: [] }))
    const topic = await insist('create a group', async () => (await client.createGroup('r')).topic)
    client.close()
    return new RevokedAccounts(context, seats, topic)
  }

  async run(until: Deadline): Promise<void> {
    const begin = performance.now()
    await Promise.all(
      this.#seats.map(async (seat, i) => {
        const due = (): number => begin + ((until.at - begin - watchedMs) * i) / this.#seats.length
        while (performance.now() < due()) await sleep(Infinity, due())
        await this.#revoke(seat, ways[i % ways.length] ?? 'deletion', until)
      }),
    )
  }

  async #revoke(seat: Seat, how: Way, until: Deadline): Promise<void> {
    const { world, history } = this.#context
    const old = new Map<string, ChatClient>()
    for (const node of world.nodes) {
      const client = await sitDown(this.#context, seat, { node, topics: [this.#topic] })
      if (client) old.set(node, client)
    }
    const isDone = await this.#carryOut(seat, how)
    const f = isDone ? 'revoked' : 'not-revoked'
    history.record({ process: 'observer', type: 'ok', f, key: seat.user, value: { how } })
    if (isDone) {
      const end = Math.min(until.at, performance.now() + watchedMs)
      await Promise.all(world.nodes.map((each) => this.#try(seat, each, old.get(each), end)))
    }
    for (const client of old.values()) client.close()
  }

  /** False: it was refused, or nobody knows. */
  async #carryOut(seat: Seat, how: Way): Promise<boolean> {
    const { world, prng } = this.#context
    if (how === 'suspension') return this.#suspend(seat)
    const node = prng.pick(world.nodes)
    const client = await sitDown(this.#context, seat, { node, topics: [] })
    const done =
      how === 'deletion'
        ? await client?.deleteAccount()
        : await client?.changePassword(newPassword())
    client?.close()
    return done?.outcome === 'ok'
  }

  async #suspend({ user }: Seat): Promise<boolean> {
    const { administrator } = this.#context.world
    if (administrator?.suspend === undefined) return false
    try {
      await administrator.suspend(user)
      return true
    } catch (error) {
      if (error instanceof ChangeRefused) return false
      throw error
    }
  }

  /** By the old session as long as it is open, and by the old token. */
  async #try(seat: Seat, node: string, old: ChatClient | undefined, end: number): Promise<void> {
    const { world, history, callDeadlineMs } = this.#context
    let count = 0
    const judge = async (what: string, attempt: () => Promise<string | undefined>) => {
      const began = performance.now()
      if ((await attempt()) !== 'ok') {
        count++
        return
      }
      const value = { what, tookMs: Math.ceil(performance.now() - began) }
      const at = { process: 'observer', type: 'ok', key: seat.user, node } as const
      history.record({ ...at, f: 'accepted-revoked', value })
    }
    for (let n = 0; performance.now() < end; n++) {
      if (old?.isOpen === true) {
        const body = messageBody(`${seat.user}.${node}.${n}`, 0)
        await judge('publish', async () => (await old.publish(this.#topic, body)).outcome)
      }
      await judge('login', async () => {
        const client = await ChatClient.open(world.clientAddress(node), callDeadlineMs)
        const outcome = (await client?.resume(seat.token))?.outcome
        client?.close()
        return outcome
      })
      await sleep(tryEveryMs, end)
    }
    const value = { count }
    history.record({
      process: 'observer',
      type: 'ok',
      f: 'refused-revoked',
      key: seat.user,
      node,
      value,
    })
  }
}
