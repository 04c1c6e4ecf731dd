import type { ChatClient, IdempotencyKey } from '../client/chat-client.ts'
import { messageBody } from '../client/message-body.ts'
import { attachFrom } from '../client/subscription.ts'
import type { Answer } from '../workload/lane.ts'
import { messageRow } from '../workload/message-row.ts'
import { sitDown } from '../workload/seats.ts'
import type { Seat } from '../workload/seats.ts'
import type { WorkloadContext } from '../workload/workload.ts'

export interface ActorOptions {
  readonly context: WorkloadContext
  readonly seat: Seat
  readonly name: string
  readonly node: string
  /** It is attached to these before it does anything. */
  readonly topics: readonly string[]
}

/**
 * A client of a scene: it stays at one node, and does one operation when it is told to. The history has it
 * as it has the lanes of any workload. Each call says whether it was ok.
 */
export class Actor {
  readonly #options: ActorOptions
  #client: ChatClient | undefined
  #life = 0
  #count = 0
  #detach: (() => void) | undefined

  constructor(options: ActorOptions) {
    this.#options = options
  }

  /** Of the message that it has sent last. */
  get lastId(): string {
    return `${this.#options.name}.${this.#count}`
  }

  async connect(): Promise<boolean> {
    if (this.#client?.isOpen) return true
    const { context, seat, node, topics } = this.#options
    this.#life++
    this.#client = await sitDown(context, seat, { node, topics })
    return this.#client !== undefined
  }

  /** A new message. Under a key it is the one message of that key, whoever sends it. */
  publish(topic: string, key?: IdempotencyKey): Promise<boolean> {
    return this.#publish(topic, key)
  }

  /** So many new messages, each without waiting for the one before. Connect first. */
  publishMany(topic: string, count: number): Promise<boolean[]> {
    const one = (_: unknown, i: number) => this.#publish(topic, undefined, `+${i}`)
    return Promise.all(Array.from({ length: count }, one))
  }

  #publish(topic: string, key?: IdempotencyKey, strand = ''): Promise<boolean> {
    const n = ++this.#count
    const id = key ? `${key.producer}.${key.n}` : this.lastId
    const asked = (sender: string) => ({ id, sender, n })
    const act = async (client: ChatClient, process: string) => {
      const { outcome, error, params } = await client.publish(topic, messageBody(id), { key })
      const told = { ...asked(process), ...(outcome === 'ok' && { seq: params['seq'] }) }
      return { outcome, error, told }
    }
    return this.#operate('publish', topic, asked, act, strand)
  }

  /** Of the one register, in the description of `me`. Give each value once. */
  write(value: number): Promise<boolean> {
    const act = (client: ChatClient) => client.describe('me', { private: { register: value } })
    return this.#operate('write', 'register', () => value, act)
  }

  read(): Promise<boolean> {
    const nothing = () => undefined
    return this.#operate('read', 'register', nothing, async (client) => {
      const { outcome, error, desc } = await client.description('me')
      const { register = null } = (desc['private'] ?? {}) as { register?: unknown }
      return { outcome, error, ...(outcome === 'ok' && { told: register }) }
    })
  }

  /** Hears all messages of a topic that is not among its `topics`, until it is closed. */
  listen(topic: string): Promise<boolean> {
    const { context, name: subscriber, node } = this.#options
    const asked = () => ({ subscriber, cursor: 0 })
    return this.#operate('attach', topic, asked, async (client, process) => {
      const at = { process, key: topic, node }
      const result = await attachFrom(client, topic, 0, (message) => {
        const value = { ...messageRow(message), subscriber }
        if (this.#client === client)
          context.history.record({ ...at, type: 'ok', f: 'deliver', value })
      })
      const value = { subscriber, why: 'leaves' }
      this.#detach = () =>
        context.history.record({ ...at, process: subscriber, type: 'info', f: 'detach', value })
      return result
    })
  }

  close(): void {
    this.#detach?.()
    this.#client?.close()
    this.#client = this.#detach = undefined
  }

  /** `strand` tells operations apart that are open at once: in a history each process has only one. */
  async #operate(
    f: string,
    key: string,
    asked: (process: string) => unknown,
    act: (client: ChatClient, process: string) => Promise<Answer>,
    strand = '',
  ): Promise<boolean> {
    const { context, name, node } = this.#options
    await this.connect()
    const client = this.#client
    if (!client) return false
    const at = { process: `${name}/${this.#life}${strand}`, f, key, node }
    const value = asked(at.process)
    context.history.record({ ...at, type: 'invoke', ...(value !== undefined && { value }) })
    const { outcome, error, told = value } = await act(client, at.process)
    context.history.record({
      ...at,
      type: outcome,
      ...(told !== undefined && { value: told }),
      ...(error !== undefined && { error }),
    })
    if (outcome !== 'ok') this.close()
    return outcome === 'ok'
  }
}
