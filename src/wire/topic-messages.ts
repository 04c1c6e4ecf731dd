import type { AdminLists, WithUnfinished } from '../chat/admin-views.ts'
import type { EntityRequest, EntityResponse } from '../chat/ask.ts'
import type { AuthLevel, Claims, Command, SessionId } from '../chat/command.ts'
import type { IdempotencyKey } from '../chat/sent-keys.ts'
import type { TopicEvent, DataEvent } from '../chat/event.ts'
import type { ReplyPart, OutboxMessage } from '../chat/outcome.ts'
import type { FileId } from '../ids/file-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { OwnerError } from '../errors.ts'
import type { Term } from '../raft/entry.ts'

/**
 * What the edge and the owner of a topic tell each other. Each message is an array that begins with
 * its kind. The peer link encodes it; when edge and owner are on the same node, it is passed on as
 * it is. Never use one of these numbers again. `call` is the number of a call of the sending node;
 * the answer repeats it.
 */
export const topicKinds = {
  request: 20,
  publish: 21,
  answer: 22,
  accepted: 23,
  page: 24,
  events: 25,
  interest: 26,
  interested: 27,
  watch: 28,
  unwatch: 29,
  dropped: 30,
  catchUp: 31,
  entityRequest: 32,
  entityResponse: 33,
  outbox: 34,
  taken: 35,
  refused: 36,
  leads: 37,
  revoked: 38,
  list: 39,
  listed: 40,
  strain: 41,
  numbersOnly: 42,
  passed: 43,
  reporting: 44,
  publishRun: 45,
  acceptedRun: 46,
  heap: 47,
  checkLogins: 55,
} as const

export type ActorTuple = readonly [
  uid: UserId,
  level: AuthLevel,
  sid: SessionId,
  asChan: boolean,
  attached: boolean,
  /** Missing from nodes of version 0.1.0. */
  principal?: PrincipalTuple,
]

/** The login behind a request. `uid` null: that of the actor. */
export type PrincipalTuple = readonly [uid: UserId | null, serial: number]

/**
 * The login behind a publish, and the term for which the attempt is meant, as in {@link Interest}. Nodes up to 0.3.29 name none.
 * The term has no field of its own, because older nodes would read one more field of a run as the start of its second publish.
 */
export type PrincipalWithTerm = readonly [...PrincipalTuple, term?: Term]

/** seq, from, ts, head, content, producer of a stored message. */
export type PageMessage = readonly [
  seq: number,
  from: UserId | '',
  ts: number,
  head: string | null,
  content: string,
  skipSid: SessionId,
]

/** What a session got when it was attached. `term`: of the owner that attached it. Older nodes do not say the optional ones. */
export type Attached = readonly [
  want: number,
  given: number,
  seq: number,
  asChan: boolean,
  term: Term,
  isAnother?: boolean, // on `me`: the user was there already
  isChannel?: boolean, // from 0.3.8 on
  clear?: number, // the last delete transaction that concerns the user
]

/** edge → owner: a command of a session. */
export type Request = readonly [
  20,
  call: number,
  topic: TopicName,
  actor: ActorTuple,
  command: Command,
  /** How many bytes a page of history may have. It is cut behind the message that passes them, on a narrow link sooner. Missing: no bound. */
  pageBytes?: number,
  term?: Term, // as in Interest; it counts only for `{sub}`
  /** A page that was cut is of no use. So it is not cut sooner, and comes without its messages. Owners up to 0.3.46 send them. */
  isWhole?: boolean,
]
/** edge → owner: a publish. It is flat, because it is the most frequent message. */
export type Publish = readonly [
  21,
  call: number,
  topic: TopicName,
  uid: UserId,
  level: AuthLevel,
  sid: SessionId,
  producer: string,
  n: number,
  hash: number,
  head: string | null,
  content: string,
  noecho: boolean,
  /**
   * True if no earlier publish of this producer is still open. Null if the client numbers its
   * publishes itself.
   */
  alone: boolean | null,
  /** The files that the message lists; null if none. */
  files: readonly FileId[] | null,
  /** Missing from nodes of version 0.1.0. */
  principal?: PrincipalWithTerm,
  /** As in PubCommand; null: the client numbers, or gave no id. */
  requestHash?: number | null,
  /** As in PubCommand; null: it is no call of the API. */
  idempotencyKey?: IdempotencyKey | null,
  /** As in PubCommand; null: now. Owners of version 0.1.0 ignore it. */
  writtenAt?: number | null,
]

/** Publishes that a link has joined: the fields of the first, then those in which each further one differs (publish-runs.ts). */
export type PublishRun = readonly [45, ...Fields<Required<Publish>>, ...further: unknown[]]
type Fields<Message> = Message extends readonly [unknown, ...infer Rest] ? Rest : never

/**
 * owner → edge: the answer to a request. If `parts` has a history part, a page with the same `call`
 * follows.
 */
export type AnswerMessage = readonly [
  22,
  call: number,
  /** When the request came to the owner, ms: the answer shows all that was before. Up to 0.4.5: when it was sent. */
  ts: number,
  parts: readonly ReplyPart[],
  attach: Attached | null,
  detach: boolean,
  needs: readonly UserId[] | null,
  claims: Claims | null,
  /** How many outbox messages the request caused. Undefined from older nodes. */
  outboxMessages?: number,
  /** How many sessions and watchers get events of it. Undefined from older nodes. */
  deliveries?: number,
  /** How long it took to evaluate, if that was long, ms. Undefined from older nodes. */
  tookMs?: number,
]
/** owner → edge: the publish is committed. */
export type Accepted = readonly [
  23,
  call: number,
  seq: number,
  ts: number,
  /** Sessions and watchers that get the message. Undefined from older nodes. */
  listeners?: number,
  /** The message was stored before, under the same idempotency key of the API. */
  repeated?: boolean,
]
/** owner → edge: all publishes of a run are committed, with the numbers from `seq` on. */
export type AcceptedRun = readonly [
  46,
  calls: readonly number[],
  seq: number,
  ts: number,
  listeners: number,
]
/**
 * owner → edge: messages of the history, in the order in which they were asked for. `cutAt`: the
 * last number that the page covers, if the page was cut there; ask again for what lies behind it.
 * Null: the page is complete. Sent only if the request gave `pageBytes`.
 */
export type Page = readonly [
  24,
  call: number,
  messages: readonly PageMessage[],
  cutAt?: number | null,
  /** Of all messages that were read for it, also those that a search did not want. Undefined from older nodes. */
  bytes?: number,
]
/** owner → every node where somebody listens, in the order of commits. Messages travel as PageMessage. */
export type Events = readonly [
  25,
  topic: TopicName,
  term: Term,
  events: readonly (TopicEvent | PageMessage)[],
]
/**
 * What others may see of a user who has a session on `me`. `later`: the session is in the background, and
 * others see it after a while. A node of an earlier version says nothing, which means `shown`.
 */
export type Visibility = 'shown' | 'later' | 'hidden'

/**
 * A member who has a session on `me`. `isNew`: no owner of the topic has confirmed the watch yet; in a `Watch`, that the
 * topic has just come to the member, who was on `me` before.
 */
export type Watcher = readonly [uid: UserId, ua: string, visibility?: Visibility, isNew?: boolean]

/**
 * edge → owner: everybody who listens on this node. It replaces what this node said before. Each
 * new owner gets it. `level`: the rights of visitors depend on it; nodes up to 0.3.8 do not say.
 */
export type Interest = readonly [
  26,
  call: number,
  topic: TopicName,
  sids: readonly (readonly [sid: SessionId, uid: UserId, ua: string, level?: AuthLevel])[],
  watchers: readonly Watcher[],
  term?: Term, // of the owner for whom it is meant. A later one refuses it. Nodes up to 0.3.23 do not say
  since?: number, // asks for the members who have changed since then, ms. Owners up to 0.3.26 ignore it
]
/**
 * edge → owner: whether reports of this node about the partition are still to come. While they are, the node gets the events of all
 * its topics. Owners of version 0.2.0 ignore it.
 */
export type Reporting = readonly [44, partition: GroupId, isLate: boolean]
/** The rights of somebody who listens. `reader`: they read a channel. */
export type MemberModes = readonly [
  uid: UserId,
  want: number,
  given: number,
  member: boolean,
  reader: boolean,
  clear?: number, // as in Attached
  read?: number, // these two as in MeRow; owners up to 0.3.24 do not say them
  described?: number,
]
/** owner → edge: the stream of events begins here. `seq`: the last message before it. */
export type Interested = readonly [
  27,
  call: number,
  term: Term,
  seq: number,
  modes: readonly MemberModes[],
  touched?: number, // when that message came, ms. An older node does not say
  updated?: number, // when a row of these users last changed, ms; owners up to 0.3.28 do not say it
]
/**
 * edge → owner: a member has a session on `me` on this node, or others may see something else of them.
 * The owner answers with `interested`. Unwatch: they have none any more.
 */
export type Watch = readonly [28, call: number, TopicName, ...watcher: Watcher, term?: Term]
export type Unwatch = readonly [29, topic: TopicName, uid: UserId]
/** edge → owner: an attached session is gone. `bkg`: it never came to the foreground. Owners of 0.3.7 ignore that. */
export type Dropped = readonly [30, TopicName, SessionId, UserId, ua?: string, bkg?: boolean]
/**
 * edge → owner: whether the numbers of messages are enough for this node, because nobody there may read them.
 * True holds until somebody else comes there, or rights change. Owners of version 0.1.0 ignore it.
 */
export type NumbersOnly = readonly [42, topic: TopicName, isEnough: boolean]
/** owner → edge: there are messages up to `seq`. It takes the place of events if the edge has asked for that, or the link is full. */
export type Passed = readonly [43, topic: TopicName, term: Term, seq: number]
/** edge → owner: send the messages of [low, high) in rising order. The owner answers with a page. */
export type CatchUp = readonly [
  31,
  call: number,
  topic: TopicName,
  low: number,
  high: number,
  /** As in a request. */
  pageBytes?: number,
]
/** Nodes up to 0.4.3 neither name the term for which it is meant, nor look at it. */
export type EntityRequestMessage = readonly [32, call: number, entity: string, EntityRequest, Term?]
export type EntityResponseMessage = readonly [33, call: number, answer: EntityResponse]
export type OutboxBatch = readonly [
  34,
  call: number,
  source: GroupId,
  target: GroupId,
  messages: readonly OutboxMessage[],
]
/** owner → source partition: the messages up to this counter are committed. Null: send them again. */
export type Taken = readonly [35, call: number, upTo: number | null]
/** This was not carried out here. `owner`: ask this node instead; 0 if unknown. */
export type RefusedMessage = readonly [
  36,
  call: number,
  why: OwnerError,
  owner: NodeIndex,
  term: Term,
]
/** To every node, when the sender becomes an owner and when its link to that node comes up. Nodes up to 0.3.16 know no `isNewLink`. */
export type Leads = readonly [37, led: readonly (readonly [GroupId, Term])[], isNewLink?: true]
/** Sent by the owner of a user's partition to every node after the commit of a {@link Revocation}. Nodes up to 0.3.15 know no `before`. */
export type Revoked = readonly [
  38,
  uid: UserId,
  serial: number,
  by: SessionId,
  closed: boolean,
  before?: number,
]
/** edge → any node: ask the owners of these accounts for me. Only a void login gets an answer, as `revoked`. Nodes up to 0.3.34 ignore it. */
export type CheckLogins = readonly [55, logins: readonly LoginTuple[]]
export type LoginTuple = readonly [uid: UserId, serial: number]
/** Sent to every node (edge/pressure.ts). Nodes of version 0.1.0 ignore it; those up to 0.3.3 know no `isHeavy`. */
export type StrainMessage = readonly [41, isLate: boolean, isWaitedFor: boolean, isHeavy?: boolean]
/** owner → every node: its heap has been full for so long (edge/heap-room.ts). Nodes up to 0.3.29 ignore it; 0.3.30 knows no `isAtBrim`. */
export type HeapMessage = readonly [47, fullMs: number, isAtBrim?: boolean]

/**
 * edge → owner: users, groups or files of a partition behind `after`, in the order of their keys; '': from the
 * first. At most `limit` users or groups are looked at. For files it is 0: so owners up to 0.3.8, who know no such
 * list, look at nothing, and answer with an empty `last`.
 */
export type ListEntities = readonly [
  39,
  call: number,
  partition: GroupId,
  what: keyof AdminLists,
  after: string,
  limit: number,
  withUnfinished?: WithUnfinished,
]
/** owner → edge. `last`: ask again behind it; null: there are no more. */
export type EntityList = readonly [
  40,
  call: number,
  found: readonly AdminLists[keyof AdminLists][],
  last: string | null,
]

/** From an edge to the owner of a topic. */
export type OwnerMessage =
  | Request
  | Publish
  | PublishRun
  | Interest
  | Reporting
  | Watch
  | Unwatch
  | Dropped
  | NumbersOnly
  | CatchUp
  | ListEntities
  | EntityRequestMessage
  | OutboxBatch

/** From the owner of a topic to an edge. */
export type EdgeMessage =
  | AnswerMessage
  | Accepted
  | Page
  | Events
  | Passed
  | Interested
  | EntityResponseMessage
  | Taken
  | RefusedMessage
  | Leads
  | Revoked
  | EntityList
  | StrainMessage

export type TopicMessage = OwnerMessage | EdgeMessage | AcceptedRun | HeapMessage | CheckLogins

export const ownerKinds: readonly OwnerMessage[0][] = [
  20, 21, 26, 28, 29, 30, 31, 32, 34, 39, 42, 44, 45,
]
export const edgeKinds: readonly EdgeMessage[0][] = [
  22, 23, 24, 25, 27, 33, 35, 36, 37, 38, 40, 41, 43,
]

/**
 * Sends a message to a node. A message to this node itself arrives at the end of the turn. False:
 * it certainly was not sent.
 */
export type Post = (to: NodeIndex, message: TopicMessage) => boolean

/** A message as a flat array, as it travels in pages and streams. Nothing else is sent as often. */
export function flat(event: DataEvent): PageMessage {
  return [event.seq, event.from, event.ts, event.head, event.content, event.skipSid]
}

export function expand(event: TopicEvent | PageMessage): TopicEvent {
  return Array.isArray(event) ? expandData(event as PageMessage) : (event as TopicEvent)
}

export function expandData([seq, from, ts, head, content, skipSid]: PageMessage): DataEvent {
  return { kind: 'data', seq, from, ts, head, content, skipSid }
}
