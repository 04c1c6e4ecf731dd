import { ctrlText, errors } from '../errors.ts'
import type { ErrorCode } from '../errors.ts'
import type { UserId } from '../ids/user-id.ts'
import type { AccessMode } from './access-mode.ts'
import { modeText } from './access-mode.ts'
import { rowOf, unknownVerb } from './verbs.ts'
import type { Claims, Command, Json } from './command.ts'
import type { EntityResponse } from './ask.ts'
import type { ChatLimits, EntityResult } from './entity.ts'
import type { TopicEvent } from './event.ts'
import type { Outcome, OutboxItem, ReplyPart, Revocation } from './outcome.ts'
import { maxJsonDepth } from './json-merge.ts'
import type { MessageLookUp } from './message-look-up.ts'

export type CtrlPart = Extract<ReplyPart, { kind: 'ctrl' }>

/** Answers without parameters. */
export const replies = {
  ok: { kind: 'ctrl', code: 200 },
  doneBefore: { kind: 'ctrl', code: 200, isRepeated: true },
  notModified: { kind: 'ctrl', code: 304 },
  notJoined: { kind: 'ctrl', code: 304, text: 'not joined' },
  noAction: { kind: 'ctrl', code: 304, text: 'no action' },
  denied: refused('denied'),
  rejected: refused('invitation-rejected'),
  topicNotFound: refused('topic-not-found'),
  userNotFound: refused('user-not-found'),
  notFound: refused('not-found'),
  notAllowed: refused('not-offered'),
  attachFirst: refused('attach-first'),
  outOfOrder: refused('out-of-order'),
  keyReused: refused('key-reused'),
  keyRetired: refused('key-retired'),
  keyOfAnother: refused('key-of-another-request'),
  duplicate: refused('taken'),
  tooLarge: refused('too-large'),
  notImplemented: refused('not-implemented'),
  busy: refused('busy'),
  overloaded: refused('queue-full'),
  /** Whether it was done at an earlier try, nobody can say any more. */
  unknown: refused('no-answer'),
} as const satisfies Record<string, CtrlPart>

function refused(error: ErrorCode): CtrlPart {
  const { ctrl: code, text } = errors[error]
  return { kind: 'ctrl', code, error, ...(text === ctrlText(code) ? {} : { text }) }
}

/** The request cannot be understood. `cure`: which field to change, and how, for people. */
export function malformedReply(cure: string): CtrlPart {
  return { ...refused('malformed'), params: { cure } }
}

/** Rights that nobody can read (`parseMode`). `field`: where they stand in the request. */
export function unreadableRights(field: 'mode' | 'desc.defacs'): CtrlPart {
  const letters = field === 'mode' ? 'JRWPASDO' : 'JRWPASD'
  return malformedReply(`${field} takes letters of ${letters}, or N alone for no rights`)
}

/** A value that clients may not merge (`acceptable`). */
export function tooDeep(field: string): CtrlPart {
  return malformedReply(
    `${field} has objects and lists inside each other, at most ${maxJsonDepth} deep`,
  )
}

/** A limit or rule forbids it. `reason`: which one, with its value, and the option that sets it. */
export function policy(reason: string): CtrlPart {
  return { ...refused('policy'), params: { reason } }
}

/** It must wait, and `reason` says for what. The error is an old one: an edge of 0.3.8 cannot pass on one that it does not know. */
export function notNow(reason: string): CtrlPart {
  return { ...replies.overloaded, params: { reason } }
}

/** Nobody else can become a member of a group. */
export function groupIsFull({ maxSubscriberCount }: ChatLimits): CtrlPart {
  return policy(`a group has at most ${maxSubscriberCount} members (max-subscriber-count)`)
}

export function ok(params: { readonly [key: string]: Json }): CtrlPart {
  return { kind: 'ctrl', code: 200, params }
}

/** A part of a `{get}` that has nothing to return. */
export function nothing(what: string): CtrlPart {
  return { kind: 'ctrl', code: 204, params: { what } }
}

/** Nothing was done. A command that nobody answers is refused without a word. */
export function refuse(command: Command, reply: CtrlPart): Outcome {
  const row = rowOf(command)
  if (row === unknownVerb) return draft(replies.notImplemented)
  return row.answeredBy === 'nobody' ? draft() : draft(reply)
}

/** The result of a request or fact that causes no events. */
export function respond(
  response: EntityResponse,
  outbox: readonly OutboxItem[] = [],
): EntityResult {
  return { response, events: [], outbox }
}

/** Rights as clients read them. */
export function acs(want: AccessMode, given: AccessMode): { readonly [key: string]: Json } {
  return { want: modeText(want), given: modeText(given), mode: modeText(want & given) }
}

/** An outcome that a rule is still working on. */
export interface Draft {
  readonly parts: ReplyPart[]
  readonly events: TopicEvent[]
  readonly outbox: OutboxItem[]
  attach?: NonNullable<Outcome['attach']>
  detach?: boolean
  needs?: readonly UserId[]
  claims?: Claims
  lookUp?: MessageLookUp
  revoked?: Revocation
}

export function draft(...parts: ReplyPart[]): Draft {
  return { parts, events: [], outbox: [] }
}
