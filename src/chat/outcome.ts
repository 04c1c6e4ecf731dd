import type { ErrorCode } from '../errors.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { AccessMode } from './access-mode.ts'
import type { Claims, GetQuery, Json, SeqRange, SessionId } from './command.ts'
import type { TopicEvent } from './event.ts'
import type { Fact } from './fact.ts'
import type { MessageLookUp } from './message-look-up.ts'

/**
 * One row of an entity's state. `table` orders the rows, and `key` is unique in it. A null value
 * removes the row.
 */
export interface Write {
  readonly table: number
  readonly key: Uint8Array
  readonly value: Uint8Array | null
}

/**
 * A part of an answer. The edge adds the id, the topic by the client's name, the text and the time.
 * Parts keep their order.
 */
export type ReplyPart =
  | {
      readonly kind: 'ctrl'
      readonly code: number
      /** Only if it is not the code's own text (errors.ts). */
      readonly text?: string
      /** What failed; for codes from 400. */
      readonly error?: ErrorCode
      readonly params?: { readonly [key: string]: Json }
      /** A keyed change has come again, and nothing was done this time. Clients do not see it. */
      readonly isRepeated?: true
    }
  | {
      readonly kind: 'meta'
      readonly part: 'desc' | 'sub' | 'tags' | 'cred' | 'del' | 'aux' | 'react'
      /**
       * As the client gets it. Times are numbers of ms under the keys of protocol.md 12.1; the edge
       * turns them into text. Users have canonical ids.
       */
      readonly value: Json
      /** For the desc of a p2p topic: the edge adds public, trusted and seen of this user. */
      readonly peer?: UserId
      /** With `peer`: one of the two hides from the other, so the edge leaves out when that user was here. */
      readonly isUnseen?: true
      /** For the sub rows of a group: the edge adds public and trusted of each user. */
      readonly cards?: boolean
      /**
       * With `peer` or `cards`: leave out public and trusted of users who have not changed since,
       * ms. With `cards`, their row must not have changed either.
       */
      readonly ims?: number
      /** sub rows of a group: the `{get sub}` query for the next page. Missing on the last page. */
      readonly next?: NonNullable<GetQuery['sub']>
    }
  | HistoryPart
  | ListPart

/**
 * Messages that must be read from the store: the newest first, at most `limit`, then ctrl 208, or
 * 204 if there are none.
 */
export interface HistoryPart {
  readonly kind: 'history'
  /** Half-open, ascending, not overlapping. */
  readonly ranges: readonly (readonly [number, number])[]
  readonly limit: number
  /** Deleted for everybody or for this reader. Half-open, ascending. */
  readonly hidden: readonly (readonly [number, number])[]
  /** Readers of channels do not see who wrote. */
  readonly anonymous: boolean
  /** The reactions to these messages, as the reader sees them. Missing: there are none, or nobody asked. */
  readonly reactions?: readonly (readonly [seq: number, reactions: Json])[]
  /**
   * Only messages that contain these words. The ranges hold as many messages as are looked through at a time, and `limit`
   * counts those that are found.
   */
  readonly search?: string
  /** With `search`: only messages of this user. */
  readonly from?: UserId
}

/**
 * `{get sub}` on `me`: the edge asks the owner of each topic for its row, and writes the meta, or
 * 204.
 */
export interface ListPart {
  readonly kind: 'list'
  readonly topics: readonly {
    readonly topic: TopicName
    readonly updated: number
    readonly deleted?: number
  }[]
  readonly ims?: number
  readonly limit: number
  /** The user does not want to be seen (no P on `me`), and so sees nobody either. */
  readonly hidden?: boolean
}

/**
 * The result of a rule. Changed rows are not part of it: the entity knows them, and returns them
 * once for each batch (`takeWrites`). Nothing here leaves the owner before the batch has committed.
 */
export interface Outcome {
  readonly parts: readonly ReplyPart[]
  readonly events: readonly TopicEvent[]
  readonly outbox: readonly OutboxItem[]
  /**
   * For `sub`: the session is attached from now on, with these rights. `seq`: the last message
   * before that.
   */
  readonly attach?: {
    readonly want: AccessMode
    readonly given: AccessMode
    readonly seq: number
    /** As a reader of a channel, whatever name the request used. */
    readonly asChan?: boolean
    /** On `me`: the user is there with another session already. */
    readonly isAnother?: boolean
    /** The user visits an open group. Nobody is told when visitors come and go. */
    readonly isVisit?: boolean
    /** The topic is a channel, also for those who write in it. */
    readonly isChannel?: boolean
    /** The last delete transaction before that which concerns the user. */
    readonly clear?: number
  }
  /** The session is detached, because the user leaves or bans themselves. */
  readonly detach?: boolean
  /**
   * The rule needs the cards of these users first, and has changed nothing. Ask again with facts.
   */
  readonly needs?: readonly UserId[]
  /**
   * These unique tags must belong to the topic first, and nothing was changed. Ask the entity of
   * each name (`nam:` and the tag) with `name-claim`, for this topic and epoch. Then repeat the
   * request with those that were granted in `claimed`. This may happen more than once, if the epoch
   * ends meanwhile. `parts` is the answer for callers that do not do this.
   */
  readonly claims?: Claims
  /**
   * The rule must know this first, and has changed nothing. The owner looks at the rows of the messages, and repeats
   * the command with `found`. No other node sees this.
   */
  readonly lookUp?: MessageLookUp
  /** Every node gets this after the commit. */
  readonly revoked?: Revocation
  /** How long the evaluation took, ms. Missing: not long. */
  readonly tookMs?: number
}

/** Revokes all sessions and tokens of a user that carry a lower serial. */
export interface Revocation {
  readonly uid: UserId
  readonly serial: number
  /** The session that asked for it stays, and carries the new serial. '' for none. */
  readonly by: SessionId
  /**
   * The account was deleted or suspended, so nobody can log in again. Then `by` stays only for its
   * answer.
   */
  readonly closed: boolean
  /** The serial until now. Missing: one less. */
  readonly before?: number | undefined
}

/**
 * A message to an entity of another partition, or of this one. It arrives in order and exactly
 * once.
 */
export interface OutboxItem {
  /**
   * The name of the entity: a topic, or for example a unique name (`nam:…`). It decides the
   * partition.
   */
  readonly to: string
  readonly fact: Fact
}

export type { SeqRange }

/** A fact, with its number in the order from one partition to another. */
export interface OutboxMessage {
  readonly counter: number
  readonly item: OutboxItem
}
