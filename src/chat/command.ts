import type { FileId } from '../ids/file-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { DescColumns, ShownColumns } from './columns.ts'
import type { FoundInMessages } from './message-look-up.ts'
import type { NoteCommand } from './note-command.ts'
import type { MessageOfCall } from './sent-keys.ts'

/**
 * What a session asks of a topic's owner, and what nodes and partitions ask each other. These are
 * plain data, which travel between nodes as they are. JSON of clients that is only stored and
 * passed on (content and head of messages) travels as text, so that no node parses it.
 */

export type AuthLevel = 'anon' | 'auth' | 'root'

/**
 * Unique in the cluster for ever: a snowflake in base 36. So nothing that a dead session left
 * behind can be mistaken for a new one's.
 */
export type SessionId = string

export interface Actor {
  readonly uid: UserId
  readonly level: AuthLevel
  readonly sid: SessionId
  /** The node that has the session. */
  readonly node: NodeIndex
  /** The user came by the `chn` name, as a reader of a channel. */
  readonly asChan: boolean
  /** The session is attached to the topic, as its edge knows. Only the edge lets pass what needs this. */
  readonly attached: boolean
  /** The administrator who acts on behalf of `uid`. */
  readonly realUser?: UserId | undefined
  /** That of the user's own login. Missing for a publish, and when an administrator acts for them. */
  readonly serial?: number | undefined
}

/** Any parsed JSON value. The single character U+2421 clears, and null means "no change". */
export type Json =
  | null
  | boolean
  | number
  | string
  | readonly Json[]
  | { readonly [key: string]: Json }

export interface DefaultAccess {
  readonly auth?: string
  readonly anon?: string
}

export interface SetDesc extends Readonly<DescColumns> {
  readonly defacs?: DefaultAccess
}

export interface SetSub {
  readonly user?: UserId
  readonly mode?: string
}

/** Half-open. Without `hi`: the single message `low`. */
export interface SeqRange {
  readonly low: number
  readonly hi?: number
}

export interface GetQuery {
  /** Only known words, each once. */
  readonly what: readonly GetWord[]
  readonly desc?: { readonly ims?: number }
  readonly sub?: {
    readonly ims?: number
    readonly user?: UserId
    readonly topic?: TopicName
    readonly limit?: number
    /** For the next page of a list: the last member of the page before. Only edges send it. */
    readonly behind?: { readonly uid: UserId; readonly created: number }
  }
  readonly data?: {
    readonly since?: number
    readonly before?: number
    readonly limit?: number
    readonly ranges?: readonly SeqRange[]
    /** Only messages that contain these words. */
    readonly search?: string
    /** Only messages of this user. Goes with `search`, which may be empty then. */
    readonly from?: UserId
    /** Only the number of the first message that was written at this time (ms) or later. The edge finds it. */
    readonly time?: number
  }
  readonly del?: { readonly since?: number; readonly before?: number; readonly limit?: number }
  /** `since` and `before` are numbers of reactions. */
  readonly react?: NonNullable<GetQuery['data']>
  /** The client understands reactions, so messages come with them. */
  readonly withReactions?: boolean
  /** The edge sends no messages behind the first page that the owner reads. No client can set it, only a translator. */
  readonly onePage?: boolean
}
export const getWords = ['desc', 'sub', 'data', 'del', 'tags', 'cred', 'aux', 'react'] as const
export type GetWord = (typeof getWords)[number]

export interface Credential {
  readonly meth: string
  readonly val?: string
  readonly resp?: string
}

/** What a rule may need to know about users whose records are in other partitions. */
export interface UserCard extends Readonly<ShownColumns> {
  readonly uid: UserId
  readonly state: 'ok' | 'susp' | 'del'
  readonly created: number
  readonly updated: number
  readonly defacs: { readonly auth: number; readonly anon: number }
  readonly seen?: { readonly when: number; readonly ua: string }
  /** Tokens with another serial are revoked. */
  readonly serial: number
  readonly level: AuthLevel
  /** The login name; empty if the user has none. Missing: a node of 0.3.0 or older has answered. */
  readonly login?: string
  /** Methods by which the user must still prove an address. Missing: none. */
  readonly unproved?: readonly string[]
  /** The user is in so many topics that others may not add them to more groups. */
  readonly isFull?: true
  /** The user is in so many groups that they may make and join no further one. */
  readonly hasMostGroups?: true
  /** The user has blocked whoever is about to add them to a group. Only then the card says so. */
  readonly blocks?: true
  /** As in the account. Missing: 0, or a node up to 0.3.15 has answered. */
  readonly leap?: number
}
/** Null: there is no such user. Only edges up to 0.4.8 send their columns to an owner. */
export type UserCards = Readonly<Record<UserId, UserCard | null>>

/** Unique tags, and the epoch of their holder in which they are claimed. It ends when the holder gives a tag or a claim up. */
export interface Claims {
  readonly tags: readonly string[]
  readonly epoch: number
}

export type Command =
  | SubCommand
  | LeaveCommand
  | PubCommand
  | GetCommand
  | SetCommand
  | DelCommand
  | NoteCommand

export interface LeaveCommand {
  readonly kind: 'leave'
  /** The user also stops being a member. */
  readonly unsub: boolean
}

export interface SubCommand extends Ordered {
  readonly kind: 'sub'
  /** Creates a group or channel under the name to which the request is addressed. */
  readonly create?: 'grp' | 'chn'
  /** Visits the open group of this name (open-group.ts). Owners of an earlier version know none. */
  readonly open?: string
  readonly mode?: string
  readonly desc?: SetDesc
  readonly tags?: readonly string[]
  readonly get?: GetQuery
  /** With `create`: files that the request lists beside the description. */
  readonly files?: readonly FileId[]
  readonly facts?: UserCards
  /** Set by an edge: others hear of this session only if it stays for a while (protocol.md 6.4). */
  readonly background?: boolean
  /** Set by an edge, as in the user's card. Owners up to 0.3.27 ignore it. */
  readonly hasMostGroups?: true
  /**
   * Set by an edge: the request was sent before and may have been carried out. It then attaches
   * members, and makes nobody a member.
   */
  readonly again?: boolean
  /**
   * With `again`: no person has asked for this, so it does not bring back the other user of a chat either, and accepts no
   * invitation. Owners up to 0.3.4 know only `again`; those up to 0.3.15 do accept.
   */
  readonly attachOnly?: boolean
  /** A program begins a chat in the user's name. That is refused if the user has blocked the other one. Owners up to 0.4.8 ignore it. */
  readonly keepsBlock?: true
  /**
   * The unique tags (`alias:…`) among `tags` that this topic holds, because the edge has claimed
   * them (Outcome.claims).
   */
  readonly claimed?: Claims
}

export interface GetCommand {
  readonly kind: 'get'
  readonly query: GetQuery
  readonly facts?: UserCards
}

export interface PubCommand extends MessageOfCall {
  readonly kind: 'pub'
  /** The idempotency key (P3). A producer outlives connections, and numbers its publishes in each topic from 1. */
  readonly producer: string
  readonly n: number
  /**
   * Set by an edge that numbers for its session: no publish below `n` is still under way, so
   * missing numbers were refused and will never come. Undefined if the client numbers, because it
   * fills every hole.
   */
  readonly alone?: boolean | undefined
  /**
   * The first 32 bits of a hash over head and content. It tells a repeated publish from another
   * body under the same key.
   */
  readonly hash: number
  /** JSON text of an object, or null. */
  readonly head: string | null
  /** JSON text of any value. */
  readonly content: string
  readonly noecho: boolean
  /**
   * CRC-32 of the request's id, if the client sends no idempotency key. For a minute the same message
   * under the same id is one message, whatever connection it comes by.
   */
  readonly requestHash?: number | undefined
  /** The files that the message lists, each once. Missing: none. */
  readonly files?: readonly FileId[] | undefined
  /** When it was written in another system, ms: the message is imported (imported.ts). Missing: now, and here. */
  readonly writtenAt?: number | undefined
  /** Set by the owner of the topic, when the rule has asked for it (Outcome.lookUp). */
  readonly found?: FoundInMessages
}

/** Of a program that may repeat the request through any node. */
export interface Keyed {
  /** A producer id of this request alone. Under it the topic carries the request out once. */
  readonly key?: string
}

interface Ordered {
  /** The program that does this in the user's name, for the audit log. No client can set it. Owners up to 0.3.4 ignore it. */
  readonly admin?: string
}

export interface SetCommand extends Keyed, Ordered {
  readonly kind: 'set'
  readonly desc?: SetDesc
  /** Files that the request lists beside `desc`. They replace those that were listed before. */
  readonly files?: readonly FileId[]
  readonly sub?: SetSub
  /** With `sub`: a program of the operator adds the user, and is no stranger to them. No client can set it. */
  readonly byProgram?: true
  /** With `sub`: nothing is done if the user is or was in the group. No client can set it, only a translator. Owners up to 0.3.29 ignore it. */
  readonly onlyNew?: true
  readonly tags?: readonly string[]
  readonly cred?: Credential
  readonly aux?: Json
  readonly react?: { readonly seq: number; readonly val: string }
  readonly facts?: UserCards
  /** As in {@link SubCommand}. */
  readonly claimed?: Claims
}

export interface DelCommand extends Keyed, Ordered {
  readonly kind: 'del'
  readonly what: 'msg' | 'topic' | 'sub' | 'user' | 'cred'
  readonly delseq?: readonly SeqRange[]
  readonly user?: UserId
  readonly cred?: Credential
  readonly hard: boolean
  /** A program of the operator asks, which may also remove a reader of a channel. No client can set it. */
  readonly byProgram?: true
  /** Set by the owner of the topic, when the rule has asked for it (Outcome.lookUp). */
  readonly found?: FoundInMessages
}
