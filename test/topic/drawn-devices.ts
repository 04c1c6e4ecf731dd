import { clientTopicName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { VirtualPage } from '../web/virtual-page.ts'
import { Browser, Place, VirtualTab } from '../web/virtual-tab.ts'
import type { Dice } from './chaos-time.ts'
import type { Line } from './drawn-sockets.ts'

/** A tab with the chat page, in which somebody is logged in. */
export class Device {
  readonly line: Line
  readonly uid: UserId
  /** As the user knows the topic. */
  readonly chat: string
  /** Where its next connections may lead. */
  addresses: readonly string[]
  page: VirtualPage
  readonly #place: Place
  readonly #dice: Dice

  constructor(line: Line, dice: Dice, uid: UserId, topic: TopicName, browser = new Browser()) {
    const token = { token: line.token(uid), expires: new Date(line.world.time.now() + 1e9) }
    const items = { 'kept-for': uid, 'keep-logged-in': 'true', 'auth-token': JSON.stringify(token) }
    for (const [name, value] of Object.entries(items)) browser.localStorage.setItem(name, value)
    this.line = line
    this.uid = uid
    this.chat = clientTopicName(topic, uid)
    this.addresses = line.addresses
    this.#place = new Place(browser)
    this.#dice = dice
    this.page = this.#load()
  }

  get isOpen(): boolean {
    return this.page.flotilla.openChat() === this.chat
  }

  /** Each message of the open chat, with its number and its reactions. */
  get shown(): string[] {
    const { page } = this
    return page.bubbles.map(
      ({ seq, content }) => `${seq}:${content}${page.reactionsTo(seq).join('')}`,
    )
  }

  get unread(): number {
    return this.page.unread(this.chat)
  }

  reload(): void {
    this.page.tab.close()
    this.page = this.#load()
  }

  #load(): VirtualPage {
    const { line } = this
    const connect = () => {
      const socket = line.open(`ws://${this.#dice.pick(this.addresses)}`)
      line.socket!.answerPings()
      return socket
    }
    return new VirtualPage(new VirtualTab(this.#place, line.world.time, this.#dice, connect))
  }
}
