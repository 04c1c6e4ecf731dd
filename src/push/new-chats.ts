import { W } from '../chat/access-mode.ts'
import type { MeRow } from '../chat/ask.ts'
import type { TopicEvent } from '../chat/event.ts'
import { lruCache } from '../edge/lru-cache.ts'
import { clientTopicName, kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { Pauses, waitWhile } from '../limits.ts'
import type { Timers } from '../ports.ts'
import { FromMemory, noDelivery } from './from-memory.ts'
import type { FromMemoryDeps } from './from-memory.ts'
import { plainTitle, shownName } from './notice.ts'
import type { Notice } from './notice.ts'
import { isStillListed, memberRowOf, shownNameOf, targetsOf } from './questions.ts'
import { unreadElsewhere, wantsNotices } from './questions.ts'

/** A message often follows at once, and then its notice is enough. So long this one waits for that, ms. */
const waitMs = 3_000
/** So long a notice is tried, ms. */
const triedMs = 600_000
/** In this time a user hears of one new chat by each person, and of so many in all. Above: of no further one. */
const allowance = { ms: 3_600_000, most: 5 }
/** Users for whom that is counted. Above: the one who was brought into a chat longest ago is forgotten. */
const maxCounted = 100_000

export interface NewChatsDeps extends FromMemoryDeps {
  readonly timers: Timers
  /** False: notices hold no names. */
  readonly hasContent: boolean
}

/** `by` has brought `uid` into the topic. */
interface NewChat {
  readonly topic: TopicName
  readonly uid: UserId
  readonly by: UserId
}

/**
 * Tells people that somebody has begun a chat with them, or has added them to a group. It listens where their account
 * is owned, so one node counts all such notices of a user.
 */
export class NewChats {
  readonly #deps: NewChatsDeps
  readonly #work: FromMemory
  readonly #pauses: Pauses
  /** Monotonic ms. */
  readonly #counted = lruCache<UserId, readonly { by: UserId; at: number }[]>(maxCounted)

  constructor(deps: NewChatsDeps) {
    this.#deps = deps
    this.#work = new FromMemory(deps)
    this.#pauses = new Pauses(deps.timers)
  }

  readonly hear = (name: string, event: TopicEvent): void => {
    if (event.kind !== 'pres' || event.what !== 'acs' || !name.startsWith('usr')) return
    const { src, act: by, skipSid: session } = event
    // Without a session it was a restore or a program, such as an import. Then `by` has done nothing.
    if (src === undefined || session === undefined || by === undefined || by === name) return
    this.#work.run(() => this.#tell({ topic: src as TopicName, uid: name as UserId, by }))
  }

  /** The node stops, so no notice waits for a message any more. Resolves when all are sent, or after `withinMs`. */
  drain(withinMs: number): Promise<void> {
    this.#pauses.endAll()
    return waitWhile(this.#deps, () => this.#work.isBusy, withinMs)
  }

  async #tell(chat: NewChat): Promise<void> {
    const { ask, clock, sender, hasContent } = this.#deps
    const { topic, uid, by } = chat
    const [at, since] = [clock.now(), clock.monotonic()]
    await new Promise<void>((resolve) => this.#pauses.after(waitMs, resolve))
    const row = await memberRowOf(ask, topic, uid)
    if (!isStillNew(row)) return
    if (kindOf(topic) === 'p2p' && !(await this.#hasBegun(chat, row))) return
    if (!this.#allows(chat)) return this.#work.drop()
    const targets = await targetsOf(ask, uid, topic)
    if (!targets || targets.devices.length === 0) return
    const unread = row.seq - row.read
    const badge = unread + (await unreadElsewhere(ask, uid, topic, targets.noticed))
    const group = kindOf(topic) === 'grp' ? shownName(row.public) : ''
    const names = hasContent ? [await shownNameOf(ask, by), group] : []
    const facts = {
      what: 'sub',
      id: `sub-${topic}-${at.toString(36)}`,
      topic: clientTopicName(topic, uid),
      seq: row.seq,
      from: hasContent ? by : '',
      at,
      text: names.filter((name) => name !== '').join(': '),
      unread,
      badge,
    } as const
    const isDue = async (): Promise<boolean> =>
      clock.monotonic() - since < triedMs && isStillNew(await memberRowOf(ask, topic, uid))
    // The questions may have taken long, and this must not replace the notice about a message.
    if (!(await isDue())) return
    const sending = targets.devices.map((device) => {
      const notice: Notice = { ...facts, title: plainTitle(device.lang, 'chat') }
      return sender.send(uid, device, notice, noDelivery, async () =>
        (await isStillListed(ask, uid, topic, device)) && (await isDue()) ? notice : null,
      )
    })
    await Promise.all(sending)
  }

  /**
   * Who has left a chat of two is in it again when the other one only opens it, and that is no news. And who may not
   * write there must not bring a text to the screen as their name.
   */
  async #hasBegun({ topic, by }: NewChat, { touched, joined }: MeRow): Promise<boolean> {
    if (touched !== joined) return false
    const theirs = await memberRowOf(this.#deps.ask, topic, by)
    return ((theirs?.acs.given ?? 0) & W) !== 0
  }

  /** Counts the notice, if it may be sent. */
  #allows({ uid, by }: NewChat): boolean {
    const now = this.#deps.clock.monotonic()
    const recent = (this.#counted.get(uid) ?? []).filter(({ at }) => now - at < allowance.ms)
    if (recent.length >= allowance.most || recent.some((it) => it.by === by)) return false
    this.#counted.set(uid, [...recent, { by, at: now }])
    return true
  }
}

/** True if the user is still a member who wants notices, and no message has come with them or since. */
function isStillNew(row: MeRow | null | undefined): row is MeRow {
  if (!row || !wantsNotices(row)) return false
  const { touched, joined = 0, read, seq } = row
  return touched < joined || (touched === joined && read >= seq)
}
