import { ChatClient, endOfTopic } from '../client/chat-client.ts'
import type { Account } from '../client/chat-client.ts'
import type { CallResult, ClientAddress } from '../client/connection.ts'
import { newAccount } from '../client/new-account.ts'
import { CouldNotRun } from '../could-not-run.ts'
import type { Prng } from '../prng.ts'
import { sleep } from '../sleep.ts'
import type { WorkloadContext } from './workload.ts'

/** An account of the run. Its token lets it in at any node without hashing a password. */
export interface Seat {
  readonly account: Account
  readonly user: string
  readonly token: string
}

const prepareDeadlineMs = 20_000
/** A rule of the cluster stands against a sign-up: to ask again is of no use. */
const forbiddingCodes: ReadonlySet<number> = new Set([403, 422])
const signUpCure =
  'Unless `sign-up` is open, it must be `invitation`, and the file of `attach` needs an `invitation` ' +
  'with uses left: flotilla invite new --uses 1000'

/** Makes `count` accounts. Rejects with CouldNotRun when the healthy cluster does not let us. */
export async function makeSeats({ world, prng }: WorkloadContext, count: number): Promise<Seat[]> {
  const seats: Seat[] = []
  const anyNode = (): ClientAddress => world.clientAddress(prng.pick(world.nodes))
  for (let i = 0; i < count; i++) seats.push(await makeSeat(newAccount(`${i}x`), anyNode))
  return seats
}

/** The accounts of a workload whose lanes may work under any of them. */
export interface Seating {
  /** The first account. */
  readonly owner: Seat
  /** `lane` counts from 0. */
  readonly seatOf: (lane: number, prng: Prng) => Seat
}

/** Lanes share so many accounts, so that users have several sessions. */
const sharedSeats = 5

/**
 * Under attack each lane has an account of its own. P10 protects users who cause little work: one who works for five lanes at one
 * node is rightly made to wait with the attackers. Rejects with CouldNotRun.
 */
export async function makeSeating(context: WorkloadContext): Promise<Seating> {
  const { isAttacked = false, lanes } = context
  const seats = await makeSeats(context, isAttacked ? lanes : sharedSeats)
  return {
    owner: seats[0] as Seat,
    seatOf: (lane, prng) => (isAttacked ? (seats[lane % lanes] as Seat) : prng.pick(seats)),
  }
}

/** `where` is asked for each attempt. Rejects with CouldNotRun. */
export function makeSeat(account: Account, where: () => ClientAddress): Promise<Seat> {
  return insist(`create the account ${account.login}`, async (onRefused) => {
    const address = where()
    const client = await ChatClient.open(address, 5_000, { onRefused })
    if (!client) return undefined
    const made = await client.createAccount(account)
    const isForbidden = forbiddingCodes.has(made.code ?? 0)
    // An unknown outcome may have taken the name; then the password opens it.
    const result = made.outcome === 'ok' || isForbidden ? made : await client.login(account)
    client.close()
    if (isForbidden)
      throw new CouldNotRun(`${address.node} makes no account: ${reasonOf(made)}. ${signUpCure}`)
    const { user, token } = result.outcome === 'ok' ? result.params : {}
    if (typeof user === 'string' && typeof token === 'string') return { account, user, token }
    onRefused(reasonOf(made))
    return undefined
  })
}

function reasonOf({ error = 'no token came', params: { reason } }: CallResult): string {
  return typeof reason === 'string' ? `${error}, ${reason}` : error
}

/** Where clients may connect: nodes that hold data, and edges. */
export function doorsOf({ nodes, edges = [] }: WorkloadContext['world']): readonly string[] {
  return [...nodes, ...edges]
}

/** Logged in and attached to `topics`, at `node`; undefined when that did not work out. */
export async function sitDown(
  { world, callDeadlineMs, history }: WorkloadContext,
  seat: Seat,
  options: { node: string; topics: readonly string[]; onClose?: (why: string) => void },
): Promise<ChatClient | undefined> {
  const { node, topics, onClose } = options
  const onViolation = (says: string): void =>
    void history.record({ process: 'observer', type: 'ok', f: 'violation', node, value: { says } })
  const told = { onViolation, ...(onClose && { onClose }) }
  const client = await ChatClient.open(world.clientAddress(node), callDeadlineMs, told)
  if (!client) return undefined
  const results = [await client.resume(seat.token)]
  for (const topic of topics) {
    if (results.at(-1)?.outcome !== 'ok') break
    results.push(await client.subscribeFrom(topic, endOfTopic))
  }
  if (results.every((result) => result.outcome === 'ok')) return client
  client.close()
  return undefined
}

/** Tries again and again until there is a result. An attempt may tell why it has none; the last reason is passed on. */
export async function insist<T>(
  what: string,
  attempt: (onRefused: (why: string) => void) => Promise<T | undefined>,
): Promise<T> {
  let reason = ''
  const deadline = performance.now() + prepareDeadlineMs
  for (;;) {
    const result = await attempt((why) => (reason = `: ${why}`))
    if (result !== undefined) return result
    if (performance.now() > deadline)
      throw new CouldNotRun(`could not ${what} on a healthy cluster${reason}`)
    await sleep(200)
  }
}

/** Groups that everybody may join and write to. */
export async function makeTopics(context: WorkloadContext, seat: Seat): Promise<string[]> {
  const topics: string[] = []
  const node = context.prng.pick(context.world.nodes)
  const client = await insist('log in', () => sitDown(context, seat, { node, topics: [] }))
  for (let i = 0; i < context.topics; i++)
    topics.push(
      await insist('create a group', async () => (await client.createGroup(`t${i}`)).topic),
    )
  client.close()
  return topics
}
