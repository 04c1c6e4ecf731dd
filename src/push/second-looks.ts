import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { EventDelivery } from '../partition/receiver.ts'
import type { Cancel, Timers } from '../ports.ts'

/** Readers of all topics who are looked at a second time. Above: they are not. */
const maxReaders = 100_000
/** Messages that one topic keeps for that. Above: the first and the latest ones. */
const maxMessagesPerTopic = 8
/** Those of all topics. Above: a topic keeps only its latest. */
const maxMessages = 100_000

export interface Published {
  readonly delivery: EventDelivery
  readonly seq: number
}

export interface SecondLook {
  /** The latest first. The others count if it is deleted meanwhile. */
  readonly messages: readonly Published[]
  /** Who has had no notice, and from which seq on. */
  readonly readers: ReadonlyMap<UserId, number>
}

interface Planned extends SecondLook {
  readonly readers: Map<UserId, number>
  readonly cancel: Cancel
}

/** As many as a topic keeps, the latest first. */
export function fewOf(messages: readonly Published[]): Published[] {
  return messages
    .toSorted((a, b) => b.seq - a.seq)
    .filter((_, at) => at < maxMessagesPerTopic - 1 || at === messages.length - 1)
}

/**
 * Somebody counts as reading whose connection has died unnoticed. So once it would have been noticed, whoever has still
 * not read a message, and is not there, gets the notice after all. A topic has one such look, which later messages put off.
 */
export class SecondLooks {
  readonly #timers: Timers
  readonly #idleMs: number
  readonly #planned = new Map<TopicName, Planned>()
  /** How many are in all of them. */
  #readers = 0
  #messages = 0

  constructor(timers: Timers, idleMs: number) {
    this.#timers = timers
    this.#idleMs = idleMs
  }

  /** `there`: who seems to read the new messages. Whoever has not read an earlier one has not read these either. `look` must not reject. */
  plan(
    topic: TopicName,
    news: readonly Published[],
    there: readonly UserId[],
    look: (second: SecondLook) => Promise<void>,
  ): void {
    const known = this.#planned.get(topic)
    const from = Math.min(...news.map(({ seq }) => seq))
    // No function in here may name `known`: the timer would keep it, and with it all the looks before.
    const readers = new Map<UserId, number>()
    for (const uid of there) readers.set(uid, known?.readers.get(uid) ?? from)
    this.#end(topic)
    if (this.#readers + readers.size > maxReaders) return
    const messages = fewOf([...news, ...(known?.messages ?? [])])
    if (this.#messages + messages.length > maxMessages) messages.length = 1
    const cancel = this.#timers.after(this.#idleMs, () => {
      void look(planned).then(() => {
        if (this.#planned.get(topic) === planned) this.#end(topic)
      })
    })
    const planned = { messages, readers, cancel }
    this.#planned.set(topic, planned)
    this.#readers += readers.size
    this.#messages += messages.length
  }

  /** The user gets a notice now, so none about an earlier message may follow. */
  forget(topic: TopicName, uid: UserId): void {
    const readers = this.#planned.get(topic)?.readers
    if (readers?.delete(uid) !== true) return
    this.#readers--
    if (readers.size === 0) this.#end(topic)
  }

  close(): void {
    for (const topic of this.#planned.keys()) this.#end(topic)
  }

  #end(topic: TopicName): void {
    const known = this.#planned.get(topic)
    if (known === undefined) return
    known.cancel()
    this.#planned.delete(topic)
    this.#readers -= known.readers.size
    this.#messages -= known.messages.length
    known.readers.clear() // a look that has begun finds nobody
  }
}
