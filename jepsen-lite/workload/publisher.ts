import { producerId } from '../client/producer-id.ts'
import type { ChatClient, IdempotencyKey } from '../client/chat-client.ts'
import type { MessageBody } from '../client/message-body.ts'
import type { CallResult } from '../client/connection.ts'
import type { Generator } from '../generator.ts'
import type { Prng } from '../prng.ts'
import { sleep } from '../sleep.ts'
import { Repeater } from './repeater.ts'
import { doorsOf, sitDown } from './seats.ts'
import type { Seat } from './seats.ts'
import type { Deadline, WorkloadContext } from './workload.ts'

export interface PublisherOptions {
  readonly context: WorkloadContext
  readonly name: string
  readonly seat: Seat
  readonly topics: readonly string[]
  readonly generator: Generator<'publish'>
  readonly prng: Prng
  /** Under an idempotency key, again and again until it is acknowledged, and now and then after that. */
  readonly retries: boolean
}

const reconnectMs = [20, 250] as const
const lastTriesMs = 10_000
/** Messages up to so large are mixed in, bytes. */
const maxPadBytes = 2_000
/** So often a lane keeps its messages back until it has several, and at most so many. A third of all then go together. */
const together = { share: 0.05, most: 16 } as const

type Result = Pick<CallResult, 'outcome' | 'params' | 'error'>

/** A retry under a key must carry the same body, so it is drawn once. */
interface Message {
  /** Counts the messages of the lane. */
  readonly n: number
  readonly body: MessageBody
  readonly key: IdempotencyKey | undefined
}

/**
 * One lane. Mostly it sends one message at a time, as people do; now and then several without waiting, as programs do, so that nodes
 * join them to runs. After an unknown outcome its processes and the connection are left behind; a new connection is a new sender,
 * because order is promised per connection only.
 */
export class Publisher {
  readonly #options: PublisherOptions
  /** Outlives connections; one per lane, so that its numbers have one order. */
  readonly #producer: string
  readonly #repeater: Repeater
  #client: ChatClient | undefined
  #life = 0
  #count = 0
  readonly #sent = new Map<string, number>()
  readonly #attached = new Set<string>()

  constructor(options: PublisherOptions) {
    this.#options = options
    const { context, name, seat, prng } = options
    this.#producer = producerId(Date.now(), prng.below(2 ** 22))
    this.#repeater = new Repeater({ context, name: `${name}r`, seat, prng: prng.split('repeater') })
  }

  async run(until: Deadline): Promise<void> {
    const { context, prng, topics, retries } = this.#options
    while (performance.now() < until.at) {
      const count = await this.#due(until)
      if (count === 0) continue
      const topic = context.load.pick(prng, topics)
      let left = Array.from({ length: count }, () => this.#next(topic))
      // Whoever gives up on a number leaves a hole, so the last messages may be tried a little longer.
      do left = await this.#attempt(topic, left)
      while (retries && left.length > 0 && performance.now() < until.at + lastTriesMs)
    }
    this.#client?.close()
    await this.#repeater.finish()
  }

  /** Waits for one step of the generator, or for several. Returns how many messages are due. */
  async #due(until: Deadline): Promise<number> {
    const { generator, prng } = this.#options
    const steps = prng.chance(together.share) ? 2 + prng.below(together.most - 1) : 1
    let count = 0
    for (let i = 0; i < steps; i++) if (await generator.step(until.at)) count++
    return count
  }

  #next(topic: string): Message {
    const { context, name, prng, retries } = this.#options
    const n = ++this.#count
    const padBytes = prng.chance(0.02) ? prng.below(maxPadBytes) : 0
    const body = context.load.body(prng, `${name}.${n}`, padBytes)
    if (!retries) return { n, body, key: undefined }
    const key = { producer: this.#producer, n: (this.#sent.get(topic) ?? 0) + 1 }
    this.#sent.set(topic, key.n)
    return { n, body, key }
  }

  /** Sends the messages without waiting in between. Returns those that were not acknowledged. */
  async #attempt(topic: string, messages: readonly Message[]): Promise<Message[]> {
    const client = await this.#connected()
    const ends = messages.map((message, i) => this.#invoke(topic, message, i, client))
    // Nothing was published yet, so this is a certain failure whatever became of the attach.
    const obstacle = client ? await this.#attach(client, topic) : 'not connected'
    const outcomes = await Promise.all(
      messages.map(async ({ body, key }, i) => {
        const result: Result =
          client && obstacle === undefined
            ? await client.publish(topic, body, { key })
            : { outcome: 'fail', params: {}, error: obstacle ?? '' }
        ends[i]?.(result)
        return result.outcome
      }),
    )
    if (outcomes.includes('info')) this.#leave()
    else if (outcomes.includes('fail')) this.#attached.delete(topic)
    const left = messages.filter((_, i) => outcomes[i] !== 'ok')
    // A retry with the reason still there would be a busy loop.
    if (left.length > 0) await sleep(this.#options.prng.between(...reconnectMs))
    return left
  }

  /** Records that a publish begins; the result records its end. A process has one operation at a time, so each `place` has its own. */
  #invoke(
    topic: string,
    { n, body, key }: Message,
    place: number,
    client: ChatClient | undefined,
  ): (result: Result) => void {
    const { context, name, seat } = this.#options
    const sender = `${name}/${this.#life}`
    const process = place === 0 ? sender : `${sender}+${place}`
    const value = { id: body.id, sender, n, ...(key && { producer: name }) }
    const at = { process, f: 'publish', key: topic, ...(client && { node: client.node }) } as const
    context.history.record({ ...at, type: 'invoke', user: seat.user, value })
    return ({ outcome, params, error }) => {
      context.history.record({
        ...at,
        type: outcome,
        value: outcome === 'ok' ? { ...value, seq: params['seq'] } : value,
        ...(error !== undefined && { error }),
      })
      if (outcome !== 'ok') return
      context.load.stored(body)
      if (key && client) this.#repeater.acknowledged({ topic, body, key, value, node: client.node })
    }
  }

  /** Topic by topic, so that one without a majority does not keep us from the others. */
  async #attach(client: ChatClient, topic: string): Promise<string | undefined> {
    if (this.#attached.has(topic)) return undefined
    const { outcome, error } = await client.subscribe(topic)
    if (outcome !== 'ok') return `not attached: ${error}`
    this.#attached.add(topic)
    return undefined
  }

  async #connected(): Promise<ChatClient | undefined> {
    if (this.#client?.isOpen) return this.#client
    if (this.#client) this.#leave()
    const { context, seat, prng } = this.#options
    const node = prng.pick(doorsOf(context.world))
    this.#client = await sitDown(context, seat, { node, topics: [] })
    return this.#client
  }

  #leave(): void {
    this.#client?.close()
    this.#client = undefined
    this.#attached.clear()
    this.#life++
  }
}
