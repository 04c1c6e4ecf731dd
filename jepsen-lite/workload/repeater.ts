import type { IdempotencyKey } from '../client/chat-client.ts'
import type { MessageBody } from '../client/message-body.ts'
import { Lane } from './lane.ts'
import type { LaneOptions } from './lane.ts'
import { doorsOf } from './seats.ts'

export interface Acknowledged {
  readonly topic: string
  readonly body: MessageBody
  readonly key: IdempotencyKey
  /** As the history calls the message. */
  readonly value: { readonly id: string; readonly n: number; readonly producer?: string }
  /** That acknowledged it. */
  readonly node: string
}

/** So many of all acks are followed by a repetition. Each costs a connection. */
const repeatShare = 0.02
/** Messages to choose from; above, the oldest goes. Well within the 256 numbers that a topic keeps of a producer. */
const maxRemembered = 128

/**
 * Now and then sends a message of one publisher again that was acknowledged, through another node if there is one. It works
 * beside the publisher, one repetition at a time, so a node that does not answer holds up no new message.
 */
export class Repeater {
  readonly #lane: Lane
  readonly #remembered: Acknowledged[] = []
  #avoided: string | undefined
  #underWay: Promise<void> | undefined

  constructor(options: LaneOptions) {
    const doors = (): readonly string[] => {
      const all = doorsOf(options.context.world)
      return all.length > 1 ? all.filter((node) => node !== this.#avoided) : all
    }
    this.#lane = new Lane({ ...options, doors })
  }

  acknowledged(message: Acknowledged): void {
    const { prng } = this.#lane
    if (this.#remembered.push(message) > maxRemembered) this.#remembered.shift()
    if (prng.chance(repeatShare)) this.#underWay ??= this.#repeat(prng.pick(this.#remembered))
  }

  /** Repeats one more, so that even a slow run has some, and has them behind its last fault. */
  async finish(): Promise<void> {
    await this.#underWay
    if (this.#remembered.length > 0) await this.#repeat(this.#lane.prng.pick(this.#remembered))
  }

  async #repeat({ topic, body, key, value, node }: Acknowledged): Promise<void> {
    this.#avoided = node
    const asked = (sender: string): object => ({ ...value, sender })
    const operation = { f: 'publish', key: topic, topics: [topic], asked }
    await this.#lane.operate(operation, async (client, sent) => {
      const { outcome, error, params, text } = await client.publish(topic, body, { key })
      const answer = outcome === 'ok' ? { seq: params['seq'] } : { refusal: text }
      return { outcome, error, told: { ...(sent as object), ...answer } }
    })
    this.#lane.leave()
    this.#underWay = undefined
  }
}
