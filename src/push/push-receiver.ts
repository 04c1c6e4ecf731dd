import type { DeliveryEvent } from '../chat/delivery-event.ts'
import type { Device, NoticeReader, NoticeReaders } from '../chat/devices.ts'
import type { StoredMessage } from '../chat/message-row.ts'
import { clientTopicName, kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { EventDelivery, Errand, Receiver } from '../partition/receiver.ts'
import type { Clock, Logger, Metrics, Timers } from '../ports.ts'
import { freshMs } from './device-sender.ts'
import type { DeviceSender, Update } from './device-sender.ts'
import { someAtOnce } from '../limits.ts'
import { leaveToLater, lookBefore, NoticeLook } from './look.ts'
import type { Sending, Worth } from './look.ts'
import { LookLines } from './look-lines.ts'
import { plainTitle, shownName, withoutText, wording } from './notice.ts'
import type { HeadFacts, Notice } from './notice.ts'
import { briefRowOf, isStillListed, shownNameOf, targetsOf } from './questions.ts'
import { unreadElsewhere, wantsNotices } from './questions.ts'
import type { Ask } from './questions.ts'
import { maxUnpaced, ReaderTurns } from './reader-turns.ts'
import type { BegunNotice } from './reader-turns.ts'
import { SecondLooks } from './second-looks.ts'
import type { Published, SecondLook } from './second-looks.ts'
import { askAgainMs, askedAtOnce, SilentAccounts } from './silent-accounts.ts'

export interface PushDeps {
  readonly clock: Clock
  readonly timers: Timers
  readonly sender: Pick<DeviceSender, 'send' | 'isStuck' | 'close'>
  /** False: notices hold neither text nor names. */
  readonly hasContent: boolean
  /** As in {@link Receiver}. */
  readonly settleMs: number
  /** A session that says nothing for so long is gone, ms. Its user may not have got the message. */
  readonly idleMs: number
  readonly ask: Ask
  /** True if the user has a session attached to the topic. Only its owner knows. */
  reads(topic: TopicName, uid: UserId): boolean
  owns(topic: TopicName): boolean
  /** Hears of each notice that is on its way. */
  onNotice?(topic: TopicName, uid: UserId, device: Device, notice: Notice): void
  readonly logger: Logger
  readonly metrics: Metrics
}

/** Everything about a message that is the same for all who get a notice. */
interface News {
  readonly delivery: EventDelivery
  readonly topic: TopicName
  readonly seq: number
  readonly standsFor: readonly Published[]
  readonly message: StoredMessage
  readonly head: HeadFacts
  /** Its text is no longer what people see. */
  readonly isEdited: boolean
  /** When the topic named the readers, monotonic ms. The questions to their accounts may take long. */
  readonly knownAt: number
  /** Title and text. Readers of a channel are not shown who wrote it. */
  words(asChan: boolean): Words
}

type Words = ReturnType<typeof wording>

/** Tells the devices of members about messages that they are not reading right now. */
export class PushReceiver implements Receiver {
  readonly key = 2
  readonly name = 'push'
  readonly isOrdered = false
  readonly settleMs: number
  readonly #deps: PushDeps
  readonly #lines = new LookLines()
  readonly #secondLooks: SecondLooks
  readonly #silent: SilentAccounts
  readonly #turns: ReaderTurns
  #isClosed = false

  constructor(deps: PushDeps) {
    this.#deps = deps
    this.settleMs = deps.settleMs
    this.#secondLooks = new SecondLooks(deps.timers, deps.idleMs)
    this.#turns = new ReaderTurns(deps)
    this.#silent = new SilentAccounts({
      ...deps,
      answers: async (topic, uid) => (await targetsOf(deps.ask, uid, topic)) !== undefined,
      catchUp: (topic, latest) => this.#catchUp(topic, latest),
    })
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
    const { event } = delivery
    if (event.kind !== 'message') return true
    const look = new NoticeLook(delivery, event.seq, only)
    return this.#lines.inTurn(look, async (looks) =>
      errand.isWanted && !(await leaveToLater(look, looks)) ? this.#look(look, errand) : [],
    )
  }

  /** The next notice says how much is unread, so nobody has to hear of what was dropped. */
  async lost(): Promise<void> {}

  close(): void {
    this.#isClosed = true
    this.#secondLooks.close()
    this.#silent.close()
    this.#deps.sender.close()
  }

  /** Finds out who must hear of the message. Resolves with the notices that are on their way. */
  async #look(look: NoticeLook, errand: Errand): Sending {
    const { delivery, seq, only } = look
    const { entity: topic } = delivery
    const isAway = (uid: UserId): boolean => !this.#deps.reads(topic, uid)
    if (only !== undefined && ![...only.keys()].some(isAway)) return []
    const worth = await look.worth()
    const found = worth === null ? { readers: [] } : await this.#readersOf(look, errand)
    if (found === null) return []
    if (worth === null || found.readers.length === 0) {
      // It may have been deleted since it was read. The topic knows that before the store does.
      const before = lookBefore(look)
      return before === null ? [] : this.#look(before, errand)
    }
    const { from: author } = worth.message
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
    // The author hears nothing of this message, and so of the latest by somebody else for which it stands.
    return [...sending, ...(await this.#tellOne(author, look.standsFor.slice(1), errand))]
  }

  /** The user hears of the first of `messages` that is news to them. */
  async #tellOne(uid: UserId, messages: readonly Published[], errand: Errand): Sending {
    for (const { delivery, seq } of messages) {
      const sending = await this.#look(new NoticeLook(delivery, seq, new Map([[uid, seq]])), errand)
      if (sending.length > 0) return sending
    }
    return []
  }

  /** Members are released only in a turn: the looks before it may add later messages. */
  async #catchUp(topic: TopicName, { delivery, seq }: Published): Promise<void> {
    const look = new NoticeLook(delivery, seq, new Map())
    await this.#lines.inTurn(look, async () => {
      await this.#silent.release(topic, (uid, it) => this.#tellOne(uid, it.messages, it.errand))
      return []
    })
  }

  async #tell(
    { delivery, seq, standsFor }: NoticeLook,
    { message, head }: Worth,
    found: NoticeReaders,
    errand: Errand,
  ): Sending {
    const { entity: topic } = delivery
    const { readers } = found
    if (readers.length === 0) return []
    const knownAt = this.#deps.clock.monotonic()
    const isGroup = kindOf(topic) === 'grp'
    const group = isGroup ? shownName(found.public) : null
    const sender = this.#deps.hasContent ? await shownNameOf(this.#deps.ask, message.from) : ''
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
      standsFor,
      message,
      head,
      isEdited: found.isEdited === true,
      knownAt,
      words,
    }
    const sending: Promise<boolean>[] = []
    const isCall = !isGroup && head.webrtc === 'started' // it rings only for a short time
    await someAtOnce(askedAtOnce, readers, async (reader) => {
      const notify = async (): Promise<BegunNotice[]> =>
        errand.isWanted ? this.#notify(news, reader, errand) : []
      const notices = await (isCall ? notify() : this.#turns.run(topic, notify))
      sending.push(...notices.map(({ ended }) => ended))
      if (readers.length > maxUnpaced) await this.#turns.pace(notices)
    })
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

  /** With the author, if the message was scheduled and earlier ones are unread. Null: there is no topic, or it is not wanted any more. */
  async #readersOf(
    { delivery, seq, only }: NoticeLook,
    errand: Errand,
  ): Promise<NoticeReaders | null> {
    const [one] = only?.size === 1 ? only.keys() : []
    const question = { kind: 'notice-readers', seq, from: '', ...(one && { only: one }) } as const
    while (errand.isWanted && !this.#isClosed) {
      const answer = await this.#deps.ask(delivery.entity, question)
      if (answer !== undefined) return answer as NoticeReaders | null
      await new Promise<void>((resolve) => this.#deps.timers.after(askAgainMs, resolve))
    }
    return null
  }

  async #notify(news: News, reader: NoticeReader, errand: Errand): Promise<BegunNotice[]> {
    const { uid } = reader
    const { topic } = news
    const { ask, sender } = this.#deps
    const targets = this.#silent.has(topic, uid) ? undefined : await targetsOf(ask, uid, topic)
    if (targets === undefined)
      return [{ ended: this.#silent.add(topic, uid, news.standsFor, errand), isStuck: true }]
    if (targets === null || targets.devices.length === 0) return []
    const listedAt = this.#deps.clock.monotonic()
    const badge = reader.unread + (await unreadElsewhere(ask, uid, topic, targets.noticed))
    const { delivery } = news
    return targets.devices.map((device) => {
      const whole = this.#noticeFor(news, reader, device, badge)
      const notice = news.isEdited ? withoutText(whole, device.lang) : whole
      const update = this.#updateOf(delivery, uid, device, notice, listedAt)
      this.#deps.onNotice?.(topic, uid, device, notice)
      const ended = sender.send(uid, device, notice, errand, update, news.knownAt)
      return { ended, isStuck: sender.isStuck(device) }
    })
  }

  /** A notice may wait for a day. It keeps only what is named here, and not the whole message. `listedAt`: when the account named the device, monotonic ms. */
  #updateOf(
    delivery: EventDelivery,
    uid: UserId,
    device: Device,
    notice: Notice,
    listedAt: number,
  ): Update {
    const { lang } = device
    return async () => {
      const { entity: topic } = delivery
      const { seq } = notice
      const isFresh = this.#deps.clock.monotonic() - listedAt < freshMs
      const isListed = isFresh || (await isStillListed(this.#deps.ask, uid, topic, device))
      if (isListed === false) return null
      const row = await briefRowOf(this.#deps.ask, topic, uid)
      if (row === null || (row !== undefined && (!wantsNotices(row) || row.read >= row.seq)))
        return null
      const question = { kind: 'notice-readers', seq, from: '', only: uid } as const
      const found = (await this.#deps.ask(topic, question)) as NoticeReaders | null | undefined
      if (found === null) return null
      // Only the topic knows whether the time of the message is over.
      if (found === undefined) return withoutText(notice, lang)
      const isUnread = found.readers.some((reader) => reader.uid === uid)
      if (!isUnread && row !== undefined && row.read >= seq) return null
      const isSame = isUnread && found.isEdited !== true && (await delivery.message()) !== null
      // If it is gone, it may have replaced the notice about an earlier message, which is still unread.
      return isSame && isListed ? notice : withoutText(notice, lang)
    }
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
}
