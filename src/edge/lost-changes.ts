import type { EntityResponse, MeRow } from '../chat/ask.ts'
import type { SessionId } from '../chat/command.ts'
import type { PresEvent } from '../chat/event.ts'
import { dacsOf, pres } from '../chat/turn.ts'
import { meTopic } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { FairQueue, limits } from '../limits.ts'
import type { Cancel, Metrics, Timers } from '../ports.ts'
import type { AskEntity } from './cards.ts'
import type { ProxyTopic } from './proxy-topic.ts'

/** Questions about lost changes that a node has under way. Above: they wait, and users take turns. */
const maxQuestions = 16
/** Pause before a question is asked again that has failed, or whose answer the list contradicts, ms. */
const askAgainMs = 1_000
/** Answers of a topic that may contradict the list. Above: the list counts, as it does for an app that fetches it. */
const maxContradictions = 60
/** The longest time that a `gone` waits for the topic's answer, ms. Above: it is told, and is nearly always true. */
const maxDoubtMs = limits.requestDeadlineMs

export interface LostChangesDeps {
  readonly ask: AskEntity
  readonly metrics: Metrics
  readonly timers: Timers
  proxy(topic: TopicName): ProxyTopic | undefined
}

/** A topic has entered or left the list of a user, and this node has not heard of it. */
export interface LostChange {
  readonly uid: UserId
  readonly topic: TopicName
  readonly gone: boolean
  /** The user has read it as a channel, so their apps know it as `chn…`. */
  readonly wasReader?: boolean
}

/** Gets the user's row in the topic. Null: they are no member, or the topic has not answered. */
export type TakeRow = (row: MeRow | null) => void

/** Sessions of one user that were attached to a topic when its `gone` came. */
interface Doubt {
  readonly sessions: Map<SessionId, TakeRow>
  /** The list has changed since the topic was asked, so the answer may be older. */
  isOvertaken: boolean
  readonly stopTimer: Cancel
}

/**
 * Tells sessions on `me` of topics that came or went while news were lost with a link or an owner. The topic is asked first: apps
 * add a chat only if they are told its rights, and they remove one at once, although the list may lag behind a user who is back.
 */
export class LostChanges {
  readonly #deps: LostChangesDeps
  readonly #queue: FairQueue<UserId>
  /** What is not told yet: the latest for each user and topic. */
  readonly #untold = new Map<string, LostChange>()
  /** By user and topic. */
  readonly #doubts = new Map<string, Doubt>()

  constructor(deps: LostChangesDeps) {
    this.#deps = deps
    const waiting = deps.metrics.gauge(
      'lost_changes_waiting',
      'Topics of which users will hear later that they have entered or left their lists',
    )
    this.#queue = new FairQueue(maxQuestions, waiting)
  }

  add(change: LostChange): void {
    const me = this.#deps.proxy(meTopic(change.uid))
    if (me === undefined) return
    if (!change.gone) this.entered(change.uid, change.topic)
    this.#untold.set(keyOf(change.uid, change.topic), change)
    void this.#ask(change, me)
  }

  /**
   * The topic is in the list. If the user's sessions were not told yet that it had left, they never are.
   * `isWatched`: the node has missed that it had left, or has read it in the list already. So news of the topic may have overtaken the `acs` of the list.
   */
  entered(uid: UserId, topic: TopicName, isWatched = false): void {
    const untold = this.#untold.get(keyOf(uid, topic))
    if (untold?.gone !== true && !isWatched) return
    // Apps still have the row of the stay before. This makes them fetch it again.
    const wasReader = untold?.wasReader ?? this.#deps.proxy(topic)?.rights.reads(uid) === true
    const change = { uid, topic, gone: true, wasReader }
    this.#deps.proxy(meTopic(uid))?.receive(newsOfChange('upd', change))
  }

  /** The stream has told the user's sessions how it is. */
  forget(uid: UserId, topic: TopicName): void {
    this.#untold.delete(keyOf(uid, topic))
    const doubt = this.#doubts.get(keyOf(uid, topic))
    if (doubt !== undefined) doubt.isOvertaken = true
  }

  /**
   * A `gone` has come for a session that is attached to the topic. Either that is late and the user is back, or the eviction is.
   * The topic's answer comes over the same link as the eviction, and so behind it.
   */
  doubt(uid: UserId, sid: SessionId, topic: TopicName, take: TakeRow): void {
    const key = keyOf(uid, topic)
    const earlier = this.#doubts.get(key)
    if (earlier !== undefined) return void earlier.sessions.set(sid, take)
    const stopTimer = this.#deps.timers.after(maxDoubtMs, () => this.#end(key, null))
    const doubt = { sessions: new Map([[sid, take]]), isOvertaken: false, stopTimer }
    this.#doubts.set(key, doubt)
    void this.#settle(uid, topic, doubt)
  }

  async #settle(uid: UserId, topic: TopicName, doubt: Doubt): Promise<void> {
    const key = keyOf(uid, topic)
    const isOpen = (): boolean => this.#doubts.get(key) === doubt
    const row = await this.#queue.run(uid, async () => {
      doubt.isOvertaken = false
      return isOpen() ? await this.#deps.ask(topic, { kind: 'row', uid }) : null
    })
    if (!isOpen()) return
    if (doubt.isOvertaken) return void this.#settle(uid, topic, doubt)
    this.#end(key, rowOfMember(row))
  }

  #end(key: string, row: MeRow | null): void {
    const doubt = this.#doubts.get(key)
    this.#doubts.delete(key)
    doubt?.stopTimer()
    for (const take of doubt?.sessions.values() ?? []) take(row)
  }

  async #ask(change: LostChange, me: ProxyTopic, contradictions = 0): Promise<void> {
    const { uid, topic, gone } = change
    const isUntold = (): boolean => this.#untold.get(keyOf(uid, topic)) === change
    const answer = await this.#queue.run(uid, async () =>
      isUntold() && !me.isIdle ? await this.#deps.ask(topic, { kind: 'row', uid }) : null,
    )
    if (!isUntold()) return
    if (me.isIdle) return this.forget(uid, topic)
    const again = (count: number): void =>
      void this.#deps.timers.after(askAgainMs, () => void this.#ask(change, me, count))
    if (answer === undefined) return again(contradictions)
    const row = rowOfMember(answer)
    // If the topic says otherwise, the list will change again. But that may be lost, too, and so may a change back.
    if (gone !== (row === null) && contradictions < maxContradictions)
      return again(contradictions + 1)
    this.forget(uid, topic)
    if (gone) me.receive(newsOfChange('gone', change))
    else if (row !== null) me.receive(newsOfRow(topic, row))
  }
}

/** Null: the user is no member, or the topic has not answered. */
export function rowOfMember(answer: EntityResponse | undefined): MeRow | null {
  const row = (answer ?? null) as MeRow | null
  return row?.visits === true ? null : row
}

function newsOfChange(what: 'gone' | 'upd', { topic, wasReader }: LostChange): PresEvent {
  return pres('attached', what, { src: topic, srcChan: wasReader === true })
}

/** What makes apps add the topic to their list. */
export function newsOfRow(topic: TopicName, row: MeRow): PresEvent {
  const about = { src: topic, srcChan: row.chan === true, unlessAttachedTo: topic }
  return pres('attached', 'acs', { ...about, dacs: dacsOf(undefined, row.acs) })
}

function keyOf(uid: UserId, topic: TopicName): string {
  return `${uid} ${topic}`
}
