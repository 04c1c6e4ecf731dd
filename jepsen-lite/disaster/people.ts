import { ChatClient } from '../client/chat-client.ts'
import type { CallResult } from '../client/connection.ts'
import { messageBody } from '../client/message-body.ts'
import { Lane } from '../workload/lane.ts'
import type { Answer, Operation } from '../workload/lane.ts'
import { messageRow } from '../workload/message-row.ts'
import { makeSeats, makeTopics } from '../workload/seats.ts'
import type { Seat } from '../workload/seats.ts'
import type { WorkloadContext } from '../workload/workload.ts'
import type { World } from '../world/world.ts'

/** Enough to fill segments of the log and tables of the store soon. */
const padBytes = 1_000
/** So many of the messages are followed by the deletion of an earlier one. */
const deleteShare = 0.1
/** Accounts that only wait for their end. One goes with each of the first talks. */
const bystanders = 2
/** So long the recovered cluster is asked again, ms. Above: the last failure stands in the history. */
const askAgainMs = 20_000

interface Writer {
  readonly topic: string
  readonly partition: string | undefined
  readonly lane: Lane
  /** Acknowledged, and not yet chosen for deletion. */
  readonly seqs: number[]
  sent: number
}

/** The clients of a disaster: what they do before it, and what they find after it. */
export class People {
  readonly #context: WorkloadContext
  readonly #seats: readonly Seat[]
  readonly #leaving: Seat[]
  readonly #writers: readonly Writer[]
  #isSilent = false

  private constructor(context: WorkloadContext, seats: readonly Seat[], writers: Writer[]) {
    this.#context = context
    this.#seats = seats
    this.#leaving = seats.slice(1)
    this.#writers = writers
  }

  /** Rejects with CouldNotRun. */
  static async gather(context: WorkloadContext): Promise<People> {
    const seats = await makeSeats(context, 1 + bystanders)
    const seat = seats[0] as Seat
    const writers: Writer[] = []
    for (const [i, topic] of (await makeTopics(context, seat)).entries()) {
      const lane = laneOf(context, `writer${i}`, seat)
      writers.push({ topic, partition: await context.world.locate(topic), lane, seqs: [], sent: 0 })
    }
    return new People(context, seats, writers)
  }

  /** Sends so many messages to each topic, deletes some, and deletes an account. */
  async talk(messages: number): Promise<void> {
    const writing = this.#writers.map((writer) => this.#write(writer, messages))
    await Promise.all([...writing, this.#deleteAccount()])
  }

  /** For good. What is under way gets its end. */
  fallSilent(): void {
    this.#isSilent = true
  }

  /** A newcomer reads each topic and writes to it, and everybody tries to get in. */
  async lookAround(world: World): Promise<void> {
    const context = { ...this.#context, world }
    const [newcomer] = await makeSeats(context, 1)
    const lane = laneOf(context, 'newcomer', newcomer as Seat)
    const until = performance.now() + askAgainMs
    const ask = async (operation: Operation, act: (client: ChatClient) => Promise<Answer>) => {
      let answer = await lane.operate(operation, act)
      while (answer.outcome !== 'ok' && performance.now() < until)
        answer = await lane.operate(operation, act)
    }
    for (const { topic, partition } of this.#writers) {
      await ask({ f: 'found', key: topic, asked: () => ({ partition }) }, (it) => read(it, topic))
      await ask({ f: 'go-on', key: topic }, (client) => goOn(client, topic))
    }
    for (const seat of this.#seats)
      await ask({ f: 'get-in', key: seat.user }, () => getIn(context, seat))
    lane.close()
  }

  async #write(writer: Writer, messages: number): Promise<void> {
    const { topic, lane, seqs } = writer
    const at = { key: topic, topics: [topic] }
    for (let i = 0; i < messages && !this.#isSilent; i++) {
      const id = `${lane.name}.${++writer.sent}`
      await lane.operate({ ...at, f: 'publish', asked: () => ({ id }) }, async (client) => {
        const { outcome, error, params } = await client.publish(topic, messageBody(id, padBytes))
        if (outcome === 'ok') seqs.push(Number(params['seq']))
        return { outcome, error, told: { id, seq: params['seq'] } }
      })
      if (seqs.length === 0 || !lane.prng.chance(deleteShare)) continue
      const [seq = 0] = seqs.splice(lane.prng.below(seqs.length), 1)
      await lane.operate({ ...at, f: 'delete-message', asked: () => ({ seq }) }, (client) =>
        client.deleteMessages(topic, seq),
      )
    }
    lane.leave()
  }

  async #deleteAccount(): Promise<void> {
    const seat = this.#leaving.pop()
    if (!seat) return
    const lane = laneOf(this.#context, seat.user, seat)
    await lane.operate({ f: 'delete-account', key: seat.user }, (client) => client.deleteAccount())
    lane.close()
  }
}

function laneOf(context: WorkloadContext, name: string, seat: Seat): Lane {
  return new Lane({ context, name, seat, prng: context.prng.split(name) })
}

/** A topic that is not there has no messages. */
async function read(client: ChatClient, topic: string): Promise<Answer> {
  const attached = await client.subscribe(topic)
  if (isRefusal(attached)) return { outcome: 'ok', told: { messages: [] } }
  if (attached.outcome !== 'ok') return attached
  const { outcome, error, messages } = await client.history(topic)
  return { outcome, error, told: { messages: messages.map(messageRow) } }
}

/** Nobody can write to a topic that is not there. */
async function goOn(client: ChatClient, topic: string): Promise<Answer> {
  const attached = await client.subscribe(topic)
  if (isRefusal(attached)) return { outcome: 'ok', told: {} }
  const { outcome, error, params } = await client.publish(topic, messageBody('newcomer'))
  return { outcome, error, told: { seq: params['seq'] } }
}

async function getIn({ world, callDeadlineMs }: WorkloadContext, seat: Seat): Promise<Answer> {
  const ways: Readonly<Record<string, (client: ChatClient) => Promise<CallResult>>> = {
    password: (client) => client.login(seat.account),
    token: (client) => client.resume(seat.token),
  }
  const by: string[] = []
  for (const [way, logIn] of Object.entries(ways)) {
    const client = await ChatClient.open(world.clientAddress(world.nodes[0] ?? ''), callDeadlineMs)
    if (!client) return { outcome: 'fail', error: 'not connected' }
    const result = await logIn(client)
    client.close()
    if (result.outcome === 'ok') by.push(way)
    else if (!isRefusal(result)) return { outcome: 'fail', error: result.error }
  }
  return { outcome: 'ok', told: { by } }
}

/** That is how the server says that a topic or account is not there. After all other failures it is asked again. */
function isRefusal({ code = 0 }: CallResult): boolean {
  return [401, 403, 404].includes(code)
}
