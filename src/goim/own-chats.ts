import type { MeRow } from '../chat/ask.ts'
import { clientTopicName, kindOf, p2pName } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { CtrlObject, DataObject, ProtocolServices } from '../session/client-protocol.ts'
import { askAgain, isPassing } from '../session/translated-client.ts'
import type { TranslatedClient } from '../session/translated-client.ts'

/** Missed messages of a chat that come, the newest ones. Those before can be read with other clients. */
const maxMissed = 100
/** Chats without a message for so long are left alone, ms. */
const missedForMs = 15 * 86_400_000
/** Chats that are looked at together when the client comes. */
const chatsAtOnce = 16
/** What came in this time is marked as received together, ms. */
const markMs = 100
/** Chats of which a connection knows how far the user has had them. Above: for the earliest only its received mark counts. */
export const maxRemembered = 4_096

/** The chats of a goim client's user: it gets what no device of the user has had, and whatever comes. */
export class OwnChats {
  readonly #client: TranslatedClient
  readonly #services: ProtocolServices
  readonly #uid: UserId
  /** Chats that are read, with the first message of which this connection heard. */
  readonly #firsts = new Map<string, number>()
  /** For each chat: up to which message the user has had all. Whoever leaves a chat loses their received mark there. */
  readonly #had = new Map<string, number>()
  /** Chats that are read from before the received mark: up to which message another device has had them. */
  readonly #hadElsewhere = new Map<string, number>()
  readonly #marks = new Map<string, number>()
  /** When the connection began, ms. */
  readonly #cameAt: number
  /** All chats in the user's list were looked at once. */
  #isCaughtUp = false

  constructor(client: TranslatedClient, services: ProtocolServices, uid: UserId) {
    this.#client = client
    this.#services = services
    this.#uid = uid
    this.#cameAt = services.clock.now()
  }

  /** Looks for what was missed. */
  async catchUp(): Promise<void> {
    await this.#client.paysForQuestions(1)
    const list = await this.#services.topics.ask(this.#uid, { kind: 'list' })
    if (list === undefined) return this.#again(() => void this.catchUp())
    if (!Array.isArray(list)) return
    const chats = (list as TopicName[]).filter((topic) => kindOf(topic) === 'p2p')
    for (let at = 0; at < chats.length && this.#client.isOpen; at += chatsAtOnce) {
      const some = chats.slice(at, at + chatsAtOnce)
      await Promise.all(some.map((chat) => this.#read(clientTopicName(chat, this.#uid), Infinity)))
    }
    this.#isCaughtUp = true
  }

  /** There is a message in a chat. */
  heard(chat: string, seq: number): void {
    const first = this.#firsts.get(chat)
    if (first === undefined) void this.#read(chat, seq)
    else if (seq < first) this.#firsts.set(chat, seq)
  }

  /** True for a message that is older than the connection, and that another device has had. */
  isOld({ topic, seq, ts }: DataObject): boolean {
    return seq <= (this.#hadElsewhere.get(topic) ?? 0) && Date.parse(ts) < this.#cameAt
  }

  /** The client has got a message. */
  received({ topic, seq }: DataObject): void {
    this.#hasHad(topic, seq)
    if (this.#marks.size === 0) this.#services.timers.after(markMs, () => this.#mark())
    this.#marks.set(topic, Math.max(seq, this.#marks.get(topic) ?? 0))
  }

  /** The session is no longer attached to the chat. */
  left(chat: string): void {
    this.#firsts.delete(chat)
    this.#hadElsewhere.delete(chat)
  }

  async #read(chat: string, heard: number): Promise<void> {
    if (this.#firsts.has(chat)) return
    this.#firsts.set(chat, heard)
    const uid = this.#uid
    const mayBeNew = this.#isCaughtUp
    await this.#client.paysForQuestions(1)
    const answer = await this.#services.topics.ask(p2pName(uid, chat as UserId), {
      kind: 'row',
      uid,
      maxMissed,
      bare: true,
    })
    if (answer === undefined) return this.#later(chat, heard)
    const row = answer as MeRow | null
    const first = this.#firsts.get(chat) ?? heard // another one may have come meanwhile
    const isStale = row === null || row.touched < this.#services.clock.now() - missedForMs
    if (row !== null) this.#hasHad(chat, this.#passedIn(chat, row, mayBeNew))
    const missedAfter = isStale ? Infinity : (this.#had.get(chat) ?? 0)
    const cursor = Math.min(missedAfter, first - 1)
    const isNothingNew = first === Infinity && cursor >= (row?.seq ?? 0)
    if (isNothingNew) return this.left(chat)
    const elsewhere = Math.min(row?.missedAfter ?? 0, first - 1)
    if (elsewhere > cursor) this.#hadElsewhere.set(chat, elsewhere)
    const answered = ({ code }: CtrlObject): void => {
      if (isPassing(code)) this.#later(chat, heard)
      else if (code >= 300) this.left(chat)
    }
    this.#client.request('sub', { topic: chat }, answered, { cursor, attachOnly: true })
  }

  /** Up to which message the client needs none. Other devices raise the received mark, so that counts only for what is older than the connection. */
  #passedIn(chat: string, row: MeRow, mayBeNew: boolean): number {
    const oldest = row.seq - maxMissed
    const marked = row.missedAfter ?? Math.max(row.recv, oldest)
    // Clocks differ. So a chat that was there at the beginning may seem younger than the connection.
    const isYoung = mayBeNew && (row.joined ?? 0) > this.#cameAt
    return this.#had.has(chat) || isYoung ? Math.min(marked, oldest) : marked
  }

  #hasHad(chat: string, seq: number): void {
    this.#had.set(chat, Math.max(seq, this.#had.get(chat) ?? 0))
    if (this.#had.size > maxRemembered) this.#had.delete(this.#had.keys().next().value ?? '')
  }

  /** The owner of the chat does not answer now. */
  #later(chat: string, heard: number): void {
    const first = this.#firsts.get(chat) ?? heard
    this.left(chat)
    this.#again(() => this.heard(chat, first))
  }

  #again(task: () => void): void {
    askAgain(this.#client, this.#services.timers, task)
  }

  #mark(): void {
    for (const [topic, seq] of this.#marks) {
      this.#client.request('note', { topic, what: 'recv', seq })
    }
    this.#marks.clear()
  }
}
