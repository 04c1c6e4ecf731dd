import type { UserId } from '../ids/user-id.ts'
import type { EntityResponse, EntityRequest } from './ask.ts'
import type { Actor, Command } from './command.ts'
import type { TopicEvent } from './event.ts'
import type { Fact } from './fact.ts'
import type { Outcome, OutboxItem, Revocation, Write } from './outcome.ts'

/**
 * The smallest thing with an order of its own: a topic with messages, a user (with `me` and `fnd`),
 * a unique name, a tag, a file. It exists only in the memory of its partition's owner, which opens
 * it from its rows. It evaluates one request at a time, without waiting. It changes its state
 * before the change has committed, so a node that stops being the owner drops it.
 */
export interface Entity {
  /** The internal name of the topic, or `nam:…`, `tag:…` and so on. */
  readonly name: string
  /** Takes more of its rows, before anything is evaluated (open.ts). */
  read?(rows: readonly Row[]): void
  evaluate(actor: Actor, command: Command, env: Env): Outcome
  ask(ask: EntityRequest, env: Env): EntityResult
  fact(fact: Fact, env: Env): EntityResult
  /**
   * The rows that changed since the last call, each once. Called once for each batch, after all
   * evaluations in it.
   */
  takeWrites(): readonly Write[]
  /** Approximate bytes in memory, for the bound of the cache. */
  weight(): number
  /** Rows of hidden messages are still stored, and cannot wait for its next batches. `sweep` removes some. */
  needsSweep?(): boolean
  /** From when on `sweep` has messages to remove that are no longer kept, ms. Infinity: never, as things are. */
  sweepAt?(limits: ChatLimits): number
  /** When it has to send a message by itself, ms. Infinity: nothing waits. */
  dueAt?(): number
  /** The latest time that its rows give for a change, ms. */
  changedAt?(): number
}

export interface EntityResult {
  readonly response: EntityResponse
  readonly events: readonly TopicEvent[]
  readonly outbox: readonly OutboxItem[]
  /** As in {@link Outcome}. */
  readonly revoked?: Revocation
}

/** What a rule may know about the world around its entity. */
export interface Env {
  /** Wall clock in ms. Within one owner's term it goes back by more than 5 s or not at all. So it is from owner to owner, by `changedAt`. */
  readonly now: number
  /** It has leapt and may be wrong, so nothing is deleted for its age. */
  readonly isTimeInDoubt?: boolean
  /** The time that new messages carry, ms. It is `now`, unless that is in doubt and would make them seem old later. */
  readonly writingTime: number
  readonly limits: ChatLimits
  /** The partition has very many messages for others that have not arrived. What would add many more is refused. */
  readonly isOutboxLong?: boolean
  /**
   * True if a member is online for this topic: attached to it (group), or to their own `me` (p2p).
   */
  online(uid: UserId): boolean
  /** True if anybody is attached to the topic. */
  active(): boolean
  /** How many sessions are attached to the topic, over all nodes. */
  sessions(): number
  /** True if a member has any session that hears of the topic: attached to it, or to their own `me`. */
  isHere(uid: UserId): boolean
}

export interface ChatLimits {
  readonly maxSubscriberCount: number
  readonly maxChannelReaders: number
  readonly maxTagCount: number
  readonly minTagLength: number
  readonly maxTagLength: number
  /** Members can delete messages for everybody up to this age; 0: no limit. The owner always can. */
  readonly messageDeleteAgeS: number
  readonly p2pDelete: boolean
  /** The number of newest messages that a topic keeps; 0: all. */
  readonly keepMessages: number
  /** How long a topic keeps a message, s; 0: for ever. */
  readonly keepMessagesS: number
  /** How long a call rings before it counts as missed, s; 0: there are no calls here. */
  readonly callTimeoutS: number
  /** With what people may react to messages, unless a topic says otherwise. Empty: with nothing. */
  readonly reactions: readonly string[]
  /** The memory of one topic's reactions, edits and attachments, bytes. Above: further ones are refused. Missing: any. */
  readonly maxBytesAboutMessages?: number
  /** Methods by which new users must prove an address. Missing: none. */
  readonly requiredCredentials?: readonly string[]
}

/**
 * A stored row: table, key inside the entity, value. Messages are not read when an entity is
 * opened.
 */
export interface Row {
  readonly table: number
  readonly key: Uint8Array
  readonly value: Uint8Array
}
