import { J, P, R } from '../chat/access-mode.ts'
import type { EntityRequest, EntityResponse, MeRow } from '../chat/ask.ts'
import type { UserCard } from '../chat/command.ts'
import type { DeliveryEvent } from '../chat/delivery-event.ts'
import type { Device, NoticeReader, NoticeReaders, NoticeTargets } from '../chat/devices.ts'
import type { StoredMessage } from '../chat/message-row.ts'
import { clientTopicName, kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { EventDelivery, Errand, Receiver } from '../partition/receiver.ts'
import type { Logger, Timers } from '../ports.ts'
import type { DeviceSender, Update } from './device-sender.ts'
import { handOver, Look } from './look.ts'
import type { Worth } from './look.ts'
import { plainTitle, shownName, withoutText, wording } from './notice.ts'
import type { HeadFacts, Notice } from './notice.ts'
import { SecondLooks } from './second-looks.ts'
import type { Published, SecondLook } from './second-looks.ts'

/** Users of one message who are looked up at the same time. */
const lookedUpAtOnce = 32
/** Pause before somebody is asked again who did not answer, ms. */
const askAgainMs = 500

export interface PushDeps {
  readonly timers: Timers
  readonly sender: Pick<DeviceSender, 'send' | 'close'>
  /** False: notices hold neither text nor names. */
  readonly hasContent: boolean
  /** As in {@link Receiver}. */
  readonly settleMs: number
  /** A session that says nothing for so long is gone, ms. Its user may not have got the message. */
  readonly idleMs: number
  /** Asks an entity, wherever it lives. Undefined: no answer. Null also if it cannot be read: to wait for that would hold up all others. */
  ask(entity: string, ask: EntityRequest): Promise<EntityResponse | undefined>
  /** True if the user has a session attached to the topic. Only its owner knows. */
  reads(topic: TopicName, uid: UserId): boolean
  owns(topic: TopicName): boolean
  readonly logger: Logger
}

/** Everything about a message that is the same for all who get a notice. */
interface News {
  readonly delivery: EventDelivery
  readonly topic: TopicName
  readonly seq: number
  readonly message: StoredMessage
  readonly head: HeadFacts
  /** Its text is no longer what people see. */
  readonly isEdited: boolean
  /** Title and text. Readers of a channel are not shown who wrote it. */
  words(asChan: boolean): Words
}

type Words = ReturnType<typeof wording>

/** True if the member wants to hear of the topic, and something there is unread. */
function hasNews({ acs, seq, read, visits }: MeRow): boolean {
  const needed = J | R | P
  return visits !== true && (acs.want & acs.given & needed) === needed && read < seq
}

/** Tells the devices of members about messages that they are not reading right now. */
export class PushReceiver implements Receiver {
  readonly key = 2
  readonly name = 'push'
  readonly isOrdered = false
  readonly settleMs: number
  readonly #deps: PushDeps
  /** Messages whose readers are being found out, or get their notices, in the order in which they came. */
  readonly #looks = new Map<TopicName, Look[]>()
  readonly #secondLooks: SecondLooks
  #isClosed = false

  constructor(deps: PushDeps) {
    this.#deps = deps
    this.settleMs = deps.settleMs
    this.#secondLooks = new SecondLooks(deps.timers, deps.idleMs)
  }

  wants(event: DeliveryEvent): boolean {
    return event.kind === 'message'
  }

  take(delivery: EventDelivery, errand: Errand): Promise<boolean> {
    return this.#take(delivery, errand)
  }

  async #take(
    delivery: EventDelivery,
    errand: Errand,
    only?: SecondLook['readers'],
  ): Promise<boolean> {
    const { event, entity: topic } = delivery
    if (event.kind !== 'message') return true
    const looks = this.#looks.get(topic) ?? []
    this.#looks.set(topic, looks)
    // The look before this one has told of its own failure.
    const earlier = Promise.resolve(looks.at(-1)?.turn).catch(() => null)
    const look = new Look(delivery, event.seq, only)
    look.turn = earlier.then(async () =>
      errand.isWanted && !(await handOver(look, looks)) ? this.#look(look, errand) : [],
    )
    looks.push(look)
    try {
      const sending = await look.turn
      return (await Promise.all(sending)).every(Boolean)
    } finally {
      looks.splice(looks.indexOf(look), 1)
      if (looks.length === 0) this.#looks.delete(topic)
    }
  }

  /** The next notice says how much is unread, so nobody has to hear of what was dropped. */
  async lost(): Promise<void> {}

  close(): void {
    this.#isClosed = true
    this.#secondLooks.close()
    this.#deps.sender.close()
  }

  /** Finds out who must hear of the message. Resolves with the notices that are on their way. */
  async #look(look: Look, errand: Errand): Promise<Promise<boolean>[]> {
    const { delivery, seq, only } = look
    const { entity: topic } = delivery
    const isAway = (uid: UserId): boolean => !this.#deps.reads(topic, uid)
    if (only !== undefined && ![...only.keys()].some(isAway)) return []
    const worth = await look.worth()
    if (worth === null) return []
    const { from: author } = worth.message
    const found = await this.#readersOf(topic, seq, errand)
    if (found === null) return []
    const readers = found.readers.filter(
      ({ uid }) => only === undefined || (only.get(uid) ?? Infinity) <= seq,
    )
    const away = readers.filter(({ uid }) => isAway(uid))
    const others = away.filter(({ uid }) => uid !== author)
    for (const { uid } of others) this.#secondLooks.forget(topic, uid)
    if (only === undefined && away.length < readers.length && !this.#isClosed) {
      const there = readers.map(({ uid }) => uid).filter((uid) => !isAway(uid))
      this.#lookAgain(topic, look.standsFor, there, errand)
    }
    const sending = await this.#tell(look, worth, { ...found, readers: others }, errand)
    if (author === '' || others.length === away.length) return sending
    return [...sending, ...(await this.#tellAuthor(look, author, errand))]
  }

  /** The author hears nothing of this message, and so of the latest by somebody else for which it stands. */
  async #tellAuthor(look: Look, author: UserId, errand: Errand): Promise<Promise<boolean>[]> {
    for (const { delivery, seq } of look.standsFor.slice(1)) {
      const sending = await this.#look(new Look(delivery, seq, new Map([[author, seq]])), errand)
      if (sending.length > 0) return sending
    }
    return []
  }

  async #tell(
    { delivery, seq }: Look,
    { message, head }: Worth,
    found: NoticeReaders,
    errand: Errand,
  ): Promise<Promise<boolean>[]> {
    const { entity: topic } = delivery
    const { readers } = found
    if (readers.length === 0) return []
    const isGroup = kindOf(topic) === 'grp'
    const group = isGroup ? shownName(found.public) : null
    const sender = this.#deps.hasContent ? await this.#nameOf(message.from) : ''
    const worded = new Map<boolean, Words>()
    const words = (asChan: boolean): Words => {
      const known = worded.get(asChan) ?? wording(message.content, group, asChan ? '' : sender)
      worded.set(asChan, known)
      return known
    }
    const news: News = {
      delivery,
      topic,
      seq,
      message,
      head,
      isEdited: found.isEdited === true,
      words,
    }
    const sending: Promise<boolean>[] = []
    for (let at = 0; at < readers.length && errand.isWanted; at += lookedUpAtOnce) {
      const some = readers.slice(at, at + lookedUpAtOnce)
      const each = await Promise.all(some.map((reader) => this.#notify(news, reader, errand)))
      sending.push(...each.flat())
    }
    return sending
  }

  /** Each of `there` who has gone by then hears of the latest message that is left for them. */
  #lookAgain(
    topic: TopicName,
    news: readonly Published[],
    there: readonly UserId[],
    errand: Errand,
  ): void {
    const isOurs = (): boolean => this.#deps.owns(topic) && !this.#isClosed
    const again: Errand = {
      get isWanted() {
        return isOurs()
      },
      failed: (why) => errand.failed(why),
    }
    const complain = (error: unknown): void =>
      this.#deps.logger.error(
        { topic, error: String(error) },
        'a second look at the readers of a message failed',
      )
    this.#secondLooks.plan(topic, news, there, async ({ messages, readers }) => {
      await Promise.all(
        messages.map(({ delivery }) => this.#take(delivery, again, readers).catch(complain)),
      )
    })
  }

  /** With the author, if the message was scheduled and earlier ones are unread. */
  async #readersOf(topic: TopicName, seq: number, errand: Errand): Promise<NoticeReaders | null> {
    const answer = await this.#answerOf(topic, { kind: 'notice-readers', seq, from: '' }, errand)
    return answer as NoticeReaders | null
  }

  async #notify(news: News, reader: NoticeReader, errand: Errand): Promise<Promise<boolean>[]> {
    const { uid } = reader
    const { topic } = news
    const found = await this.#answerOf(uid, { kind: 'notice', topic, seen: [] }, errand)
    const targets = found as NoticeTargets | null
    if (targets === null || targets.devices.length === 0) return []
    const badge = reader.unread + (await this.#unreadElsewhere(uid, topic, targets.noticed))
    const { delivery } = news
    return targets.devices.map((device) => {
      const whole = this.#noticeFor(news, reader, device, badge)
      const notice = news.isEdited ? withoutText(whole, device.lang) : whole
      const update = this.#updateOf(delivery, uid, device, notice)
      return this.#deps.sender.send(uid, device, notice, errand, update)
    })
  }

  /** A notice may wait for a day. It keeps only what is named here, and not the whole message. */
  #updateOf(delivery: EventDelivery, uid: UserId, { lang }: Device, notice: Notice): Update {
    return async () => {
      const { entity: topic } = delivery
      const { seq } = notice
      const row = await this.#rowOf(topic, uid)
      if (row === null || (row !== undefined && !hasNews(row))) return null
      const question = { kind: 'notice-readers', seq, from: '', only: uid } as const
      const found = (await this.#deps.ask(topic, question)) as NoticeReaders | null | undefined
      if (found === null) return null
      const isUnread = found?.readers.some((reader) => reader.uid === uid) ?? true
      if (!isUnread && row !== undefined && row.read >= seq) return null
      const isSame = isUnread && found?.isEdited !== true && (await delivery.message()) !== null
      // If it is gone, it may have replaced the notice about an earlier message, which is still unread.
      return isSame ? notice : withoutText(notice, lang)
    }
  }

  /** Null: the user is no member. Undefined: no answer. */
  async #rowOf(topic: TopicName, uid: UserId): Promise<MeRow | null | undefined> {
    const row = await this.#deps.ask(topic, { kind: 'row', uid, mayBeStale: true })
    return row as MeRow | null | undefined
  }

  /** What waits in the other topics about which the user had notices. */
  async #unreadElsewhere(
    uid: UserId,
    topic: TopicName,
    noticed: readonly TopicName[],
  ): Promise<number> {
    const counts = await Promise.all(
      noticed.map(async (name) => {
        const row = await this.#rowOf(name, uid)
        // Whoever has left a topic has nothing to read there. No answer: it counts next time.
        return { name, unread: row === undefined ? null : row === null ? 0 : row.seq - row.read }
      }),
    )
    const seen = counts.filter(({ unread }) => unread === 0).map(({ name }) => name)
    if (seen.length > 0) await this.#deps.ask(uid, { kind: 'notice', topic, seen })
    return counts.reduce((sum, { unread }) => sum + (unread ?? 0), 0)
  }

  #noticeFor(news: News, reader: NoticeReader, device: Device, badge: number): Notice {
    const { delivery, topic, seq, message, head } = news
    const { uid, asChan, unread } = reader
    const isShown = this.#deps.hasContent
    const words = isShown ? news.words(asChan) : { title: '', text: '' }
    return {
      id: delivery.id,
      topic: clientTopicName(topic, uid, asChan),
      seq,
      from: asChan || !isShown ? '' : message.from,
      at: message.ts,
      ...words,
      title: words.title === '' ? plainTitle(device.lang) : words.title,
      unread,
      badge,
      ...(head.mime === undefined ? {} : { mime: head.mime }),
      ...(head.webrtc === undefined ? {} : { webrtc: head.webrtc }),
    }
  }

  async #nameOf(uid: UserId | ''): Promise<string> {
    if (uid === '') return ''
    const card = (await this.#deps.ask(uid, { kind: 'card', mayBeStale: true })) as
      | UserCard
      | null
      | undefined
    return shownName(card?.public)
  }

  /** Asks until there is an answer. Null: there is nobody, or it is not wanted any more. */
  async #answerOf(
    entity: string,
    question: EntityRequest,
    errand: Errand,
  ): Promise<EntityResponse> {
    while (errand.isWanted && !this.#isClosed) {
      const answer = await this.#deps.ask(entity, question)
      if (answer !== undefined) return answer
      await new Promise<void>((resolve) => this.#deps.timers.after(askAgainMs, resolve))
    }
    return null
  }
}
