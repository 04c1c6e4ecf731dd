import { J, R } from '../../src/chat/access-mode.ts'
import type { MeRow } from '../../src/chat/ask.ts'
import type { Command } from '../../src/chat/command.ts'
import type { TopicEvent } from '../../src/chat/event.ts'
import type { StoredMessage } from '../../src/chat/message-row.ts'
import { FlotillaClient, MessageList, Publisher } from '../../src/client/client.ts'
import type { CallOutcome } from '../../src/client/client.ts'
import type { ClientDeps } from '../../src/client/client-deps.ts'
import { clientTopicName, grpTopic, kindOf, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group } from '../conformance/topic.ts'
import { Truth } from './chaos-oracle.ts'
import type { Dice } from './chaos-time.ts'
import { alive, App, pass, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { edgesOf, Line } from './drawn-sockets.ts'
import { Client } from './world.ts'
import type { World } from './world.ts'

const channel = grpTopic(77, 89)

/** One call of `subscribe`, and what has come of it. */
interface Feed {
  readonly seqs: number[]
  /** How often its user had been put out before. */
  readonly outs: number
  state: 'asked' | 'open' | 'over'
  ended?: CallOutcome
}

/** A program of Ben. One part of it shows the topic in a list, and another handles each message once, from the first on. */
class Program {
  readonly line: Line
  readonly client: FlotillaClient
  readonly publisher: Publisher
  readonly list: MessageList
  readonly feeds: Feed[] = []
  readonly sent = new Map<string, CallOutcome | null>()
  /** Null while no component shows the list. */
  hide: (() => void) | null = null
  /** How often its user had been put out when the list was last shown. */
  outsOfList = 0
  readonly #name: string

  constructor(line: Line, dice: Dice, name: string) {
    const { time } = line.world
    const deps: ClientDeps = { clock: time, timers: time, random: dice, socket: line.open }
    this.line = line
    this.#name = name
    this.client = new FlotillaClient({ addresses: line.addresses, deps })
    this.publisher = new Publisher(this.client, deps)
    this.list = new MessageList(this.client, name, { deps, ...(dice.chance(30) && { since: 1 }) })
  }

  get seqs(): number[] {
    return this.feeds.flatMap(({ seqs }) => seqs)
  }

  toggle(outs: number): void {
    this.outsOfList = outs
    this.hide?.()
    this.hide = this.hide === null ? this.list.subscribe(() => {}) : null
  }

  /** Goes on behind the last message that it has handled. */
  async subscribe(outs: number): Promise<void> {
    const since = (this.seqs.at(-1) ?? 0) + 1
    const feed: Feed = { seqs: [], outs, state: 'asked' }
    this.feeds.push(feed)
    const { subscription } = await this.client.subscribe(this.#name, {
      since,
      data: ({ seq }) => feed.seqs.push(seq),
      ended: (ended) => Object.assign(feed, { ended, state: 'over' }),
    })
    if (feed.state === 'asked') feed.state = subscription === null ? 'over' : 'open'
  }

  async publish(text: string, noecho: boolean): Promise<void> {
    this.sent.set(text, null)
    this.sent.set(text, await this.publisher.publish(this.#name, text, { noecho }))
  }
}

class Library implements Story {
  readonly entities: readonly string[]
  readonly programs: readonly Program[]
  readonly #world: World
  readonly #dice: Dice
  readonly #topic: TopicName
  /** As Ben knows the topic. */
  readonly #name: string
  readonly #ben: UserId
  readonly #anns: App[]
  readonly #messages: ReadonlyMap<number, StoredMessage>
  /** What Ben has asked to delete for himself. It is back when he has left and returned (protocol.md 5.3). */
  readonly #hidden = new Set<number>()
  /** How often Ben has lost J or his membership. */
  #outs = 0
  /** The same when all was last quiet: the news of later ones may still come. -1 if he was out then. */
  #outsBefore = -1
  #count = 0

  constructor(world: World, dice: Dice, topic: TopicName, [ann, ben]: readonly UserId[]) {
    this.#world = world
    this.#dice = dice
    this.#topic = topic
    this.#ben = ben!
    this.#name = clientTopicName(topic, ben!, topic === channel)
    this.entities = [topic, topic, topic, topic, topic, ben!]
    this.#anns = [new App(world, 1 + dice.below(3), ann!, 'ann')]
    const edges = edgesOf(world)
    const lines = ['phone', 'desk'].map((name) => new Line(world, edges, name))
    this.programs = lines.map((line) => new Program(line, dice, this.#name))
    const truth = new Truth()
    this.#messages = truth.messages(topic)
    const { id, witnesses } = world.groupOf(topic)
    witnesses.push((entries) => entries.forEach((entry) => truth.committed(id, entry)))
    for (const { topics } of world.nodes)
      topics.overhearers.push((name, event) => name === topic && this.#follow(event))
  }

  #follow(event: TopicEvent): void {
    if (event.kind === 'closed') this.#outs++
    if (event.kind !== 'modes' || event.uid !== this.#ben) return
    if (!event.member || (event.want & event.given & J) === 0) this.#outs++
  }

  moves(): Move[] {
    if (this.#dice.chance(45)) return this.#movesOfAnn()
    const program = this.#dice.pick(this.programs)
    const moves = this.#dice.chance(35) ? program.line.troubles(this.#dice) : this.#movesOf(program)
    return moves.map(([what, play]) => [`${program.line.name} ${what}`, () => void play()])
  }

  get #recent(): number {
    return Math.max(1, this.#messages.size - this.#dice.below(4))
  }

  #movesOfAnn(): Move[] {
    const [dice, topic, user] = [this.#dice, this.#topic, this.#ben]
    const anew = ({ uid }: App, node: number) =>
      new App(this.#world, node, uid, `ann${this.#count++}`)
    const ann = alive(this.#anns, dice, anew)
    const ask = (what: string, command: Command): Move => [
      `ann ${what}`,
      () => ann.request(topic, command),
    ]
    if (!ann.isIn(topic)) return [ask('enters', { kind: 'sub' })]
    const times = dice.pick([1, 1, 2, 14])
    const write = (): void => {
      for (let left = times; left > 0; left--) ann.publish(topic, `${this.#count++}`)
    }
    if (dice.chance(45)) return [[`ann writes ${times}`, write]]
    const low = this.#recent
    const erase = ask(`erases ${low}`, { kind: 'del', what: 'msg', delseq: [{ low }], hard: true })
    const give = (mode: string) => ask(`gives ${mode}`, { kind: 'set', sub: { user, mode } })
    const remove = ask('removes', { kind: 'del', what: 'sub', user, hard: false })
    if (topic === channel)
      return [erase, erase, erase, dice.chance(50) ? give('N') : give('JRP'), remove]
    const end = topic === group ? remove : ask('quits', { kind: 'leave', unsub: true })
    const rights = [give(dice.pick(['N', 'JWPA', 'JWPA'])), give('JRWPA'), give('JRWPA')]
    return [erase, erase, erase, ...rights, end]
  }

  #movesOf(program: Program): Move[] {
    const [dice, name, { client }] = [this.#dice, this.#name, program]
    if ((program.feeds.at(-1)?.state ?? 'over') === 'over' && dice.chance(50))
      return [['subscribes', () => program.subscribe(this.#outsBefore)]]
    const toggle: Move = [
      program.hide ? 'hides the list' : 'shows the list',
      () => program.toggle(this.#outsBefore),
    ]
    if ((program.hide === null || program.list.current().ended) && dice.chance(60)) return [toggle]
    const [low, noecho, text] = [this.#recent, dice.chance(30), `${this.#count++}`]
    const write: Move = [`writes ${text} ${noecho}`, () => program.publish(text, noecho)]
    const hide = () => this.#hidden.add(low) && client.del(name, 'msg', { delseq: [{ low }] })
    const mode = dice.pick(['N', 'JWPA', 'JRWPA', 'JRWPA'])
    return [
      toggle,
      write,
      write,
      [`deletes ${low}`, hide],
      [`wants ${mode}`, () => client.set(name, { sub: { mode } })],
      ['quits', () => client.leave(name, true)],
    ]
  }

  async wrongs(): Promise<string[]> {
    const [world, topic, uid] = [this.#world, this.#topic, this.#ben]
    for (const { line } of this.programs) line.socket?.release()
    await pass(world, 5_000)
    const row = await truthOf<MeRow | null>(world, topic, { kind: 'row', uid })
    const isIn = row !== null && (topic !== channel || row.chan === true)
    const mode = isIn ? row.acs.want & row.acs.given : 0
    this.#outsBefore = (mode & J) === 0 ? -1 : this.#outs
    const history = (mode & (J | R)) === (J | R) ? await this.#history() : null
    return this.programs.flatMap((program) =>
      [
        ...this.#wrongsOfFeeds(program, mode, history),
        ...this.#wrongsOfList(program, mode, history),
        ...this.#wrongsOfSent(program),
      ].map((wrong) => `${program.line.name}: ${wrong}`),
    )
  }

  /** All that Ben can read now. */
  async #history(): Promise<number[]> {
    const reader = new Client(this.#world, 1, this.#ben, `new${this.#count++}`)
    reader.send(this.#topic, { kind: 'sub', again: true, attachOnly: true }, this.#name, 0)
    await pass(this.#world, 100)
    reader.gone()
    return reader.got.flatMap(({ data }) => data?.seq ?? [])
  }

  /** What a program has published with `noecho` comes only with a later message. */
  #owed({ sent }: Program, history: readonly number[]): number[] {
    const isEchoed = (seq: number): boolean => {
      const { noecho, content } = this.#messages.get(seq)!
      return !noecho || !sent.has(JSON.parse(content))
    }
    return history.slice(0, history.findLastIndex(isEchoed) + 1)
  }

  #wrongsOfFeeds(program: Program, mode: number, history: number[] | null): string[] {
    const { feeds, seqs } = program
    const found = seqs.some((seq, at) => seq <= seqs[at - 1]!) ? [`got ${seqs.join()}`] : []
    const { state, ended, outs } = feeds.at(-1) ?? {}
    if (ended !== undefined && outs === this.#outs) found.push(`ended with ${ended.code}`)
    if (state === 'asked') found.push('subscribe has not resolved')
    if (state !== 'open') return found
    if ((mode & J) === 0) found.push('the subscription has not ended')
    const lacked = this.#owed(program, history ?? []).filter(
      (seq) => !seqs.includes(seq) && !this.#hidden.has(seq),
    )
    return lacked.length > 0 ? [...found, `the subscription lacks ${lacked.join()}`] : found
  }

  #wrongsOfList(program: Program, mode: number, history: number[] | null): string[] {
    const { list, hide } = program
    const { messages, ended } = list.current()
    const seqs = messages.map(({ seq }) => seq)
    const found = seqs.some((seq, at) => seq <= seqs[at - 1]!) ? [`shows ${seqs.join()}`] : []
    if (hide === null) return found
    if (ended !== null && history !== null && program.outsOfList === this.#outs)
      found.push(`the list has ended with ${ended.code}`)
    if (ended !== null) return found
    if ((mode & J) === 0) found.push('the list has not ended')
    if (history === null) return found
    const isSure = (seq: number) => !this.#hidden.has(seq) || this.#outs === 0
    const lacked = this.#owed(program, history).filter((seq) => !seqs.includes(seq) && isSure(seq))
    const kept = seqs.filter((seq) => !history.includes(seq))
    if (lacked.length > 0) found.push(`the list lacks ${lacked.join()}`)
    if (kept.length > 0) found.push(`the list still shows ${kept.join()}`)
    return found
  }

  #wrongsOfSent({ sent }: Program): string[] {
    const found: string[] = []
    let last = 0
    for (const [text, outcome] of sent) {
      const stored = [...this.#messages].filter(([, { content }]) => content === `"${text}"`)
      const seqs = stored.map(([seq]) => seq).join()
      const told = outcome?.kind === 'ok' ? Number(outcome.params['seq']) : null
      const isTrue = outcome?.kind === 'fail' ? seqs === '' : told === null || seqs === `${told}`
      if (!isTrue || stored.length > 1)
        found.push(`${text} is ${outcome?.kind}, and stored as ${seqs}`)
      if (told !== null && told <= last) found.push(`${text} has overtaken another`)
      last = told ?? last
    }
    return found
  }
}

/**
 * Programs with the client library read and write, while their connections stall and break, messages are deleted, and their user loses
 * and regains rights. Each subscription has every message once and in order, or has ended for a reason. Each list shows what there is.
 */
export const library: Tell = async ({ world, uids, clients }, dice) => {
  const topic = dice.pick([group, group, channel, p2pName(uids[0]!, uids[1]!)])
  if (topic === channel) await clients[0]!.sub(channel, { create: 'chn' }, 'nch1')
  if (kindOf(topic) === 'p2p') await clients[0]!.sub(topic)
  for (const client of clients) client.gone()
  const story = new Library(world, dice, topic, uids)
  for (const { client, line } of story.programs) {
    void client.connect()
    void client.loginToken(line.token(uids[1]!))
    if (dice.chance(30)) void client.subscribe('me')
  }
  await pass(world, 300)
  return story
}
