import type { Command } from '../../src/chat/command.ts'
import type { StoredMessage } from '../../src/chat/message-row.ts'
import { clientTopicName, grpTopic, kindOf, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group } from '../conformance/topic.ts'
import { plain } from '../web/virtual-page.ts'
import type { VirtualPage } from '../web/virtual-page.ts'
import { Browser, uploaded } from '../web/virtual-tab.ts'
import { Truth } from './chaos-oracle.ts'
import type { Dice } from './chaos-time.ts'
import { Device } from './drawn-devices.ts'
import { alive, App, idle, pass } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { edgesOf, Line } from './drawn-sockets.ts'
import type { World } from './world.ts'

const channel = grpTopic(77, 99)
/** Messages that wait have numbers from here on. */
const firstWaiting = 0xfffffff
/** Longer than the clocks of the nodes differ, ms. What expires just then may show on one page and not on another. */
const lookAgainMs = 7_000
/** By then a message for the next full minute is sent, ms. */
const longestWaitMs = 70_000

class Visits implements Story {
  readonly entities: readonly string[]
  readonly #world: World
  readonly #dice: Dice
  readonly #topic: TopicName
  readonly #ben: UserId
  readonly #devices: readonly Device[]
  readonly #newDevice: (name: string, uid: UserId, browser?: Browser) => Device
  /** Another app of Ann. */
  readonly #admins: App[]
  readonly #messages: ReadonlyMap<number, StoredMessage>
  /** For how long messages may be kept, s. */
  readonly #keep: number
  /** What Ann has sent, and whether it must be stored by some time. */
  readonly #owed = new Map<string, (now: number) => boolean>()
  /** Ann has been in the chat all the time. */
  #isLasting = true
  #count = 0

  constructor(world: World, dice: Dice, topic: TopicName, [ann, ben]: readonly UserId[]) {
    const [edges, truth] = [edgesOf(world), new Truth()]
    this.#world = world
    this.#dice = dice
    this.#topic = topic
    this.#ben = ben!
    this.#keep = dice.pick([0, 60])
    this.entities = [topic, topic, topic, topic, ann!, ben!]
    this.#newDevice = (name, uid, browser) =>
      new Device(new Line(world, edges, name), dice, uid, topic, browser)
    const shared = dice.chance(30) ? new Browser() : undefined
    const bens = ['ben', 'bens'].map((name) => this.#newDevice(name, ben!, shared))
    this.#devices = [this.#newDevice('ann', ann!), ...bens]
    this.#admins = [new App(world, 1, ann!, 'admin')]
    this.#messages = truth.messages(topic)
    const { id, witnesses } = world.groupOf(topic)
    witnesses.push((entries) => entries.forEach((entry) => truth.committed(id, entry)))
  }

  moves(): Move[] {
    const dice = this.#dice
    if (dice.chance(30)) return this.#movesOfAdmin()
    const device = dice.pick(this.#devices)
    const reload: Move = ['reloads', () => device.reload()]
    const ms = dice.pick([500, 1_500, 2_500, 2_500, 31_000])
    const wait: Move = [`waits ${ms}`, () => (ms > 5_000 ? idle : pass)(this.#world, ms)]
    const moves = dice.chance(30)
      ? [...device.line.troubles(dice), reload, wait]
      : this.#movesOf(device)
    return moves.map(([what, play]) => [`${device.line.name} ${what}`, play])
  }

  #movesOfAdmin(): Move[] {
    const [topic, dice, user] = [this.#topic, this.#dice, this.#ben]
    const anew = ({ uid }: App, node: number) =>
      new App(this.#world, node, uid, `admin${this.#count++}`)
    const admin = alive(this.#admins, dice, anew)
    const ask = (what: string, command: Command): Move => [
      `admin ${what}`,
      () => admin.request(topic, command),
    ]
    if (!admin.isIn(topic)) return [ask('enters', { kind: 'sub' })]
    if (dice.chance(kindOf(topic) === 'p2p' ? 10 : 2)) {
      this.#isLasting = false
      return [ask('deletes it', { kind: 'del', what: 'topic', hard: true })]
    }
    const low = Math.max(1, this.#messages.size - dice.below(3))
    const keep = dice.chance(65) ? this.#keep : 0
    const mode = dice.pick(['JRWPAD', 'JRWPAD', 'JRWPAD', 'N'])
    const write: Move = ['admin writes', () => admin.publish(topic, this.#text())]
    return [
      write,
      write,
      ask(`erases ${low}`, { kind: 'del', what: 'msg', delseq: [{ low }], hard: true }),
      ask(`keeps ${keep}`, { kind: 'set', aux: { keep } }),
      ask(`gives ${mode}`, { kind: 'set', sub: { user, mode } }),
      ask('removes', { kind: 'del', what: 'sub', user, hard: false }),
    ]
  }

  #text(): string {
    return `m${this.#count++}`
  }

  #movesOf(device: Device): Move[] {
    const { page, uid } = device
    const [dice, view] = [this.#dice, page.flotilla.chat?.state]
    const link = clientTopicName(this.#topic, uid, this.#topic === channel && uid === this.#ben)
    const name = this.#rowsOf(page).at(-1)?.name ?? link
    if (!view?.topic || view.topic !== page.flotilla.openChat())
      return [[`opens ${name}`, () => page.open(name)]]
    const moves: Move[] = [['closes', () => page.open(null)]]
    if (uid === this.#ben && dice.chance(50)) moves.push(['leaves', () => page.leave(view.topic)])
    const text = this.#text()
    if (view.isWriter) moves.push(...this.#writing(device, text))
    const bubble = page.bubbles.at(-1 - dice.below(3))
    if (bubble === undefined || bubble.seq >= firstWaiting) return moves
    const [{ seq, userFrom }, buttons] = [bubble, page.buttonsOf(bubble)]
    if (userFrom === uid) moves.push([`deletes ${seq}`, () => page.delete(bubble, true)])
    if (buttons.length > 0) return [...moves, [`presses in ${seq}`, dice.pick(buttons)]]
    if (userFrom === uid) moves.push([`edits ${seq}`, () => page.edit(bubble, text)])
    return [...moves, [`reacts to ${seq}`, () => page.react(bubble, '👍')]]
  }

  #writing(device: Device, text: string): Move[] {
    const [{ page, uid }, due] = [device, this.#world.time.now() + longestWaitMs]
    const owe = (content: string, isDue = (_now: number) => true) =>
      uid === this.#ben || this.#owed.set(content, isDue)
    const sendFile = (): void => {
      page.sendFile(text)
      owe(`${text} ${uploaded}`, () => device.page === page) // a reload loses it
    }
    const schedule = (): void => {
      const field = page.schedule(text)
      owe(text, (now) => field.message === '' && now > due)
    }
    return [
      [`writes ${text}`, () => owe(text) && page.write(text)],
      this.#dice.pick<Move>([
        [`asks ${text}`, () => owe(text) && page.ask(text)],
        [`sends the file ${text}`, sendFile],
        [`schedules ${text}`, schedule],
      ]),
    ]
  }

  #rowsOf({ rows }: VirtualPage): any[] {
    const ofTopic = (name: string) =>
      kindOf(this.#topic) === 'p2p' ? name.startsWith('usr') : name.endsWith(this.#topic.slice(3))
    return rows.filter(({ name }) => ofTopic(name))
  }

  /** Nobody is told what a reader has read (protocol.md 7.1), and no closed chat what has expired. */
  #textOf({ name, acs, unread = 0 }: any): string {
    const isCounted = acs.isReader() && !name.startsWith('chn') && this.#keep === 0
    return `the row ${name} ${acs.getMode()} ${isCounted ? unread : ''}`
  }

  async wrongs(): Promise<string[]> {
    for (const { line } of this.#devices) line.socket?.release()
    await idle(this.#world, 15_000)
    const found = this.#wrongsOfSent()
    const first = await this.#differences()
    if (first.length === 0) return found
    await pass(this.#world, lookAgainMs)
    return [...found, ...(await this.#differences()).filter((it) => first.includes(it))]
  }

  #wrongsOfSent(): string[] {
    const stored = [...this.#messages.values()].map(({ content }) => plain(JSON.parse(content)))
    const texts = stored.filter((it) => it.startsWith('m')) // a poll that is closed has another text
    const now = this.#world.time.now()
    const owed = this.#isLasting ? [...this.#owed].filter(([, isDue]) => isDue(now)) : []
    return [
      ...texts.filter((it, at) => texts.indexOf(it) < at).map((it) => `${it} is stored twice`),
      ...owed.filter(([it]) => !stored.includes(it)).map(([it]) => `${it} is not stored`),
    ]
  }

  async #differences(): Promise<string[]> {
    const found: string[] = []
    for (const [uid, devices] of Map.groupBy(this.#devices, (it) => it.uid)) {
      const fresh = this.#newDevice(`new${this.#count++}`, uid)
      await pass(this.#world, 1_500)
      const listed = (page: VirtualPage) => this.#rowsOf(page).map((it) => this.#textOf(it))
      for (const it of devices) found.push(...compared(it, listed(it.page), listed(fresh.page)))
      const [row] = this.#rowsOf(fresh.page)
      if (row?.acs.isJoiner()) await this.#open(fresh.page, row)
      for (const it of devices) {
        const name = it.page.flotilla.openChat()
        const right = name === row?.name ? fresh.shown : []
        // Who is banned keeps what they have.
        if (name && row?.acs.isJoiner() !== false)
          found.push(...compared(it, unlessRefused(it), right))
      }
      fresh.page.tab.close()
    }
    return found
  }

  /** News of reactions and of `aux` may be lost between nodes (protocol.md 12.7). The next ones show that. */
  async #open(page: VirtualPage, row: any): Promise<void> {
    page.open(row.name)
    await pass(this.#world, 1_500)
    if (row.acs.isAdmin()) page.tab.run(() => row.setMeta({ aux: { look: this.#count } }))
    const [first] = page.bubbles
    if (first) page.react(first, '👎')
    await pass(this.#world, this.#topic === channel ? 6_000 : 1_500) // readers take turns to ask
  }
}

/** What the server has refused for good stays on the page of its author. */
function unlessRefused({ page, shown }: Device): string[] {
  const chat = page.flotilla.app.tinode.cacheGetTopic(page.flotilla.openChat())
  return shown.filter((it) => !chat?.findMessage(Number.parseInt(it))?._refused)
}

function compared({ line }: Device, shown: string[], right: string[]): string[] {
  return [
    ...shown.filter((it) => !right.includes(it)).map((it) => `${line.name} shows ${it}`),
    ...right.filter((it) => !shown.includes(it)).map((it) => `${line.name} lacks ${it}`),
  ]
}

/**
 * People use the chat page in a group, a channel or a chat of two. They leave, are removed, banned and let in again, and the chat is
 * deleted. They send polls, files and messages for later, and messages expire. Each page shows what a new one shows.
 */
export const visits: Tell = async ({ world, uids, clients }, dice) => {
  const topic = dice.pick([group, channel, p2pName(uids[0]!, uids[1]!)])
  await clients[0]!.sub(topic, topic === channel ? { create: 'chn' } : {})
  for (const client of clients) client.gone()
  const story = new Visits(world, dice, topic, uids)
  await pass(world, 300)
  return story
}
