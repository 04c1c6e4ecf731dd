import { J, selfTopicMode } from '../chat/access-mode.ts'
import type { MeRow } from '../chat/ask.ts'
import type { AuthLevel } from '../chat/command.ts'
import type { EntityResult } from '../chat/entity.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { OwnerError } from '../errors.ts'
import type { Sink } from '../partition/evaluation.ts'
import type { Partition } from '../partition/partition.ts'
import type { Interest, MemberModes, Post, Watch, Watcher } from '../wire/topic-messages.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { OwnerTopics } from './owner-topics.ts'

/** The rights of users on their own topics. */
const ownTopicModes = { want: selfTopicMode, given: selfTopicMode }

/** Tells an edge that this node did not carry out the call. */
export type Refuse = (from: NodeIndex, call: number, name: string, why: OwnerError) => void

/** What a report or a watch wants to know. */
interface Asked {
  readonly from: NodeIndex
  readonly call: number
  readonly name: TopicName
  /** Their rights. */
  readonly users: ReadonlyMap<UserId, AuthLevel>
  /** The members whose marks or rights have changed from then on, ms. 0: none. */
  readonly since: number
}

/**
 * Edges report who listens there. The answer holds the rights of each user and the place in the
 * stream from which the edge will miss nothing.
 */
export class Interests {
  readonly #topics: OwnerTopics
  readonly #post: Post
  readonly #refuse: Refuse

  constructor(topics: OwnerTopics, post: Post, refuse: Refuse) {
    this.#topics = topics
    this.#post = post
    this.#refuse = refuse
  }

  /** An edge reports to a new owner who listens there. */
  interest(from: NodeIndex, report: Interest, partition: Partition | null): void {
    if (partition === null) return
    const [, call, name, sids, watchers, , since = 0] = report
    this.#topics.retell(partition.id, from, report)
    const users = new Map<UserId, AuthLevel>(watchers.map(([uid]) => [uid, 'auth']))
    for (const [, uid, , level = 'auth'] of sids) users.set(uid, level)
    let unknown = users.size
    const asked = { from, call, name, users, since: sids.length > 0 ? since : 0 }
    this.#answer(partition, asked, (mode, _member, uid) => {
      const current = this.#topics.find(name)
      // The user was removed before the edge heard of it. The answer tells the edge.
      if ((mode & J) === 0) {
        current?.evict(uid)
        current?.trim(from)
      }
      if (--unknown === 0) current?.reported(sids, watchers)
    })
  }

  /** A member has opened their `me` on some node, or others may see something else of them. */
  watch(from: NodeIndex, m: Watch, partition: Partition | null): void {
    if (partition === null) return
    const [, call, name, uid, ua, visibility = 'shown', isNew = false] = m
    const watcher: Watcher = [uid, ua, visibility, isNew]
    // Counts from now on: that they went away again may come before the answer.
    const before = this.#topics.open(partition.id, name).presence.watch(from, watcher)
    const users = new Map<UserId, AuthLevel>([[uid, 'auth']])
    this.#answer(partition, { from, call, name, users, since: 0 }, (_mode, member) => {
      // Also who is no member stays until their node says otherwise: it may never learn that they have left and come back.
      if (member) this.#topics.find(name)?.watched(from, watcher, before)
    })
  }

  /** If any part is refused, so is the call: only then does the edge ask again. */
  #answer(
    partition: Partition,
    { from, call, name, users, since }: Asked,
    each: (mode: number, member: boolean, uid: UserId) => void,
  ): void {
    const modes: MemberModes[] = []
    let changed: EntityResult['events'] = []
    let left = users.size + (since > 0 ? 1 : 0)
    let seq = 0
    let touched = 0
    let updated = 0
    let failed = false
    const own = kindOf(name) === 'me' || kindOf(name) === 'fnd'
    const done = (): void => {
      left--
      if (left > 0 || failed) return
      this.#topics.flush() // the edge fetches all up to `seq`, and must know who may read it
      this.#post(from, [topicKinds.interested, call, partition.term, seq, modes, touched, updated])
      // Only that node gets them, behind the answer, and in their place in the stream.
      if (changed.length > 0) this.#post(from, [topicKinds.events, name, partition.term, changed])
    }
    const refused = (why: OwnerError): void => {
      if (!failed) this.#refuse(from, call, name, why)
      failed = true
    }
    for (const [uid, visitsAs] of users) {
      const sink: Sink<EntityResult> = {
        released: ({ response, events }) => {
          this.#topics.tell(name, events)
          const row = response as MeRow | null
          seq = Math.max(seq, row?.seq ?? 0)
          touched = Math.max(touched, row?.touched ?? 0)
          updated = Math.max(updated, row?.updated ?? 0)
          const { want, given } = row?.acs ?? (own ? ownTopicModes : { want: 0, given: 0 })
          const member = own || row !== null
          const reader = row?.chan === true
          const { clear = 0, read = 0, described = 0 } = row ?? {}
          modes.push([uid, want, given, member, reader, clear, read, described])
          this.#topics.find(name)?.knows(uid, want & given, reader || row?.visits === true)
          each(want & given, member, uid)
          done()
        },
        refused,
      }
      partition.ask(name, { kind: 'row', uid, visitsAs }, sink)
    }
    if (since > 0) {
      const released = ({ events }: EntityResult): void => {
        changed = events
        done()
      }
      partition.ask(name, { kind: 'changed-members', since }, { released, refused })
    }
    if (users.size === 0) this.#post(from, [topicKinds.interested, call, partition.term, 0, []])
  }
}
