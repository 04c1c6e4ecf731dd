import type { StoredMessage } from '../../src/chat/message-row.ts'
import { newProducer } from '../../src/client/until-known.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group } from '../conformance/topic.ts'
import { Annals } from './drawn-annals.ts'
import type { Dice } from './chaos-time.ts'
import { alive, App, idle, pass, perNode } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { PollNode } from './drawn-relays.ts'
import type { Exchange } from './drawn-relays.ts'
import { tokenOf } from './drawn-sockets.ts'
import { Client } from './world.ts'
import type { World } from './world.ts'

/** The longest that a session outlives its client, ms: it has two minutes to take what waits. */
const goneMs = 190_000

/** One session of a client that polls. It begins anew after any request that fails (protocol.md 1.4). */
class Poller {
  readonly name: string
  readonly session: NonNullable<PollNode['latest']>
  readonly got: string[] = []
  /** The ids of the messages that a node has taken, in their order. */
  readonly taken: string[] = []
  /** Those that were sent twice. */
  readonly repeated = new Set<string>()
  readonly polls = new Set<Exchange>()
  /** The status that has ended it. 0: no answer. */
  end: number | null = null
  isResting = false
  readonly #pick: () => PollNode
  readonly #outbox: { readonly id: string; readonly text: string }[] = []
  #sending: Exchange | null = null
  #sid = ''

  constructor(name: string, pick: () => PollNode, first = pick()) {
    this.name = name
    this.#pick = pick
    first.request('', '', (_, body) => (this.#sid = JSON.parse(body).ctrl.params.sid))
    this.session = first.latest!
  }

  get isSending(): boolean {
    return this.#sending !== null
  }

  get frames(): any[] {
    return this.got.map((it) => JSON.parse(it))
  }

  poll(): void {
    this.isResting = false
    const exchange = this.#pick().request(this.#sid, '', (status, body) => {
      this.polls.delete(exchange)
      if (status !== 200) return this.vanish(status)
      if (body !== '') this.got.push(body)
      if (this.polls.size === 0 && !this.isResting) this.poll()
    })
    this.polls.add(exchange)
  }

  giveUp(): void {
    for (const exchange of this.polls) exchange.giveUp()
    this.polls.clear()
    this.isResting = true
  }

  say(verb: string, body: { readonly id: string; [key: string]: unknown }, extra?: object): void {
    this.#outbox.push({ id: body.id, text: JSON.stringify({ [verb]: body, extra }) })
    if (!this.isSending) this.#send()
  }

  sendAgain(): void {
    this.repeated.add(this.#outbox[0]!.id)
    this.#sending!.giveUp()
    this.#send()
  }

  vanish(status = 0): void {
    this.end ??= status
    this.giveUp()
    this.#sending?.giveUp()
  }

  #send(): void {
    this.#sending = null
    if (this.#outbox.length === 0) return
    this.#sending = this.#pick().request(this.#sid, this.#outbox[0]!.text, (status) => {
      if (status !== 200) return this.vanish(status)
      this.taken.push(this.#outbox.shift()!.id)
      this.#send()
    })
  }
}

class Polls implements Story {
  readonly entities: readonly string[]
  readonly #world: World
  readonly #dice: Dice
  readonly #ben: UserId
  readonly #anns: App[]
  readonly #nodes: readonly PollNode[]
  readonly #messages: ReadonlyMap<number, StoredMessage>
  readonly #pollers: Poller[]
  /** Those that are not yet judged for the last time, and how often links had gone down when they began. */
  readonly #downsBefore = new Map<Poller, number>()
  readonly #timersBefore: number
  #downs = 0
  #count = 0

  constructor(world: World, dice: Dice, [ann, ben]: readonly UserId[]) {
    this.#world = world
    this.#dice = dice
    this.#ben = ben!
    this.entities = [group, group, group, ben!]
    this.#anns = [new App(world, 1 + dice.below(3), ann!, 'ann')]
    this.#messages = new Annals(world, group).messages
    this.#timersBefore = world.time.waiting
    const first = [...world.nodes]
    const down = () => this.#downs++
    this.#nodes = perNode(world, (node) => new PollNode(world, node, first.includes(node), down))
    world.onRestart.push(down)
    this.#pollers = [this.#begin(), this.#begin(), this.#begin()]
  }

  /** Its balancer gives each request to any node, or most of them to one. */
  #begin(): Poller {
    const [dice, nodes] = [this.#dice, this.#nodes]
    const [usual, percent] = [dice.below(3), dice.pick([0, 70, 100])]
    const pick = () => nodes[dice.chance(percent) ? usual : dice.below(3)]!
    const poller = new Poller(`p${this.#count++}`, pick, dice.pick(nodes))
    const secret = tokenOf(nodes[0]!.edge, this.#ben)
    this.#downsBefore.set(poller, this.#downs)
    poller.poll()
    poller.say('hi', { id: 'hi', ver: '0.25' })
    poller.say('login', { id: 'login', scheme: 'token', secret })
    poller.say('sub', { id: 'sub', topic: group }, { cursor: Math.max(0, this.#messages.size - 3) })
    return poller
  }

  moves(): Move[] {
    const dice = this.#dice
    if (dice.chance(35)) return [this.#moveOfAnn()]
    const at = dice.below(this.#pollers.length)
    const poller = this.#pollers[at]!
    const move = (what: string, play: () => unknown): Move => [`${poller.name} ${what}`, play]
    if (poller.end !== null) return [move('begins anew', () => (this.#pollers[at] = this.#begin()))]
    if (dice.chance(3)) return [move('vanishes', () => poller.vanish())]
    if (poller.isSending && poller.taken.includes('sub') && dice.chance(30))
      return [move('sends again', () => poller.sendAgain())]
    if (poller.isResting && dice.chance(60)) return [move('goes on', () => poller.poll())]
    const write = (): void => {
      const [id, { time }] = [`m${this.#count++}`, this.#world]
      const deps = { clock: time, timers: time, random: dice }
      const producer = newProducer({ clusterTime: time.now() - 5_000 }, deps)
      poller.say('pub', { id, topic: group, content: id }, { producer, n: 1 })
    }
    const again = move('gives up and polls', () => [poller.giveUp(), poller.poll()])
    return [
      again,
      again,
      move('gives up', () => poller.giveUp()),
      move('polls twice', () => poller.poll()),
      move('rests', () => (poller.isResting = true)),
      move('writes', write),
      move('writes twice', () => [write(), write()]),
    ]
  }

  #moveOfAnn(): Move {
    const anew = ({ uid }: App, node: number) =>
      new App(this.#world, node, uid, `ann${this.#count++}`)
    const ann = alive(this.#anns, this.#dice, anew)
    if (!ann.isIn(group)) return ['ann enters', () => ann.request(group, { kind: 'sub' })]
    const times = this.#dice.pick([1, 2, 2, 3, 14])
    const write = (): void => {
      for (let left = times; left > 0; left--) ann.publish(group, `${this.#count++}`)
    }
    return [`ann writes ${times}`, write]
  }

  async wrongs(): Promise<string[]> {
    for (const it of this.#pollers) if (it.end === null && it.isResting) it.poll()
    if (this.#dice.chance(20)) await idle(this.#world, 70_000) // longer than a poll is held
    // A node that was not reached is asked again. Then each poll brings one message.
    await pass(this.#world, 1_000)
    for (let before = -1; before < this.#gotten; await pass(this.#world, 600)) before = this.#gotten
    const found: string[] = []
    for (const [poller, downs] of this.#downsBefore) {
      const wrongs = [...this.#wrongsOfFrames(poller), ...this.#wrongsOfSent(poller)]
      const hasEntered = poller.frames.some(({ ctrl }) => ctrl?.id === 'sub' && ctrl.code === 200)
      if (poller.end === 403 && downs === this.#downs && hasEntered) wrongs.push('ends for nothing')
      if (poller.end !== null) this.#downsBefore.delete(poller)
      found.push(...wrongs.map((wrong) => `${poller.name} ${wrong}`))
    }
    return found.length === 0 && this.#dice.chance(15) ? this.#leaks() : found
  }

  get #gotten(): number {
    return this.#pollers.reduce((sum, { got }) => sum + got.length, 0)
  }

  #wrongsOfFrames({ got, frames, session, end }: Poller): string[] {
    const at = got.findIndex((frame, i) => frame !== session.frames[i])
    if (at >= 0) return [`got ${got[at]} in place of ${session.frames[at]}`]
    const seqs = frames.flatMap(({ data }) => data?.seq ?? [])
    if (seqs.some((seq, i) => seq !== seqs[0] + i)) return [`got ${seqs.join()}`]
    if (end !== null) return []
    if (!session.poll.isOpen) return ['is not told of its end']
    if (got.length < session.frames.length) return [`lacks ${session.frames[got.length]}`]
    return (seqs.at(-1) ?? Infinity) < this.#messages.size ? [`has only ${seqs.at(-1)}`] : []
  }

  #wrongsOfSent({ taken, repeated, frames, end, isSending }: Poller): string[] {
    const found = end === null && isSending ? ['still sends'] : []
    let last = 0
    for (const id of taken) {
      const answers = frames.filter(({ ctrl }) => ctrl?.id === id).length
      if (end === null && answers === 0) found.push(`has no answer to ${id}`)
      if (repeated.has(id)) continue
      if (answers > 1) found.push(`has ${answers} answers to ${id}`)
      const [seq] = [...this.#messages].find(([, { content }]) => content === `"${id}"`) ?? []
      if (seq !== undefined && seq < last) found.push(`has ${id} stored too early`)
      last = seq ?? last
    }
    return found
  }

  /** All clients vanish. */
  async #leaks(): Promise<string[]> {
    const world = this.#world
    for (const poller of this.#pollers) poller.vanish()
    await idle(world, goneMs)
    const found = this.#nodes.flatMap(({ left }, at) => left.map((it) => `${at + 1} has ${it}`))
    const timers = world.time.waiting - this.#timersBefore
    if (timers > 0) found.push(`${timers} timers are left`)
    const ann = new Client(world, 1, this.#anns[0]!.uid, `new${this.#count++}`)
    await ann.sub(group)
    const { sub } = await ann.ask(group, { kind: 'get', query: { what: ['sub'] } })
    ann.gone()
    return sub.find(({ user }: any) => user === this.#ben).online
      ? [...found, 'ben is online']
      : found
  }
}

/**
 * Clients poll and send through any node. They give requests up, double and repeat them, rest and vanish. Each gets all that its session
 * sends, once and in order, until it is told of the end. What it sends keeps its order. Nothing stays of those who have gone.
 */
export const polls: Tell = async ({ world, uids, clients }, dice) => {
  for (const client of clients) client.gone()
  const story = new Polls(world, dice, uids)
  await pass(world, 300)
  return story
}
