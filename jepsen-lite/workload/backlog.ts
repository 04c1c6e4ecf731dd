import { messageBody } from '../client/message-body.ts'
import { finalReads, nodesLeft } from './final-reads.ts'
import { Lane } from './lane.ts'
import { Listener } from './listener.ts'
import type { ListenerOptions } from './listener.ts'
import type { Crowd } from './load.ts'
import { preparePublish } from './publish.ts'
import { insist, makeSeats, makeTopics, sitDown } from './seats.ts'
import type { Seat } from './seats.ts'
import type { Prepared, Workload, WorkloadContext } from './workload.ts'

const readers = 20
/** Together more than the 256 KiB of a page between nodes. */
const messages = 12
const padBytes = 25_000
/** The small messages beside the crowd must leave a narrow line almost empty: so many times fewer are asked for, and so many a second at most. */
const cost = 25
const mostRate = 40
/** A page that shares the line with those of all other readers is slow, and that is no fault. ms */
const readerDeadlineMs = 60_000

/** W16: a crowd that has missed large messages comes back, beside a gentle W1. Finds readers who jam a narrow link. */
export const backlog = backlogBy('backlog', 'cursor', 'with cursors')
/** The same, in the way of stock clients. */
export const backlogPages = backlogBy('backlog-pages', 'pages', 'by pages of history')

function backlogBy(name: string, via: ListenerOptions['via'], how: string): Workload {
  return {
    name,
    says: `W16: ${readers} readers catch up on large messages ${how}, beside small publishes; only with narrow-all.`,
    mustSucceed: ['publish', 'attach', 'catch-up', 'read-all'],
    cost,
    needs: ['links'],
    hasCrowd: true,
    prepare: (context) => prepare(context, via),
  }
}

async function prepare(context: WorkloadContext, via: ListenerOptions['via']): Promise<Prepared> {
  const chat = await preparePublish(
    { ...context, rate: Math.min(mostRate, context.rate / cost) },
    false,
  )
  // Each has an account of his own, or the server would slow them down as one heavy user.
  const seats = await makeSeats(context, readers)
  const [topic] = (await makeTopics({ ...context, topics: 1 }, chat.owner)) as [string]
  for (const seat of seats) await join(context, seat, topic)
  const end = await fill(context, seats[0] as Seat, topic)
  const crowd = new Readers({ context, seats, topic, end, via })
  context.load.crowd = crowd
  return {
    run: (until) => chat.run(until),
    async finish(deadlineMs) {
      await Promise.all([
        chat.finish(deadlineMs),
        finalReads(context, { seat: chat.owner, topics: [topic], deadlineMs }),
      ])
      await crowd.dismiss()
    },
  }
}

async function join(context: WorkloadContext, seat: Seat, topic: string): Promise<void> {
  const place = () => ({ node: context.prng.pick(context.world.nodes), topics: [topic] })
  const client = await insist('join a group', () => sitDown(context, seat, place()))
  client.close()
}

/** Publishes the backlog. Returns its last seq. */
async function fill(context: WorkloadContext, seat: Seat, topic: string): Promise<number> {
  const lane = new Lane({ context, name: 'b', seat, prng: context.prng.split('backlog') })
  let [n, end] = [0, 0]
  while (end < messages)
    end = await insist('publish a large message', async (onRefused) => {
      const body = messageBody(`${lane.name}.${++n}`, padBytes)
      const asked = (sender: string): object => ({ id: body.id, sender, n })
      const operation = { f: 'publish', key: topic, topics: [topic], asked }
      const answer = await lane.operate(operation, async (client, value) => {
        const { outcome, params, error } = await client.publish(topic, body)
        return { outcome, error, told: { ...(value as object), seq: params['seq'] } }
      })
      if (answer.outcome === 'ok') return (answer.told as { readonly seq: number }).seq
      onRefused(answer.error ?? answer.outcome)
      return undefined
    })
  lane.close()
  return end
}

interface ReadersOptions {
  readonly context: WorkloadContext
  readonly seats: readonly Seat[]
  readonly topic: string
  /** The last seq of the backlog. */
  readonly end: number
  readonly via: ListenerOptions['via']
}

/** Each time they come back, they have nothing of the topic. The way of each to its end is one operation, `catch-up`. */
class Readers implements Crowd {
  readonly bytes = readers * messages * padBytes
  readonly #options: ReadersOptions
  readonly #listeners: Listener[] = []
  readonly #reading: Promise<void>[] = []
  #isDismissed = false

  constructor(options: ReadersOptions) {
    this.#options = options
  }

  get behind(): number {
    return this.#listeners.filter(({ cursor }) => cursor < this.#options.end).length
  }

  /** Not at the owner of the topic, where no link would be needed. */
  async comeBack(): Promise<void> {
    const { context, seats, topic } = this.#options
    const [group, { groups }] = await Promise.all([
      context.world.locate(topic),
      context.world.roles(),
    ])
    const owner = groups.get(group ?? '')?.leader
    const nodes = nodesLeft(context).filter((node) => node !== owner)
    for (const [i, seat] of seats.entries())
      this.#reading.push(this.#catchUp(seat, nodes[i % nodes.length] as string))
  }

  /** Whoever has not got all by now gives up. */
  async dismiss(): Promise<void> {
    this.#isDismissed = true
    for (const listener of this.#listeners) listener.close()
    await Promise.all(this.#reading)
  }

  async #catchUp(seat: Seat, node: string): Promise<void> {
    const { context, topic, end, via } = this.#options
    const name = `c${this.#listeners.length}`
    const listener = new Listener({
      context: { ...context, callDeadlineMs: readerDeadlineMs },
      name,
      seat,
      topic,
      prng: context.prng.split(`crowd ${name}`),
      via,
      stayMs: Infinity,
      node,
    })
    this.#listeners.push(listener)
    const at = { process: `${name}-back`, f: 'catch-up', key: topic, node } as const
    context.history.record({ ...at, type: 'invoke', value: { subscriber: name, end } })
    await listener.run(() => this.#isDismissed || listener.cursor >= end)
    const value = { subscriber: name, end, seq: listener.cursor }
    context.history.record({ ...at, type: listener.cursor >= end ? 'ok' : 'fail', value })
    listener.close()
  }
}
