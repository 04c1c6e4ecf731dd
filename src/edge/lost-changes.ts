import type { MeRow } from '../chat/ask.ts'
import { dacsOf, pres } from '../chat/turn.ts'
import { meTopic } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { FairQueue } from '../limits.ts'
import type { Metrics, Timers } from '../ports.ts'
import type { AskEntity } from './cards.ts'
import type { ProxyTopic } from './proxy-topic.ts'

/** Questions about lost changes that a node has under way. Above: they wait, and users take turns. */
const maxQuestions = 16
/** Pause before a question that has failed is asked again, ms. */
const askAgainMs = 1_000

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

/**
 * Tells sessions on `me` of topics that came or went while news were lost with a link or an owner. The topic is asked first: apps
 * add a chat only if they are told its rights, and they remove one at once, although the list may lag behind a user who is back.
 */
export class LostChanges {
  readonly #deps: LostChangesDeps
  readonly #queue: FairQueue<UserId>
  /** What is not told yet: the latest for each user and topic. */
  readonly #untold = new Map<string, LostChange>()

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
    this.#untold.set(keyOf(change.uid, change.topic), change)
    void this.#ask(change, me)
  }

  /** The stream has told the user's sessions how it is. */
  forget(uid: UserId, topic: TopicName): void {
    this.#untold.delete(keyOf(uid, topic))
  }

  async #ask(change: LostChange, me: ProxyTopic): Promise<void> {
    const { uid, topic } = change
    const isUntold = (): boolean => this.#untold.get(keyOf(uid, topic)) === change
    const row = await this.#queue.run(uid, async () =>
      isUntold() && !me.isIdle ? await this.#deps.ask(topic, { kind: 'row', uid }) : null,
    )
    if (!isUntold()) return
    if (row === undefined)
      return void this.#deps.timers.after(askAgainMs, () => void this.#ask(change, me))
    this.forget(uid, topic)
    if (!me.isIdle) tell(me, change, row as MeRow | null)
  }
}

/** Nothing if the topic says otherwise than the list. Then the list will change again, and that is told. */
function tell(me: ProxyTopic, { topic, gone, wasReader }: LostChange, row: MeRow | null): void {
  if (row === null || row.visits === true) {
    if (gone) me.receive(pres('attached', 'gone', { src: topic, srcChan: wasReader === true }))
  } else if (!gone) {
    const about = { src: topic, srcChan: row.chan === true, unlessAttachedTo: topic }
    me.receive(pres('attached', 'acs', { ...about, dacs: dacsOf(undefined, row.acs) }))
  }
}

function keyOf(uid: UserId, topic: TopicName): string {
  return `${uid} ${topic}`
}
