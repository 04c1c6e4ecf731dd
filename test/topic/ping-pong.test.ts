import { expect, test } from 'vitest'
import { Prng } from '../../jepsen-lite/prng.ts'
import { clientTopicName, meTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { sliceMs } from '../../src/limits.ts'
import { LateLinks } from './late-links.ts'
import { account, Client, World } from './world.ts'
import type { WorldGroup } from './world-group.ts'

// Chats in which nothing is sent until the last thing has arrived, while leads move. No later event can show a gap.

const [first = 1, last = 3] = (process.env['CHAOS_SEEDS'] ?? '')
  .split('-')
  .filter(Boolean)
  .map(Number)
const seeds = Array.from({ length: last - first + 1 }, (_, i) => first + i)

const nodes = [1, 2, 3]
const stepMs = 5
/** A round has trouble for so long, and then so much time to recover, ms. */
const [troubleMs, calmMs] = [300, 1_000]

/** Names what it waits for, once for each look. */
type Story = Generator<string, void>

function* until(what: string, isThere: () => boolean): Story {
  while (!isThere()) yield what
}

/** A `{sub}` that would make a member may get 504. */
function* attach(client: Client, topic: TopicName): Story {
  for (;;) {
    const id = client.send(topic, { kind: 'sub' })
    yield* until(`the answer to ${id}`, () => client.answer(id) !== undefined)
    if (client.answer(id).code < 400) return
  }
}

function* talk(writer: Client, reader: Client, topic: TopicName, seq: number): Story {
  writer.publish(topic, 'hello')
  yield* until(`message ${seq}`, () => reader.data(topic).at(-1)?.[0] === seq)
  const name = clientTopicName(topic, writer.uid)
  for (const what of ['recv', 'read'] as const) {
    reader.send(topic, { kind: 'note', what, seq })
    yield* until(`${what} ${seq}`, () =>
      writer.got.some(({ info }) => info?.topic === name && info.what === what && info.seq === seq),
    )
  }
}

class Run {
  readonly #random: Prng
  readonly #world: World
  readonly #links: LateLinks
  /** Their leaders are handing over, and take no proposals. */
  readonly #moving = new Set<WorldGroup>()
  readonly #people: Client[] = []
  readonly #seqs = new Map<TopicName, number>()

  /** Steps of trouble that are still to come. */
  #troubles = 0
  /** Time passes in the middle of a turn, so owners leave work for later ones. */
  #isStarved = false

  constructor(seed: number) {
    this.#random = new Prng(seed)
    const aheadMs = nodes.map(() => (seed % 2 === 0 ? this.#random.below(4_000) : 0))
    this.#world = new World(
      nodes.length,
      undefined,
      seed % 3 === 0 ? 1 : 2,
      undefined,
      undefined,
      aheadMs,
    )
    this.#links = new LateLinks(this.#world)
    const { time } = this.#world
    time.monotonic = () => {
      if (this.#isStarved && this.#random.chance(0.003)) time.work(sliceMs)
      return time.now()
    }
    for (const group of this.#world.groups) {
      const propose = group.propose.bind(group)
      group.propose = (...it) =>
        this.#moving.has(group) ? { error: 'not-leader' } : propose(...it)
    }
  }

  /** Returns what somebody has waited for in vain. */
  async play(): Promise<string[]> {
    await this.#world.start(1)
    for (let i = 0; i < 9; i++) {
      const uid = userIdFromHalves(1, i + 1)
      await account(this.#world, 1, uid, `user${i}`)
      const client = new Client(this.#world, this.#random.pick(nodes), uid, `s${i}`)
      if (this.#random.chance(0.6)) await client.sub(meTopic(uid))
      this.#people.push(client)
    }
    for (let round = 0; round < 12; round++) {
      const missed = await this.#round()
      if (missed.length > 0) return missed.map((what) => `round ${round}: ${what}`)
    }
    return []
  }

  async #round(): Promise<string[]> {
    const { time } = this.#world
    const calmAt = time.now() + troubleMs
    const pairs = this.#people.flatMap((one, i) =>
      this.#people.slice(0, i).map((other) => [one, other] as const),
    )
    const chats = new Map(
      this.#random
        .shuffled(pairs)
        .slice(0, 8)
        .map((pair) => [this.#chat(...pair, calmAt), '']),
    )
    for (let count = 1 + this.#random.below(3); count > 0; count--)
      this.#within(troubleMs, () => this.#handOver(this.#random.pick(this.#world.groups.slice(1))))
    for (let count = this.#random.below(12); count > 0; count--)
      this.#within(troubleMs, () => this.#delay())
    this.#isStarved = this.#random.chance(0.5)
    while (time.now() < calmAt + calmMs && (chats.size > 0 || this.#troubles > 0)) {
      this.#isStarved &&= time.now() < calmAt
      for (const story of chats.keys()) {
        const { value } = story.next()
        if (value === undefined) chats.delete(story)
        else chats.set(story, value)
      }
      for (let turns = 1 + this.#random.below(3); turns > 0; turns--) {
        time.advance(0)
        for (let i = 0; i < 4; i++) await Promise.resolve()
      }
      time.advance(stepMs)
    }
    return [...chats.values()]
  }

  /** Their chat is new, or they open it again, or it is open still. */
  *#chat(one: Client, other: Client, calmAt: number): Story {
    const { time } = this.#world
    const topic = p2pName(one.uid, other.uid)
    while (this.#random.chance(0.95) && time.now() < calmAt) yield 'its beginning'
    for (const client of [one, other]) yield* attach(client, topic)
    do {
      const seq = (this.#seqs.get(topic) ?? 0) + 1
      this.#seqs.set(topic, seq)
      const [writer, reader] = this.#random.shuffled([one, other])
      for (const what of talk(writer!, reader!, topic, seq)) yield `${what} in ${topic}`
      if (this.#random.chance(0.3)) {
        writer!.send(topic, { kind: 'leave', unsub: false })
        yield* attach(writer!, topic)
      }
    } while (time.now() < calmAt)
    for (const client of [one, other])
      if (this.#random.chance(0.5)) client.send(topic, { kind: 'leave', unsub: false })
  }

  /** The old owner may learn of it before its last entries have committed, or long after. */
  #handOver(group: WorldGroup): void {
    if (this.#moving.has(group)) return
    this.#moving.add(group)
    group.commits = this.#random.chance(0.5)
    this.#within(this.#random.pick([0, 20, 150]), () => {
      const old = this.#world.node(group.lead).partition(group.id)
      const term = ++group.term
      group.lead = this.#random.pick(nodes.filter((node) => node !== group.lead))
      const follow = () => void (old.term < term && old.follow(term, group.lead))
      if (this.#random.chance(0.6)) follow()
      else this.#within(100, follow)
      group.endTerm(true)
      group.commits = true
      this.#within(30, () => {
        this.#moving.delete(group)
        this.#world.node(group.lead).partition(group.id).lead(term)
      })
    })
  }

  /** A link is slow, or a node has no core and reads none. Sometimes one of them breaks. */
  #delay(): void {
    const to = this.#random.pick(nodes)
    const senders = this.#random.chance(0.3) ? nodes : [this.#random.pick(nodes)]
    for (const from of senders) this.#links.hold(from, to)
    for (const from of senders) this.#within(150, () => this.#links.release(from, to))
    const from = this.#random.pick(senders)
    if (from !== to && this.#random.chance(0.1))
      this.#within(150, () => this.#links.reset(from, to))
  }

  #within(ms: number, task: () => void): void {
    this.#troubles++
    this.#world.time.after(this.#random.below(ms + 1), () => {
      this.#troubles--
      task()
    })
  }
}

test('while leads move, the last message and the last mark of a chat arrive', async () => {
  for (const seed of seeds) expect(await new Run(seed).play(), `seed ${seed}`).toEqual([])
}, 600_000)
