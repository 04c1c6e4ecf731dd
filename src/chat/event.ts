import type { NodeIndex } from '../ids/node-index.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { AccessMode } from './access-mode.ts'
import type { Json, SeqRange, SessionId } from './command.ts'
import type { AccountChange } from './delivery-event.ts'

/**
 * What a topic tells its listeners after a commit. Each event goes once to every node that listens,
 * in the order of commits. The node chooses its sessions by the rule in the event, and uses the
 * names that each receiver knows. There are two kinds of listeners: sessions *attached* to the
 * topic, and *watchers*, which are members who have a session attached to their own `me`
 * (protocol.md 6.1).
 */
export type TopicEvent =
  | DataEvent
  | InfoEvent
  | PresEvent
  | ModesEvent
  | EvictEvent
  | ListEvent
  | AgentEvent
  | CallEvent
  | InviteEvent
  | PresentEvent
  | MembersEvent
  | AccountEvent
  | { readonly kind: 'visits-end' } // for the owner itself, which knows who visits an open group, and evicts them
  | { readonly kind: 'closed' } // the topic was deleted: attachments end without a message

/** A stored message. Goes to every attached session with R and J, except `skipSid`. */
export interface DataEvent {
  readonly kind: 'data'
  readonly seq: number
  /** Empty for messages of the system. Readers of channels do not see it. */
  readonly from: UserId | ''
  readonly ts: number
  readonly head: string | null
  readonly content: string
  readonly skipSid: SessionId
}

/**
 * `{info}` (protocol.md 7.1). Goes to attached sessions with R. With `toWatchers` also, on `me`, to
 * members with P and R who are not attached.
 */
export interface InfoEvent {
  readonly kind: 'info'
  /** Empty: the system. */
  readonly from: UserId | ''
  readonly what: string
  readonly seq: number
  readonly event?: string
  readonly payload?: Json
  readonly skipSid: SessionId
  /** The other sessions of the sender do not get it (typing). */
  readonly skipOwn: boolean
  readonly toWatchers: boolean
  /** Only this session gets it, if it is attached. */
  readonly onlySid?: SessionId
  /** Only the other sessions of the sender get it. */
  readonly onlyOwn?: boolean
  /** Only the sessions of this user get it that are on `me` and not attached. */
  readonly onlyUser?: UserId
}

/**
 * Somebody is called. Goes as the message that it is to the user's sessions on `me` that are not attached,
 * because stock apps ring when they see that message (protocol.md 7.2).
 */
export interface InviteEvent {
  readonly kind: 'invite'
  readonly uid: UserId
  readonly message: Pick<DataEvent, 'seq' | 'from' | 'ts' | 'head' | 'content'>
}

/**
 * For the owner itself, which sends it to nobody: it ends the call `seq` when a session of it is gone, or
 * when it has rung for `ringsMs` from now. 0: it does not ring. No parties: there is no call.
 */
export interface CallEvent {
  readonly kind: 'call'
  readonly seq: number
  readonly parties: readonly { readonly sid: SessionId; readonly node: NodeIndex }[]
  readonly ringsMs: number
  /** Nothing has happened to the call now: it is told in case the owner before knew of it, and this one does not. */
  readonly isOld?: true
}

/**
 * `{pres}` (protocol.md 6.3). `to: 'attached'` is sent with topic = T. `to: 'watchers'` is sent
 * with topic = `me` and src = T. On a user's own topic (`me`) everybody is attached, and `src`
 * names the topic in question.
 */
export interface PresEvent {
  readonly kind: 'pres'
  readonly to: 'attached' | 'watchers'
  readonly what:
    | 'on'
    | 'off'
    | 'ua'
    | 'msg'
    | 'upd'
    | 'gone'
    | 'acs'
    | 'term'
    | 'tags'
    | 'aux'
    | 'del'
    | 'read'
    | 'recv'
    | 'react'
  /**
   * For attached sessions: a user, or on `me` a topic by its internal name. Watchers always get src
   * = T.
   */
  readonly src?: UserId | TopicName | 'me'
  /** The receiver reads the channel that `src` names, and knows it as `chn…`. */
  readonly srcChan?: boolean
  readonly seq?: number
  /** The number of a reaction, and what it is. */
  readonly id2?: number
  readonly val?: string
  readonly clear?: number
  readonly delseq?: readonly SeqRange[]
  /** Nobody has deleted these messages: their time is over. Hooks do not hear of that. */
  readonly isExpiry?: true
  readonly ua?: string
  /** Of an `upd` on `me`: when it happened, ms. Only edges see it. Owners up to 0.3.24 do not say it. */
  readonly at?: number
  /** Who did it. Left out for that user, or if it equals src. */
  readonly act?: UserId
  /** Whom it is about. Left out for that user, or if it equals src. */
  readonly tgt?: UserId
  readonly dacs?: { readonly want?: string; readonly given?: string }
  /** The receiver must have all these rights. 0: everybody gets it (acs, gone). */
  readonly needs: AccessMode
  /** If not 0: the receiver must also have at least one of these rights. */
  readonly anyOf: AccessMode
  readonly onlyUser?: UserId
  readonly exceptUser?: UserId
  readonly skipSid?: SessionId
  /** Watchers: also sessions that are attached to T. Default: only those that are not. */
  readonly evenAttached?: boolean
  /** On `me`: only sessions that are not attached to this topic. */
  readonly unlessAttachedTo?: TopicName
}

/**
 * The rights of a member from now on, for the edges. `member`: false if the user is no member any
 * more.
 */
export interface ModesEvent {
  readonly kind: 'modes'
  readonly uid: UserId
  readonly want: AccessMode
  readonly given: AccessMode
  readonly member: boolean
  /**
   * The user reads a channel: knows it as `chn…`, and does not learn who writes, reads or types
   * there.
   */
  readonly reader?: boolean
}

/** For receivers outside the cluster (delivery-event.ts). The owner sends it to nobody. */
export interface AccountEvent {
  readonly kind: 'account'
  readonly what: AccountChange
}

/**
 * Detaches all sessions of a user. Each gets a ctrl 205 `evicted`, except `exceptSid`, which gets
 * nothing.
 */
export interface EvictEvent {
  readonly kind: 'evict'
  readonly uid: UserId
  readonly unsub: boolean
  readonly exceptSid?: SessionId
}

/** On a user's own topic: a topic has entered or left the user's list. */
export interface ListEvent {
  readonly kind: 'list'
  readonly topic: TopicName
  readonly gone: boolean
  /** When, by the clock of that topic's owner. */
  readonly at?: number
}

/**
 * All members who are attached to a group. Each node compares the list with what its clients know, because
 * a new owner does not know who was there before.
 */
export interface PresentEvent {
  readonly kind: 'present'
  readonly uids: readonly UserId[]
  /** Some nodes may not have reported yet. Nodes up to 0.4.5 neither say nor heed that. */
  readonly isEarly?: boolean
}

/** How some members are now, for one node that may have missed news of them. It tells its sessions what they do not know. */
export interface MembersEvent {
  readonly kind: 'members'
  readonly members: readonly ChangedMember[]
}

/** What has not changed is missing. Whoever has left has no rights. */
export interface ChangedMember {
  readonly uid: UserId
  readonly acs?: { readonly want: AccessMode; readonly given: AccessMode }
  readonly read?: number
  readonly recv?: number
}

/** On a user's own topic: the user works with that program now, and others may see it. */
export interface AgentEvent {
  readonly kind: 'agent'
  readonly ua: string
}

/** True for the news of a message, which watchers get in its place. */
export function isNews(event: {
  readonly kind: string
  readonly what?: string
}): event is PresEvent & { readonly what: 'msg' } {
  return event.kind === 'pres' && event.what === 'msg'
}
