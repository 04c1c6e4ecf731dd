import type { EntityRequest, EntityResponse } from './ask.ts'
import type { DeletedFile } from './file-request.ts'
import type { Repeat, TopicRules } from './verbs.ts'

/** The kinds of rules: those for commands, and those of everything that is no topic. */
export type EntityRules =
  | TopicRules
  | 'name'
  | 'tag'
  | 'file'
  | 'usage'
  | 'invitations'
  | 'audit'
  | 'apps'
  | 'keys'

export interface EntityRequestRow {
  /** The rules that know the request. Others answer null. */
  readonly of: readonly EntityRules[]
  /** What may be done when nobody knows whether it was carried out. */
  readonly repeat: Extract<Repeat, 'again' | 'once'>
  /** It makes the store larger for good, and is refused while the disks are full. */
  readonly grows?: true
  /** It costs next to nothing, and many users wait for it. So it does not wait for a time slice. */
  readonly urgent?: true
  /** It reads only the first row of the entity, and changes nothing. So the entity need not be opened for it. */
  readonly glances?: true
  /** An owner asks it by itself, once. So it is not refused for having waited long. */
  readonly neverLate?: true
  /** It writes one short row for a user who was attached. So it is taken also while too much is uncommitted. */
  readonly tiny?: true
  /** Logins and push need it. So an edge that is refused for overload asks again. */
  readonly retried?: true
  /** True for the answer that it gets when it meets its own effect. To a repetition without a key, that answer says nothing. */
  readonly meetsItself?: (answer: EntityResponse) => boolean
  /** It undoes the deletion of an account. So it is refused until all topics have heard of that: a late one would go, or drop the user. */
  readonly undeletes?: true
}

const is = (said: EntityResponse) => (answer: EntityResponse) => answer === said
const isUnchanged = (answer: EntityResponse) => (answer as DeletedFile | null)?.changed === false

/** The one table of requests. `again`: it only reads, carries a key, or leads to the same state twice. */
const entityRequests = {
  card: { of: ['user'], repeat: 'again', retried: true },
  row: { of: ['conversation', 'user'], repeat: 'again', retried: true },
  'row-times': { of: ['conversation', 'user'], repeat: 'again' },
  agent: { of: ['user'], repeat: 'again' },
  replaces: { of: ['user'], repeat: 'again' },
  list: { of: ['user'], repeat: 'again' },
  expire: { of: ['user'], repeat: 'again', meetsItself: is(null) },
  'code-create': { of: ['user'], repeat: 'again', meetsItself: is('too-many') },
  'code-pending': { of: ['user'], repeat: 'again' },
  'code-check': { of: ['user'], repeat: 'again' },
  'proof-add': { of: ['user'], repeat: 'again' },
  'proof-find': { of: ['user'], repeat: 'again' },
  'proof-or-free': { of: ['user'], repeat: 'again' },
  seen: { of: ['user'], repeat: 'again', neverLate: true, tiny: true },
  serial: { of: ['user'], repeat: 'again', urgent: true, glances: true },
  revoke: { of: ['user'], repeat: 'again' },
  'login-find': { of: ['name'], repeat: 'again' },
  'login-create': { of: ['name'], repeat: 'again', grows: true },
  'login-change': { of: ['name'], repeat: 'once' },
  'login-move': { of: ['name'], repeat: 'once' },
  'name-claim': { of: ['name'], repeat: 'again' },
  'name-find': { of: ['name'], repeat: 'again' },
  'alias-or-end': { of: ['conversation', 'user'], repeat: 'again' },
  'changed-members': { of: ['conversation'], repeat: 'again' },
  blocks: { of: ['conversation'], repeat: 'again' },
  sweep: { of: ['conversation'], repeat: 'again' },
  'published-before': { of: ['conversation'], repeat: 'again' },
  'producer-end': { of: ['conversation'], repeat: 'again' },
  'call-end': { of: ['conversation'], repeat: 'again', neverLate: true },
  'invitation-create': { of: ['invitations'], repeat: 'again', grows: true },
  'invitation-list': { of: ['invitations'], repeat: 'again' },
  'invitation-revoke': { of: ['invitations'], repeat: 'again' },
  'invitation-check': { of: ['invitations'], repeat: 'again' },
  'invitation-use': { of: ['invitations'], repeat: 'again' },
  'invitation-return': { of: ['invitations'], repeat: 'again' },
  'app-key-create': { of: ['apps'], repeat: 'again', grows: true },
  'app-key-list': { of: ['apps'], repeat: 'again' },
  'app-key-revoke': { of: ['apps'], repeat: 'again', meetsItself: is(false) },
  'key-begin': { of: ['keys'], repeat: 'again', grows: true },
  'key-end': { of: ['keys'], repeat: 'again' },
  'set-state': { of: ['user'], repeat: 'once' },
  'set-level': { of: ['user'], repeat: 'once' },
  close: { of: ['user'], repeat: 'once' },
  account: { of: ['user'], repeat: 'again', retried: true },
  topic: { of: ['conversation'], repeat: 'again' },
  sessions: { of: ['conversation'], repeat: 'again' },
  'device-add': { of: ['user'], repeat: 'again' },
  'device-remove': { of: ['user'], repeat: 'again' },
  notice: { of: ['user'], repeat: 'again' },
  'notice-readers': { of: ['conversation'], repeat: 'again' },
  shown: { of: ['conversation'], repeat: 'again' },
  erase: { of: ['conversation'], repeat: 'once' },
  'erase-traces': { of: ['conversation'], repeat: 'again' },
  'close-topic': { of: ['conversation'], repeat: 'once' },
  'give-topic': { of: ['conversation'], repeat: 'again', meetsItself: is(false) },
  'restore-messages': { of: ['conversation'], repeat: 'again', grows: true },
  'restore-topic': { of: ['conversation'], repeat: 'once', grows: true },
  'hidden-messages': { of: ['conversation'], repeat: 'again' },
  'discard-messages': { of: ['conversation'], repeat: 'again', meetsItself: is('made-anew') },
  'restore-member': { of: ['conversation'], repeat: 'again', grows: true, meetsItself: is(false) },
  'restore-account': { of: ['user'], repeat: 'once', grows: true, undeletes: true },
  schedule: { of: ['conversation'], repeat: 'again', grows: true },
  'scheduled-before': { of: ['conversation'], repeat: 'again' },
  scheduled: { of: ['conversation'], repeat: 'again' },
  unschedule: { of: ['conversation'], repeat: 'again', meetsItself: (answer) => answer !== true },
  'send-scheduled': { of: ['conversation'], repeat: 'again' },
  'import-reactions': { of: ['conversation'], repeat: 'again', grows: true },
  'audit-add': { of: ['audit'], repeat: 'once' },
  'audit-list': { of: ['audit'], repeat: 'again' },
  'account-create': { of: ['user'], repeat: 'again', grows: true },
  'search-text': { of: ['search'], repeat: 'again' },
  'tag-find': { of: ['tag'], repeat: 'again' },
  'found-row': { of: ['conversation', 'user'], repeat: 'again' },
  'file-begin': { of: ['file'], repeat: 'again', grows: true },
  'file-commit': { of: ['file'], repeat: 'again' },
  'file-give-up': { of: ['file'], repeat: 'again' },
  'file-find': { of: ['file'], repeat: 'again' },
  'file-delete': { of: ['file'], repeat: 'again', meetsItself: isUnchanged },
  'file-sweep': { of: ['file'], repeat: 'again' },
  'file-usage': { of: ['usage'], repeat: 'again' },
} as const satisfies Record<EntityRequest['kind'], EntityRequestRow>

/** A request that only newer nodes know. No rules know it. */
const unknownRequest: EntityRequestRow = { of: [], repeat: 'once' }

export function rowOfRequest({ kind }: EntityRequest): EntityRequestRow {
  return entityRequests[kind] ?? unknownRequest
}

/** The requests that these rules know. */
export type RequestOf<R extends EntityRules> = {
  [K in EntityRequest['kind']]: R extends (typeof entityRequests)[K]['of'][number]
    ? Extract<EntityRequest, { kind: K }>
    : never
}[EntityRequest['kind']]

export function isRequestOf<R extends EntityRules>(
  rules: R,
  ask: EntityRequest,
): ask is RequestOf<R> {
  return rowOfRequest(ask).of.includes(rules)
}
