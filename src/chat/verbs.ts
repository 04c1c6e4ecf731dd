import type { Command } from './command.ts'
import { isTyping } from './note-command.ts'

/** How far a session has got: connected, greeted with `{hi}`, logged in (protocol.md 1.5). */
export type SessionState = 'new' | 'hello' | 'auth'

/** What a client can ask for. Each message has one verb (protocol.md 2.1). */
export interface VerbRow {
  /** The states of a session in which the verb is allowed. */
  readonly states: readonly SessionState[]
  /** Later requests of the session wait for its end: it changes who and where that is, or the owner must look something up. */
  readonly barrier: 'always' | 'never'
  /** Who answers: the node of the session, the owner of the topic, or nobody, whatever happens. */
  readonly answeredBy: 'session' | 'owner' | 'nobody'
  /** What it may change in the store. Null: nothing. */
  readonly writes: string | null
  /** Who hears of it besides the sender. Null: nobody. */
  readonly tells: string | null
}

/** A verb that goes to the owner of a topic, as a {@link Command}. */
export interface CommandRow extends VerbRow {
  readonly repeat: Repeat
  /** The rules that know it. Others refuse it as `denied`. */
  readonly offeredBy: readonly TopicRules[]
}

/**
 * What may be done with a request when nobody knows whether it was carried out, because it went to
 * an owner that was lost or gave up its term before it answered.
 *
 * - `again`: send it to the next owner. It changes nothing, or leads to the same result twice.
 * - `keyed`: send it to the next owner under its idempotency key. The answer to any attempt counts.
 * - `marked`: send it to the next owner and mark it as a repetition. That owner does no more than the
 *   first attempt could. Its refusal says nothing about the first attempt, so the client gets
 *   `no-answer`.
 * - `once`: never send it again. It might undo what others did since, or be refused because the first
 *   attempt succeeded. The client gets `no-answer`.
 */
export type Repeat = 'again' | 'keyed' | 'marked' | 'once'

/** Rules for commands: of p2p topics, groups and saved messages; of `me`; of `fnd`. */
export type TopicRules = 'conversation' | 'user' | 'search'

const everywhere = ['conversation', 'user', 'search'] as const
const loggedIn = ['auth'] as const

/** The one table of verbs. If a message has several, the first in this order counts (protocol.md 2.1). */
export const verbs = {
  pub: {
    states: loggedIn,
    barrier: 'never',
    answeredBy: 'owner',
    writes: 'the message; the read mark of its sender',
    tells: 'who is attached; members on `me`',
    repeat: 'keyed',
    offeredBy: ['conversation'],
  },
  sub: {
    states: loggedIn,
    barrier: 'always',
    answeredBy: 'owner',
    writes: 'a new member or topic; own rights',
    tells: 'members who may see it',
    repeat: 'marked',
    offeredBy: everywhere,
  },
  leave: {
    states: loggedIn,
    barrier: 'always',
    answeredBy: 'owner',
    writes: 'with `unsub`: the end of a membership',
    tells: 'members who may see it',
    repeat: 'once',
    offeredBy: everywhere,
  },
  hi: {
    states: ['new', 'hello', 'auth'],
    barrier: 'never',
    answeredBy: 'session',
    writes: null,
    tells: null,
  },
  login: {
    states: ['hello', 'auth'],
    barrier: 'always',
    answeredBy: 'session',
    writes: null,
    tells: null,
  },
  get: {
    states: loggedIn,
    barrier: 'never',
    answeredBy: 'owner',
    writes: null,
    tells: null,
    repeat: 'again',
    offeredBy: everywhere,
  },
  set: {
    states: loggedIn,
    barrier: 'never',
    answeredBy: 'owner',
    writes: 'descriptions, rights, tags, credentials, pins',
    tells: 'members who may see it',
    repeat: 'once',
    offeredBy: everywhere,
  },
  del: {
    states: loggedIn,
    barrier: 'always',
    answeredBy: 'owner',
    writes: 'what is deleted: messages, a member, a topic, an account',
    tells: 'members who may see it',
    repeat: 'once',
    offeredBy: ['conversation', 'user'],
  },
  acc: {
    states: ['hello', 'auth'],
    barrier: 'always',
    answeredBy: 'session',
    writes: 'an account; its password',
    tells: null,
  },
  note: {
    states: loggedIn,
    barrier: 'never',
    answeredBy: 'nobody',
    writes: 'read and received marks',
    tells: 'who is attached; members on `me`',
    repeat: 'again',
    offeredBy: ['conversation'],
  },
} as const satisfies { readonly [V in Verb]: V extends Command['kind'] ? CommandRow : VerbRow }

export type Verb = Command['kind'] | 'hi' | 'login' | 'acc'

/** The commands that these rules know. */
export type CommandFor<R extends TopicRules> = {
  [K in Command['kind']]: R extends (typeof verbs)[K]['offeredBy'][number]
    ? Extract<Command, { kind: K }>
    : never
}[Command['kind']]

export function isOffered<R extends TopicRules>(
  rules: R,
  command: Command,
): command is CommandFor<R> {
  return rowOf(command).offeredBy.includes(rules)
}

/** The row of a command. A command that only newer nodes know is offered by no rules. */
export function rowOf({ kind }: Command): CommandRow {
  return commandRows.get(kind) ?? unknownVerb
}

const commandRows = new Map<string, CommandRow>(
  Object.entries(verbs).flatMap(([verb, row]) => ('repeat' in row ? [[verb, row]] : [])),
)

export const unknownVerb: CommandRow = {
  states: loggedIn,
  barrier: 'never',
  answeredBy: 'owner',
  writes: null,
  tells: null,
  repeat: 'once',
  offeredBy: [],
}

/** True if later requests of the session must wait until this one is done. Who removes others stays where they are. */
export function isBarrier(command: Command): boolean {
  return rowOf(command).barrier === 'always' && !(command.kind === 'del' && command.what === 'sub')
}

/** Nobody waits for these notes. Signals of calls and data of apps are notes, too, but somebody does. */
export function isTypingOrReceipt(command: Command): boolean {
  if (command.kind !== 'note') return false
  return command.what === 'recv' || command.what === 'read' || isTyping(command.what)
}
