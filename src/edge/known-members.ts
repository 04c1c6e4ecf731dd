import { A, O, S } from '../chat/access-mode.ts'
import { maxChangedMembers } from '../chat/changed-members.ts'
import type { SessionId } from '../chat/command.ts'
import type { ChangedMember, InfoEvent, PresEvent, TopicEvent } from '../chat/event.ts'
import type { Rights } from '../chat/rights.ts'
import { dacsOf, pres } from '../chat/turn.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { limits } from '../limits.ts'
import type { Term } from '../raft/entry.ts'
import { SmallMap } from '../small-map.ts'
import type { Streamed } from './backlog.ts'

/** A time before all changes, ms. 0 asks for none. */
const ever = 1

interface KnownMember {
  read: number
  recv: number
  /** Null: nothing was told. */
  acs: Rights | null
}

/**
 * What the attached sessions of this node were told of the marks and rights of members. After a gap the owner says how these are,
 * and only what differs is passed on. So sessions get hardly more than they have missed.
 */
export class KnownMembers {
  /** When the first session came, ms by the clock of the owner of `#term`. What was before, the sessions know from their lists. */
  readonly #since: number
  readonly #term: Term
  /** At most `maxChangedMembers`. Of others all is told after each gap. */
  readonly #members = new SmallMap<UserId, KnownMember>()
  /** From a gap until the owner has said how things are. News of rights tell only what has changed, so they do not mend a gap. */
  #isAfterGap = false

  constructor(since: number, term: Term) {
    this.#since = since
    this.#term = term
  }

  /** From when on the owner of `term` must name what has changed, ms. The clock of a later one may be behind. */
  since(term: Term): number {
    return term === this.#term ? this.#since : Math.max(ever, this.#since - limits.maxClockAheadMs)
  }

  /** The first session was told of rights that may be older than its list, so the owner must say how they are. */
  get beganUnsure(): boolean {
    return this.#since === ever
  }

  /** News may have been lost. */
  gap(): void {
    this.#isAfterGap = true
  }

  /** A session changes the rights of this member. It learns them from its answer, also if the news is lost. */
  doubt(uid: UserId): void {
    const known = this.#members.get(uid)
    if (known !== undefined) known.acs = null
  }

  /** Takes note of what is passed on. */
  follow(event: TopicEvent): void {
    if (event.kind === 'modes' && event.reader !== true) {
      const known = this.#of(event.uid)
      if (event.member)
        known.acs = this.#isAfterGap ? null : { want: event.want, given: event.given }
      else Object.assign(known, { read: 0, recv: 0, acs: { want: 0, given: 0 } })
    } else if (event.kind === 'info' && event.from !== '' && event.onlyOwn !== true) {
      if (event.what === 'read' || event.what === 'recv')
        raise(this.#of(event.from), event.what, event.seq)
    } else if (event.kind === 'pres' && event.what === 'msg' && event.act !== undefined) {
      this.wrote(event.act, event.seq ?? 0)
    }
  }

  /** Apps take a message as read by its author. A lower mark must not come behind it. */
  wrote(author: UserId | '', seq: number): void {
    if (author !== '') raise(this.#of(author), 'read', seq)
  }

  /** True if a later mark or message of this member was passed on. */
  hasReadBeyond(uid: UserId | '', seq: number): boolean {
    return uid !== '' && (this.#members.get(uid)?.read ?? 0) > seq
  }

  /** Returns what sessions must be told now. Rights go in full, and only to those who see them in the list of members. */
  compare(members: readonly ChangedMember[]): readonly (InfoEvent | PresEvent)[] {
    const news: (InfoEvent | PresEvent)[] = []
    this.#isAfterGap = false
    for (const { uid, acs, read = 0, recv = 0 } of members) {
      const known = this.#of(uid)
      if (acs !== undefined && (acs.want !== known.acs?.want || acs.given !== known.acs.given)) {
        known.acs = acs
        const whom = { exceptUser: uid, anyOf: O | A | S }
        news.push(pres('attached', 'acs', { ...whom, src: uid, dacs: dacsOf(undefined, acs) }))
      }
      if (raise(known, 'read', read)) news.push(markOf(uid, 'read', read))
      if (raise(known, 'recv', recv)) news.push(markOf(uid, 'recv', recv))
    }
    return news
  }

  #of(uid: UserId): KnownMember {
    let known = this.#members.get(uid)
    if (known === undefined) {
      known = { read: 0, recv: 0, acs: null }
      if (this.#members.size < maxChangedMembers) this.#members.set(uid, known)
    }
    return known
  }
}

/**
 * Null unless the topic is a chat or a group. `held`: what has waited for the first session while it entered. `isUnsure`: see
 * {@link mayBeLeftOver}.
 */
export function knownMembersOf(
  topic: TopicName,
  since: number,
  term: Term,
  held: readonly TopicEvent[],
  isUnsure: boolean,
): KnownMembers | null {
  const kind = kindOf(topic)
  if (kind !== 'p2p' && kind !== 'grp') return null
  const members = new KnownMembers(isUnsure ? ever : since, term)
  for (const event of held) members.follow(event)
  return members
}

/**
 * True for news of rights that another session has caused. If it has waited for the first session of a node, it may be meant for
 * earlier ones, and what followed it was not sent there.
 */
export function mayBeLeftOver(event: Streamed, sid: SessionId): boolean {
  return event.kind === 'pres' && event.what === 'acs' && (event.skipSid ?? sid) !== sid
}

/** False if the mark is no news. `read` takes `recv` with it. */
function raise(known: KnownMember, what: 'read' | 'recv', seq: number): boolean {
  if (seq <= known[what]) return false
  known[what] = seq
  known.recv = Math.max(known.recv, seq)
  return true
}

function markOf(from: UserId, what: 'read' | 'recv', seq: number): InfoEvent {
  return { kind: 'info', from, what, seq, skipSid: '', skipOwn: true, toWatchers: false }
}
