import type { StoredMessage } from '../../src/chat/message-row.ts'
import { kindOf, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group } from '../conformance/topic.ts'
import type { Bubble, VirtualPage } from '../web/virtual-page.ts'
import { Browser } from '../web/virtual-tab.ts'
import { Truth } from './chaos-oracle.ts'
import type { Dice } from './chaos-time.ts'
import { Device } from './drawn-devices.ts'
import { alive, App, pass } from './drawn-links.ts'
import type { Move, Story, Tell } from './drawn-links.ts'
import { edgesOf, Line } from './drawn-sockets.ts'
import type { World } from './world.ts'

/** Messages that wait have numbers from here on. */
const firstWaiting = 0xfffffff
/** The status of a message whose menu has "Retry". */
const failed = 30
/** More messages than a chat gets when it is opened. */
const many = 26
const [reading, notReading] = ['JRWPAD', 'JWPAD']

/** A text that somebody has sent. */
interface Sent {
  /** The page in whose order it stands. None after "Retry", which sends it behind the others. */
  page?: VirtualPage | undefined
  /** The message that it edits. */
  readonly edits?: number
  isTakenBack?: boolean
}

class Pages implements Story {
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
  readonly #sent = new Map<string, Sent>()
  /** What somebody has asked to delete for all. Its edits may be refused. */
  readonly #erased = new Set<number | undefined>()
  #count = 0

  constructor(world: World, dice: Dice, topic: TopicName, [ann, ben]: readonly UserId[]) {
    const [edges, truth] = [edgesOf(world), new Truth()]
    this.#world = world
    this.#dice = dice
    this.#topic = topic
    this.#ben = ben!
    this.entities = [topic, topic, topic, topic, ann!, ben!]
    this.#newDevice = (name, uid, browser) =>
      new Device(new Line(world, edges, name), dice, uid, topic, browser)
    const shared = dice.chance(40) ? new Browser() : undefined
    const bens = ['ben', 'bens'].map((name) => this.#newDevice(name, ben!, shared))
    this.#devices = [this.#newDevice('ann', ann!), ...bens]
    this.#admins = [new App(world, 1, ann!, 'admin')]
    this.#messages = truth.messages(topic)
    const { id, witnesses } = world.groupOf(topic)
    witnesses.push((entries) => entries.forEach((entry) => truth.committed(id, entry)))
  }

  moves(): Move[] {
    const dice = this.#dice
    if (dice.chance(15)) return this.#movesOfAdmin()
    const device = dice.pick(this.#devices)
    const reload: Move = ['reloads', () => device.reload()]
    const ms = dice.pick([300, 1_500, 2_700, 2_700, 2_700, 31_000])
    const wait: Move = [`waits ${ms}`, () => pass(this.#world, ms)]
    const moves = dice.chance(35)
      ? [...device.line.troubles(dice), reload, wait]
      : this.#movesOf(device)
    return moves.map(([what, play]) => [`${device.line.name} ${what}`, play])
  }

  get #admin(): App {
    const anew = ({ uid }: App, node: number) =>
      new App(this.#world, node, uid, `admin${this.#count++}`)
    return alive(this.#admins, this.#dice, anew)
  }

  #give(mode: string): void {
    this.#admin.request(this.#topic, { kind: 'set', sub: { user: this.#ben, mode } })
  }

  /** It deletes any message, also an edit alone, and lets Ben read or not. */
  #movesOfAdmin(): Move[] {
    const [admin, topic, dice] = [this.#admin, this.#topic, this.#dice]
    if (!admin.isIn(topic)) return [['admin enters', () => admin.request(topic, { kind: 'sub' })]]
    const low = Math.max(1, this.#messages.size - dice.below(3))
    const command = { kind: 'del', what: 'msg', delseq: [{ low }], hard: true } as const
    const erase: Move = [
      `admin erases ${low}`,
      () => this.#erased.add(low) && admin.request(topic, command),
    ]
    const mode = dice.pick([reading, notReading])
    return [erase, erase, [`admin gives ${mode}`, () => this.#give(mode)]]
  }

  #text(sent: Sent): string {
    const text = `m${this.#sent.size + 1}`
    this.#sent.set(text, sent)
    return text
  }

  #movesOf({ page, chat, uid, isOpen, line }: Device): Move[] {
    const dice = this.#dice
    if (!isOpen || page.flotilla.chat?.state.topic !== chat)
      return [['opens', () => page.open(chat)]]
    const times = dice.pick([1, 1, 1, 1, 1, 2, 2, 3, this.#sent.size < many ? many : 1])
    const write = (): void => {
      for (let left = times; left > 0; left--) page.write(this.#text({ page }))
    }
    const writeUnanswered = async (): Promise<void> => {
      line.socket?.hold(false)
      write()
      await pass(this.#world, 100)
      line.socket?.cut()
    }
    const bubble = page.bubbles.at(-1 - dice.below(4))
    return [
      [`writes ${times}`, write],
      [`writes ${times}`, write],
      [`writes ${times} unanswered`, writeUnanswered],
      ['closes', () => page.open(null)],
      ...(bubble ? this.#movesWith(page, bubble, bubble.userFrom === uid) : []),
    ]
  }

  #movesWith(page: VirtualPage, bubble: Bubble, isOwn: boolean): Move[] {
    const [dice, { seq, content, received }] = [this.#dice, bubble]
    const [isHard, val] = [isOwn && dice.chance(70), dice.pick(['👍', '👎'])]
    const remove = (): void => {
      if (seq >= firstWaiting) this.#sent.get(content)!.isTakenBack = true
      if (isHard) this.#erased.add(seq)
      page.delete(bubble, isHard)
    }
    const retry = (): void => {
      this.#sent.get(content)!.page = undefined
      page.retry(bubble)
    }
    const moves: Move[] = [[`deletes ${seq} ${isHard}`, remove]]
    if (dice.chance(15)) moves.push(['clears', () => page.clear()])
    if (received === failed) moves.push([`retries ${content}`, retry])
    if (seq >= firstWaiting) return moves
    if (isOwn) moves.push([`edits ${seq}`, () => page.edit(bubble, this.#text({ edits: seq }))])
    return [...moves, [`reacts to ${seq} ${val}`, () => page.react(bubble, val)]]
  }

  async wrongs(): Promise<string[]> {
    for (const { line } of this.#devices) line.socket?.release()
    this.#admin.request(this.#topic, { kind: 'sub' })
    await pass(this.#world, 200)
    this.#give(reading)
    await pass(this.#world, 15_000)
    const found = this.#wrongsOfSent()
    for (const [uid, devices] of Map.groupBy(this.#devices, (it) => it.uid)) {
      const fresh = this.#newDevice(`new${this.#count++}`, uid)
      found.push(...(await this.#differences(devices, fresh)))
      fresh.page.tab.close()
    }
    return found
  }

  async #differences(devices: readonly Device[], fresh: Device): Promise<string[]> {
    await pass(this.#world, 800)
    const found = devices
      .filter(({ unread, isOpen }) => unread !== fresh.unread || (isOpen && unread > 0))
      .map(({ line, unread }) => `${line.name} counts ${unread} unread, a new page ${fresh.unread}`)
    const open = devices.filter(({ isOpen }) => isOpen)
    if (open.length === 0) return found
    fresh.page.open(fresh.chat)
    await pass(this.#world, 1_500)
    // A reaction may be lost between nodes (protocol.md 12.7). The next one shows that.
    const [first] = fresh.page.bubbles
    if (first) fresh.page.react(first, '👍')
    await pass(this.#world, 500)
    const right = fresh.shown
    for (const { line, shown } of open) {
      const [more, less] = [
        shown.filter((it) => !right.includes(it)),
        right.filter((it) => !shown.includes(it)),
      ]
      if (shown.join() !== right.join())
        found.push(`${line.name} shows [${more.join()}], not [${less.join()}]`)
    }
    return found
  }

  #wrongsOfSent(): string[] {
    const stored: string[] = [...this.#messages.values()].map(({ content }) => JSON.parse(content))
    const last = new Map<VirtualPage, number>()
    const found: string[] = []
    for (const [text, { page, edits, isTakenBack }] of this.#sent) {
      const at = stored.indexOf(text)
      if (at !== stored.lastIndexOf(text)) found.push(`${text} is stored twice`)
      if (at < 0 && !isTakenBack && !this.#erased.has(edits)) found.push(`${text} is not stored`)
      if (at < 0 || page === undefined || isTakenBack) continue
      if (at < last.get(page)!) found.push(`${text} has overtaken another`)
      last.set(page, at)
    }
    return found
  }
}

/**
 * People use the chat page, also in two tabs. They write, edit, delete, react and read, close the chat and load the page again, while
 * their connections stall and break. Each page shows what a new one shows, and each message is stored once and in its order.
 */
export const pages: Tell = async ({ world, uids, clients }, dice) => {
  const topic = dice.pick([group, p2pName(uids[0]!, uids[1]!)])
  if (kindOf(topic) === 'p2p') await clients[0]!.sub(topic)
  else await clients[1]!.ask(topic, { kind: 'set', sub: { mode: reading } })
  for (const client of clients) client.gone()
  const story = new Pages(world, dice, topic, uids)
  await pass(world, 300)
  return story
}
