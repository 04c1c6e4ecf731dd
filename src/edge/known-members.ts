import { A, O, S } from '../chat/access-mode.ts'
import { maxChangedMembers } from '../chat/changed-members.ts'
import type { ChangedMember, InfoEvent, PresEvent, TopicEvent } from '../chat/event.ts'
import type { Rights } from '../chat/rights.ts'
import { dacsOf, pres } from '../chat/turn.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { SmallMap } from '../small-map.ts'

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
  /** When the first session came, ms by the clock of the owner, who compares it. What was before, the sessions know from their lists. */
  readonly since: number
  /** At most `maxChangedMembers`. Of others all is told after each gap. */
  readonly #members = new SmallMap<UserId, KnownMember>()

  constructor(since: number) {
    this.since = since
  }

  /** Takes note of what is passed on. */
  follow(event: TopicEvent): void {
    if (event.kind === 'modes' && event.reader !== true) {
      const known = this.#of(event.uid)
      if (event.member) known.acs = { want: event.want, given: event.given }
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

  /** Returns what sessions must be told now. Rights go in full, and only to those who see them in the list of members. */
  compare(members: readonly ChangedMember[]): readonly (InfoEvent | PresEvent)[] {
    const news: (InfoEvent | PresEvent)[] = []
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

/** Null unless the topic is a chat or a group. `held`: what has waited for the first session while it entered. */
export function knownMembersOf(
  topic: TopicName,
  since: number,
  held: readonly TopicEvent[],
): KnownMembers | null {
  const kind = kindOf(topic)
  if (kind !== 'p2p' && kind !== 'grp') return null
  const members = new KnownMembers(since)
  for (const event of held) members.follow(event)
  return members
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
