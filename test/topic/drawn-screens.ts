import { J, R } from '../../src/chat/access-mode.ts'
import type { MeRow } from '../../src/chat/ask.ts'
import type { Command, UserCard } from '../../src/chat/command.ts'
import { editedBy } from '../../src/chat/edits.ts'
import type { TopicEvent } from '../../src/chat/event.ts'
import type { StoredMessage } from '../../src/chat/message-row.ts'
import { FlotillaClient } from '../../src/client/client.ts'
import type { Data } from '../../src/client/client.ts'
import type { ClientDeps } from '../../src/client/client-deps.ts'
import { deletedBy } from '../../src/client/deletions.ts'
import type { ServerObject } from '../../src/client/protocol.ts'
import { clientTopicName, grpTopic, kindOf, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group } from '../conformance/topic.ts'
import { Truth } from './chaos-oracle.ts'
import type { Dice } from './chaos-time.ts'
import { alive, App, pass, truthOf } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { Pane } from './drawn-panes.ts'
import type { Found } from './drawn-panes.ts'
import { edgesOf, Line } from './drawn-sockets.ts'
import { Client } from './world.ts'
import type { World } from './world.ts'

const channel = grpTopic(77, 89)

/** An app of Ben that shows one topic in two lists. */
class Screen {
  readonly line: Line
  readonly client: FlotillaClient
  readonly deps: ClientDeps
  readonly panes: Pane[] = []
  /** How often Ben had been put out when all was last quiet: the news of later times may still come. -1: he was out. */
  outs = -1
  /** Of the token with which it has last tried to log in. */
  serial = 0
  isLoggingIn = false
  readonly wrongs: string[] = []

  constructor(line: Line, dice: Dice) {
    const { time } = line.world
    this.line = line
    this.deps = { clock: time, timers: time, random: dice, socket: line.open }
    this.client = new FlotillaClient({ addresses: line.addresses, deps: this.deps })
    void this.client.connect()
  }

  async logIn(uid: UserId, serial: number): Promise<void> {
    this.isLoggingIn = true
    this.serial = serial
    const { code } = await this.client.loginToken(this.line.token(uid, serial))
    this.isLoggingIn = false
    if (code === 409) this.wrongs.push('has no user, and is refused a second one')
  }
}

class Screens implements Story {
  readonly entities: readonly string[]
  readonly #screens: readonly Screen[]
  readonly #world: World
  readonly #dice: Dice
  readonly #topic: TopicName
  /** As Ben knows the topic. */
  readonly #name: string
  readonly #ben: UserId
  readonly #anns: App[]
  readonly #messages: ReadonlyMap<number, StoredMessage>
  /** Ben deletes messages for himself. Otherwise he may leave, which would bring those back (protocol.md 5.3). */
  readonly #hides: boolean
  /** As of when all was last quiet: what Ben could no longer read, and the serial of his logins. */
  #gone = new Set<number>()
  #serial = 1
  /** How often Ben has lost J, his membership or his logins. */
  #outs = 0
  #aheadMs = 0
  #count = 0

  constructor(world: World, dice: Dice, topic: TopicName, [ann, ben]: readonly UserId[]) {
    this.#world = world
    this.#dice = dice
    this.#topic = topic
    this.#ben = ben!
    this.#name = clientTopicName(topic, ben!, topic === channel)
    this.#hides = topic === group && dice.chance(50)
    this.entities = [topic, topic, topic, topic, topic, ben!]
    this.#anns = [new App(world, 1 + dice.below(3), ann!, 'ann')]
    const edges = edgesOf(world)
    this.#screens = ['phone', 'desk'].map((name) => new Screen(new Line(world, edges, name), dice))
    const truth = new Truth()
    this.#messages = truth.messages(topic)
    const { id, witnesses } = world.groupOf(topic)
    witnesses.push((entries) => entries.forEach((entry) => truth.committed(id, entry)))
    for (const { topics } of world.nodes)
      topics.overhearers.push((name, event) => name === topic && this.#follow(event))
    world.time.now = () => world.time.monotonic() + this.#aheadMs
  }

  /** Some topics have more than a page from the start. */
  async prepare(): Promise<this> {
    const ann = this.#anns[0]!
    ann.request(this.#topic, { kind: 'sub' })
    for (const screen of this.#screens) void screen.logIn(this.#ben, 1)
    await pass(this.#world, 300)
    for (let left = this.#dice.pick([0, 1, 8]); left > 0; left--) {
      this.#write(ann, 20)
      await pass(this.#world, 0)
    }
    return this
  }

  #follow(event: TopicEvent): void {
    if (event.kind === 'closed') this.#outs++
    if (event.kind !== 'modes' || event.uid !== this.#ben) return
    if (!event.member || (event.want & event.given & J) === 0) this.#outs++
  }

  moves(): Move[] {
    const dice = this.#dice
    if (dice.chance(4)) return [['the clocks go on', () => (this.#aheadMs += 35_000)]]
    if (dice.below(150) === 0) return [['Ben is logged out', () => this.#logOut()]]
    if (dice.chance(45)) return this.#movesOfAnn()
    const screen = dice.pick(this.#screens)
    const moves = dice.chance(35) ? screen.line.troubles(dice) : this.#movesOf(screen)
    return moves.map(([what, play]) => [`${screen.line.name} ${what}`, () => void play()])
  }

  #logOut(): void {
    this.#outs++
    const { hub } = this.#world.node(1 + this.#dice.below(3))
    void hub.order(this.#ben, { kind: 'revoke', by: '' })
  }

  /** One of the last messages, or seldom any. */
  get #some(): number {
    const { size } = this.#messages
    return Math.max(1, size - this.#dice.below(this.#dice.chance(80) ? 6 : size + 1))
  }

  /** It may name a message of the other one, or an edit. */
  get #head(): { replace: string } | undefined {
    return this.#dice.chance(40) ? { replace: `:${this.#some}` } : undefined
  }

  #write(ann: App, times: number): void {
    for (let left = times; left > 0; left--) {
      const [hash, edit] = [this.#count++, this.#head]
      const message = { head: edit ? JSON.stringify(edit) : null, content: `"${hash}"` }
      ann.send(this.#topic, { kind: 'pub', producer: '', n: 0, hash, ...message, noecho: true })
    }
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
    if (dice.chance(40)) return [[`ann writes ${times}`, () => this.#write(ann, times)]]
    const low = this.#some
    const delseq = [{ low, hi: low + dice.pick([1, 1, 3]) }]
    const erasing: Command = { kind: 'del', what: 'msg', delseq, hard: true }
    const erase = ask(`erases ${low}`, erasing)
    const keep = dice.pick([0, 60])
    const usual = [erase, erase, erase, ask(`keeps ${keep}`, { kind: 'set', aux: { keep } })]
    if (topic === channel) return usual
    const giving = (mode: string): Command => ({ kind: 'set', sub: { user, mode } })
    const give = (mode: string) => ask(`gives ${mode}`, giving(mode))
    const unheard = async (): Promise<void> => {
      for (const command of [giving('JWPA'), erasing, giving('JRWPA')]) {
        ann.request(topic, command)
        await pass(this.#world, 0)
      }
    }
    if (dice.chance(20)) return [[`ann erases ${low} while Ben may not read`, unheard]]
    const rights = [give(dice.pick(['N', 'JWPA', 'JWPA'])), give('JRWPA'), give('JRWPA')]
    const remove = ask('removes', { kind: 'del', what: 'sub', user, hard: false })
    const end = topic === group ? remove : ask('quits', { kind: 'leave', unsub: true })
    return [...usual, ...rights, ...(this.#hides ? [] : [end])]
  }

  #movesOf(screen: Screen): Move[] {
    const [dice, name, { client }] = [this.#dice, this.#name, screen]
    if (client.user === null && !screen.isLoggingIn)
      return [['logs in', () => screen.logIn(this.#ben, this.#serial)]]
    const at = dice.below(2)
    const pane = screen.panes[at]
    if (pane === undefined || dice.chance(30)) {
      const [one, other] = [this.#opening(screen, at), this.#opening(screen, 1 - at)]
      return [one, [`${one[0]}, ${other[0]}`, () => [one[1](), other[1]()]]]
    }
    const show: Move = [`shows ${at}`, () => pane.show(screen.outs)]
    if ((!pane.isShown || pane.list.current().ended) && dice.chance(60)) return [show]
    const [low, head, text] = [this.#some, this.#head, `${this.#count++}`]
    const write: Move = [
      `writes ${text}`,
      () => client.publish(name, text, { ...(head && { head }) }),
    ]
    const mode = dice.pick(['JWPA', 'JRWPA', 'JRWPA'])
    return [
      show,
      [`hides ${at}`, () => pane.hide()],
      write,
      write,
      [`wants ${mode}`, () => client.set(name, { sub: { mode } })],
      this.#hides
        ? [`deletes ${low}`, () => client.del(name, 'msg', { delseq: [{ low }] })]
        : ['quits', () => client.leave(name, true)],
    ]
  }

  /** A new list takes the place of one. React in its strict mode shows it twice. */
  #opening({ client, deps, line, panes, outs }: Screen, at: number): Move {
    const dice = this.#dice
    const options = {
      keep: dice.pick([2, 6, 500, 500]),
      edits: dice.pick(['in-place', 'in-place', 'in-place', 'separate'] as const),
      ...(dice.chance(35) && {
        since: dice.pick([1, 1, Math.min(this.#some, this.#messages.size + 1)]),
      }),
    }
    const stalls = dice.chance(40)
    const open = (): void => {
      panes[at]?.hide()
      const pane = (panes[at] = new Pane(client, this.#name, { ...options, deps }, this.#gone))
      for (let left = dice.pick([1, 2]); left > 0; left--) pane.show(outs)
      if (stalls) line.socket?.holdAtNextPage(dice.chance(60))
    }
    return [`opens ${at} ${Object.values(options).join('/')}${stalls ? ' and stalls' : ''}`, open]
  }

  async wrongs(): Promise<string[]> {
    const [world, topic, uid] = [this.#world, this.#topic, this.#ben]
    for (const { line } of this.#screens) line.socket?.release()
    await pass(world, 5_000)
    this.#serial = (await truthOf<UserCard>(world, uid, { kind: 'card' })).serial
    const row = await truthOf<MeRow | null>(world, topic, { kind: 'row', uid })
    const mode = row === null ? 0 : row.acs.want & row.acs.given
    const found = (mode & (J | R)) === (J | R) ? await this.#find() : null
    return this.#screens.flatMap((screen) => {
      const isIn = (mode & J) !== 0 && screen.client.user !== null
      screen.outs = isIn ? this.#outs : -1
      const wrongs = screen.panes.flatMap((pane, at) =>
        this.#wrongsOf(pane, isIn, found).map((wrong) => `list ${at} ${wrong}`),
      )
      if (screen.client.user !== null && screen.serial < this.#serial) wrongs.push('is logged in')
      return [...screen.wrongs, ...wrongs].map((wrong) => `${screen.line.name}: ${wrong}`)
    })
  }

  #wrongsOf(pane: Pane, isIn: boolean, found: Found | null): string[] {
    const { ended } = pane.list.current()
    if (!pane.isShown) return []
    if (!isIn) return ended === null ? ['has not ended'] : []
    if (found === null) return []
    if (ended === null) return pane.wrongs(found)
    return pane.outs === this.#outs ? [`has ended with ${ended.code}`] : []
  }

  async #find(): Promise<Found> {
    const before = await this.#history()
    await pass(this.#world, 2_500) // what has expired is announced with the next sweep
    const now = await this.#history()
    const there = new Set(before.map(({ seq }) => seq))
    this.#gone = new Set(this.#messages.keys().filter((seq) => !there.has(seq)))
    const edited = new Map([...this.#messages].map(([seq, { head }]) => [seq, editedBy(head) ?? 0]))
    return { edited, before, now }
  }

  /** All that Ben can read now. */
  async #history(): Promise<Data[]> {
    const reader = new Client(this.#world, 1, this.#ben, `new${this.#count++}`, this.#serial)
    reader.send(this.#topic, { kind: 'sub', again: true, attachOnly: true }, this.#name, 0)
    const last = this.#messages.size
    const isLast = ({ data, meta }: ServerObject): boolean =>
      meta ? deletedBy({ meta })?.(last) === true : data?.seq === last
    // A user who has read much is slowed down.
    for (let steps = 0; last > 0 && !reader.got.some(isLast); steps++) {
      if (steps === 100) throw new Error('a new session does not get the history')
      await pass(this.#world, 100)
    }
    reader.gone()
    return reader.got.flatMap(({ data }) => data ?? [])
  }
}

/**
 * Apps make, hide and show lists of any size, while messages are edited, deleted and expire, chats end and begin again, and their user
 * loses rights and logins. In the end each list that is shown has the last version of the last messages, or has ended for a reason.
 */
export const screens: Tell = async ({ world, uids, clients }, dice) => {
  const topic = dice.pick([group, group, channel, p2pName(uids[0]!, uids[1]!)])
  if (topic === channel) await clients[0]!.sub(channel, { create: 'chn' }, 'nch1')
  if (kindOf(topic) === 'p2p') await clients[0]!.sub(topic)
  for (const client of clients) client.gone()
  return new Screens(world, dice, topic, uids).prepare()
}
