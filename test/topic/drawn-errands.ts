import type { Command } from '../../src/chat/command.ts'
import type { ScheduledMessage } from '../../src/chat/scheduled.ts'
import { FlotillaClient } from '../../src/client/client.ts'
import type { CallOutcome, Data } from '../../src/client/client.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group } from '../conformance/topic.ts'
import type { Dice } from './chaos-time.ts'
import { Annals } from './drawn-annals.ts'
import { alive, App, idle, pass, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { edgesOf, Line } from './drawn-sockets.ts'
import type { World } from './world.ts'

const words = ['apple', 'berry', 'cherry']
/** So short that tokens end during a story, s. */
const tokenLifetimeS = 240

/** A message for later, and what its program was told. */
interface Plan {
  readonly text: string
  readonly time: number
  outcome?: CallOutcome
  id?: string | null
  /** Undefined: it has no outcome yet. */
  readonly cancels: (CallOutcome['kind'] | undefined)[]
}

interface Program {
  readonly line: Line
  readonly client: FlotillaClient
  /** How often it has lost its connection, and its login. */
  readonly lost: { connections: number; logins: number }
}

class Errands implements Story {
  readonly entities: readonly string[]
  readonly #world: World
  readonly #dice: Dice
  readonly #ben: UserId
  readonly #anns: App[]
  readonly #annals: Annals
  readonly #programs: readonly Program[]
  readonly #plans: Plan[] = []
  /** By seq: each message gets one. */
  readonly #reactions = new Map<number, CallOutcome | null>()
  readonly #found: string[] = []
  #count = 0

  constructor(world: World, dice: Dice, [ann, ben]: readonly UserId[]) {
    this.#world = world
    this.#dice = dice
    this.#ben = ben!
    this.entities = [group, group, group, ben!]
    this.#anns = [new App(world, 1 + dice.below(3), ann!, 'ann')]
    this.#annals = new Annals(world, group)
    const edges = edgesOf(world, { tokenLifetimeS })
    this.#programs = ['phone', 'desk'].map((name) => this.#begin(new Line(world, edges, name)))
  }

  #begin(line: Line): Program {
    const { time } = this.#world
    const lost = { connections: 0, logins: 0 }
    const client = new FlotillaClient({
      addresses: line.addresses,
      longPauses: line.name === 'phone',
      deps: {
        clock: time.ahead(this.#dice.pick([0, 0, 3_600_000, -3_600_000])),
        timers: time,
        random: this.#dice,
        socket: line.open,
      },
      events: { lost: () => lost.connections++, loggedOut: () => lost.logins++ },
    })
    void client.connect()
    void client.loginToken(line.token(this.#ben))
    for (const topic of ['me', group]) void client.subscribe(topic)
    return { line, client, lost }
  }

  moves(): Move[] {
    if (this.#dice.chance(25)) return this.#movesOfAnn()
    const { line, client } = this.#dice.pick(this.#programs)
    const moves = this.#dice.chance(35) ? line.troubles(this.#dice) : this.#movesOf(client)
    return moves.map(([what, play]) => [`${line.name} ${what}`, () => void play()])
  }

  get #text(): string {
    return `${this.#dice.pick(words)} ${this.#count++}`
  }

  get #recent(): number {
    return Math.max(1, this.#annals.messages.size - this.#dice.below(6))
  }

  #movesOfAnn(): Move[] {
    const [dice, user, low] = [this.#dice, this.#ben, this.#recent]
    const anew = ({ uid }: App, node: number) =>
      new App(this.#world, node, uid, `ann${this.#count++}`)
    const ann = alive(this.#anns, dice, anew)
    const ask = (what: string, it: Command): Move => [`ann ${what}`, () => ann.request(group, it)]
    if (!ann.isIn(group)) return [ask('enters', { kind: 'sub' })]
    const times = dice.pick([1, 3, 14])
    const write: Move = [
      `ann writes ${times}`,
      () => Array.from({ length: times }, () => ann.publish(group, this.#text)),
    ]
    const mode = dice.pick(['JRPA', 'JRWPA', 'JRWPA'])
    return [
      write,
      write,
      ask(`erases ${low}`, { kind: 'del', what: 'msg', delseq: [{ low }], hard: true }),
      ask(`gives ${mode}`, { kind: 'set', sub: { user, mode } }),
    ]
  }

  #movesOf(client: FlotillaClient): Move[] {
    const [dice, text, seq] = [this.#dice, this.#text, this.#recent]
    const [inMs, word] = [dice.pick([300, 3_000, 6_000, 60_000]), dice.pick(words)]
    const query = { limit: dice.pick([2, 5, 20]), ...(dice.chance(40) && { before: seq }) }
    const schedule: Move = [`schedules ${text} ${inMs}`, () => this.#schedule(client, text, inMs)]
    const moves: Move[] = [
      schedule,
      schedule,
      ['lists', () => this.#list(client, dice.pick(['me', group]))],
      [`searches ${word}`, () => this.#search(client, word, query)],
      [`searches all for ${word}`, () => this.#searchAll(client, word, query.limit)],
      ['reads', () => this.#read(client, query)],
    ]
    if (!this.#reactions.has(seq)) moves.push([`reacts to ${seq}`, () => this.#react(client, seq)])
    for (const plan of this.#plans.filter(({ id }) => id).slice(-2))
      moves.push([`cancels ${plan.text}`, () => this.#cancel(client, plan)])
    return moves
  }

  async #schedule(client: FlotillaClient, text: string, inMs: number): Promise<void> {
    const plan: Plan = { text, time: this.#world.time.now() + inMs, cancels: [] }
    const options = { deadlineMs: this.#dice.pick([1_000, 8_000]) }
    this.#plans.push(plan)
    Object.assign(plan, await client.schedule(group, text, new Date(plan.time), options))
  }

  async #cancel(client: FlotillaClient, plan: Plan): Promise<void> {
    const at = plan.cancels.push(undefined) - 1
    const { kind, code } = await client.cancelScheduled(group, plan.id!)
    plan.cancels[at] = kind
    if (code === 404 && this.#mustWait(plan)) this.#found.push(`${plan.text} is not found`)
  }

  async #react(client: FlotillaClient, seq: number): Promise<void> {
    this.#reactions.set(seq, null)
    this.#reactions.set(seq, (await client.set(group, { react: { seq, val: '👍' } })).outcome)
  }

  #sent({ text }: Plan): number {
    return [...this.#annals.messages.values()].filter((it) => it.content === `"${text}"`).length
  }

  #mustWait(plan: Plan): boolean {
    const isWanted = plan.cancels.every((kind) => kind === 'fail')
    return plan.outcome?.kind === 'ok' && isWanted && this.#sent(plan) === 0
  }

  async #list(client: FlotillaClient, topic: string): Promise<void> {
    const waiting = this.#plans.filter((it) => this.#mustWait(it))
    const gone = this.#plans.filter((it) => it.cancels.includes('ok') || this.#sent(it) > 0)
    const { outcome, messages, isAll } = await client.listScheduled(topic)
    const isListed = ({ text }: Plan) => messages.some(({ content }) => content === text)
    for (const { text } of gone.filter(isListed)) this.#found.push(`${text} is still listed`)
    for (const plan of outcome.kind === 'ok' && isAll ? waiting : [])
      if (!isListed(plan) && this.#mustWait(plan)) this.#found.push(`${plan.text} is not listed`)
  }

  /** The result judges an answer: it must have all of `word` from a number on, and below `before`, that were there all the time. */
  #judge(what: string, word: string, before = Infinity) {
    const { stored, messages } = this.#annals
    const fits = (seq: number) => seq < before && messages.get(seq)!.content.includes(word)
    const [there, last] = [[...stored].filter(fits), messages.size]
    return ({ kind }: CallOutcome, got: readonly Data[], since: number): void => {
      const seqs = got.map(({ seq }) => seq)
      const lacked = there.filter((seq) => seq >= since && stored.has(seq) && !seqs.includes(seq))
      const wrong = seqs.filter((seq) => (seq > last ? !fits(seq) : !there.includes(seq)))
      if (kind === 'ok' && lacked.length + wrong.length > 0)
        this.#found.push(`${what} has ${seqs.join()}, but not ${lacked.join()}`)
    }
  }

  async #search(client: FlotillaClient, word: string, query: { before?: number }): Promise<void> {
    const judge = this.#judge('a search', word, query.before)
    const { outcome, messages, before = 0 } = await client.search(group, word, query)
    judge(outcome, messages, before)
  }

  async #searchAll(client: FlotillaClient, word: string, limit: number): Promise<void> {
    const judge = this.#judge('a search in all', word)
    const { outcome, messages, isAll } = await client.searchAll(word, limit)
    judge(outcome, messages, isAll ? 0 : Math.min(...messages.map(({ seq }) => seq)))
  }

  /** What a search finds meanwhile comes the same way as the page. */
  async #read(client: FlotillaClient, query: { before?: number }): Promise<void> {
    const judge = this.#judge('a page', '', query.before)
    const { outcome, messages } = await client.history(group, query)
    judge(outcome, messages, messages[0]?.seq ?? Infinity)
  }

  async wrongs(): Promise<string[]> {
    const world = this.#world
    for (const { line } of this.#programs) line.releaseAll()
    await pass(world, 9_000)
    const found = [...this.#found, ...(await this.#wrongPlans()), ...this.#wrongReactions()]
    if (this.#dice.chance(15)) found.push(...(await this.#night()))
    for (const { line, client, lost } of this.#programs) {
      if (lost.logins > 0 || client.user === null) found.push(`${line.name} is logged out`)
      if (!client.isReady) found.push(`${line.name} is not ready`)
    }
    return found
  }

  async #wrongPlans(): Promise<string[]> {
    const ask = { kind: 'scheduled', uid: this.#ben } as const
    const sentBefore = this.#plans.map((it) => this.#sent(it))
    const waiting = await truthOf<readonly ScheduledMessage[]>(this.#world, group, ask)
    return this.#plans.flatMap((plan, at) => {
      const { text, outcome, cancels } = plan
      const listed = waiting.filter(({ content }) => content === `"${text}"`).length
      const count = listed > 0 ? listed + sentBefore[at]! : this.#sent(plan)
      const done = cancels.filter((kind) => kind === 'ok').length
      const isOwed = outcome?.kind === 'ok' && cancels.every((kind) => kind === 'fail')
      const most = outcome?.kind === 'fail' ? 0 : 1 - done
      const isTrue = outcome !== undefined && count <= most && count >= Number(isOwed)
      if (isTrue && !cancels.includes(undefined)) return []
      return `${text} is ${outcome?.kind}, cancelled [${cancels.join()}], and there ${count} times`
    })
  }

  #wrongReactions(): string[] {
    return [...this.#reactions].flatMap(([seq, outcome]) => {
      const isThere = this.#annals.reactions.has(`${seq} ${this.#ben}`)
      const isTrue = outcome !== null && outcome.kind !== (isThere ? 'fail' : 'ok')
      return isTrue ? [] : `the reaction to ${seq} is ${outcome?.kind} ${outcome?.code}`
    })
  }

  /** Nothing happens for longer than a token lasts. Then the connections break. */
  async #night(): Promise<string[]> {
    const before = this.#programs.map(({ lost }) => lost.connections)
    await idle(this.#world, 1_500 * tokenLifetimeS)
    const broken = this.#programs.filter(({ lost }, at) => lost.connections > before[at]!)
    const found = broken.map(({ line }) => `${line.name} has lost its connection at night`)
    for (const { client } of this.#programs) client.reconnect()
    await pass(this.#world, 1_000)
    for (const { line } of this.#programs)
      if (line.sockets.size > 1) found.push(`${line.name} has ${line.sockets.size} connections`)
    return found
  }
}

/**
 * Programs with the client library schedule, cancel, react and search, while their connections stall and break and their clocks are
 * wrong. Each outcome is true, and nothing is done twice. They stay logged in, although their tokens end.
 */
export const errands: Tell = async ({ world, uids, clients }, dice) => {
  for (const client of clients) client.gone()
  const story = new Errands(world, dice, uids)
  await pass(world, 300)
  return story
}
