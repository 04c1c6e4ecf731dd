import { modeText } from '../../src/chat/access-mode.ts'
import type { MeRow } from '../../src/chat/ask.ts'
import type { UserCard } from '../../src/chat/command.ts'
import { p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group } from '../conformance/topic.ts'
import type { Dice } from './chaos-time.ts'
import { pass, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { Outside } from './drawn-outside.ts'
import type { Outward } from './drawn-outside.ts'
import { administering } from './drawn-people.ts'
import { Talk } from './drawn-talk.ts'
import type { World } from './world.ts'

/** So long the event of a deleted message may still have its content, ms (integrating.md, and some steps of the clock). */
const contentMs = 2_300
const states: Record<string, string> = { suspended: 'susp', resumed: 'ok', deleted: 'del' }

/** The program of the operator keeps a copy of the topic and the accounts, from events alone. */
class Events implements Story {
  readonly entities: readonly string[]
  readonly #world: World
  readonly #dice: Dice
  readonly #uids: readonly UserId[]
  readonly #talk: Talk
  readonly #outside: Outside
  /** What each id has stood for. */
  readonly #handled = new Map<string, string>()
  readonly #members = new Map<string, string>()
  readonly #states = new Map<string, string>()
  readonly #messages = new Set<number>()
  #last = 0
  readonly #found: string[] = []

  constructor(world: World, dice: Dice, topic: TopicName, uids: readonly UserId[]) {
    this.#world = world
    this.#dice = dice
    this.#uids = uids
    this.entities = [topic, topic, topic, ...uids]
    this.#talk = new Talk(world, dice, topic, uids)
    this.#outside = new Outside(world, dice, 'hooks', (it) => this.#take(it))
  }

  async begin(): Promise<this> {
    await pass(this.#world, 0)
    for (const uid of this.#uids) this.#members.set(uid, await this.#rightsOf(uid))
    return this
  }

  moves(): Move[] {
    const [dice, world] = [this.#dice, this.#world]
    if (dice.chance(70)) return this.#talk.moves()
    if (dice.chance(55)) return this.#outside.moves()
    const { topic } = this.#talk
    const { close, resume, suspend, give } = administering(world, dice, this.#uids, topic)
    if (dice.chance(5)) return [close]
    const { id, lead } = world.groupOf(topic)
    const since = world.time.now() - dice.pick([1_000, 20_000])
    const replay = () => void world.node(lead).partition(id).deliveries?.replay(since)
    return [resume, resume, resume, suspend, give, ['replay', replay], ['replay', replay]]
  }

  async wrongs(): Promise<string[]> {
    const found = this.#found
    const compare = (what: string, copy: string | number, truth: string | number): void => {
      if (copy !== truth) found.push(`${what}: the program has ${copy}, and not ${truth}`)
    }
    if (!(await this.#outside.recovers())) return found
    for (const uid of this.#uids) {
      const card = await truthOf<UserCard | null>(this.#world, uid, { kind: 'card' })
      compare(`the account ${uid}`, this.#states.get(uid) ?? 'ok', card?.state ?? 'del')
      compare(`the member ${uid}`, this.#members.get(uid) ?? '', await this.#rightsOf(uid))
    }
    const { said } = this.#talk
    const kept = said.filter(({ goneAt }) => goneAt === Infinity).map(({ seq }) => seq)
    compare('messages', [...this.#messages].join(), kept.join())
    compare('the last message', this.#last, said.length)
    return [...found, ...this.#outside.wrongs()]
  }

  async #rightsOf(uid: UserId): Promise<string> {
    const row = await truthOf<MeRow | null>(this.#world, this.#talk.topic, { kind: 'row', uid })
    return row === null ? '' : `${modeText(row.acs.want)} ${modeText(row.acs.given)}`
  }

  #take({ id, type, data, isTaken }: Outward): void {
    const { content, deleted, ...facts } = data
    if (type === 'message.created') this.#judgeContent(data.seq, content)
    if (!isTaken) return
    const [event, known] = [JSON.stringify([type, facts]), this.#handled.get(id)]
    this.#handled.set(id, event)
    if (known !== undefined)
      return void (known === event || this.#found.push(`${id} is two events`))
    const [kind, what = ''] = type.split('.')
    if (kind === 'deliveries') this.#found.push(event)
    if (kind === 'account') this.#states.set(data.user, states[what]!)
    if (data.topic !== this.#talk.topic) return
    if (kind === 'member') this.#member(what, data)
    if (kind === 'topic') this.#messages.clear()
    if (type === 'message.created') {
      if (data.seq !== ++this.#last) this.#found.push(`${data.seq} comes as number ${this.#last}`)
      if (deleted !== true) this.#messages.add(data.seq)
    }
    for (const { low, hi = low + 1 } of data.ranges ?? [])
      for (let seq = low; seq < hi; seq++) this.#messages.delete(seq)
  }

  #member(what: string, { user, want, given }: Record<string, string>): void {
    const isMember = Boolean(this.#members.get(user!))
    if (isMember === (what === 'joined'))
      this.#found.push(`${user} has ${what}, and was ${isMember ? 'a' : 'no'} member`)
    this.#members.set(user!, what === 'left' ? '' : `${want} ${given}`)
  }

  #judgeContent(seq: number, content: string | undefined): void {
    const { text, goneAt } = this.#talk.said[seq - 1]!
    const goneMs = this.#world.time.now() - goneAt
    if (content === undefined ? goneMs < 0 : content !== text || goneMs > contentMs)
      this.#found.push(`${seq} comes as ${content}, ${goneMs} ms after its deletion`)
  }
}

/**
 * People write, delete, join and are banned, while the hook is slow, down or loses its answers, and events are replayed.
 * A program that handles each id once ends with a true copy, and reads nothing that was deleted (integrating.md).
 */
export const events: Tell = ({ world, uids, clients }, dice) => {
  const isChat = dice.chance(40)
  const topic = isChat ? p2pName(uids[0]!, uids[1]!) : group
  for (const client of clients) client.gone()
  return new Events(world, dice, topic, isChat ? uids.slice(0, 2) : uids).begin()
}
