import { parseKeepingNumbers, writeKeptNumbers } from '../wire/exact-numbers.ts'
import type { RequestIdentity } from '../wire/request-id.ts'
import { json, jsonMap, listOf, partOf, plain, secret, texts, time, word } from './fields.ts'
import type { Fields, Kind } from './fields.ts'

/*
 * The messages of model.proto, field by field, and those of docs/protocol.md. What one of the two cannot say is left out.
 */

const level = word('NONE', ['ANON', 'AUTH', 'ROOT'])
const callEvent = word('X2', [
  'ACCEPT',
  'ANSWER',
  'HANG_UP',
  'ICE_CANDIDATE',
  'INVITE',
  'OFFER',
  'RINGING',
])
const noteWord = word('X1', ['READ', 'RECV', 'KP', 'CALL'])
/** Recording and uploading are kinds of typing, for which model.proto has no names of their own. */
const noteWhat: Kind = {
  toJson: noteWord.toJson,
  toProto: (what) => noteWord.toProto(String(what).startsWith('kp') ? 'kp' : what),
}
const presWhat = word('X3', [
  'ON',
  'OFF',
  'UA',
  'UPD',
  'GONE',
  'ACS',
  'TERM',
  'MSG',
  'READ',
  'RECV',
  'DEL',
  'TAGS',
  'AUX',
])

const ranges = listOf(
  partOf([
    ['low', 'low'],
    ['hi', 'hi'],
  ]),
)
const defaultAccess = partOf([
  ['auth', 'auth'],
  ['anon', 'anon'],
])
const access = partOf([
  ['want', 'want'],
  ['given', 'given'],
])

// --- what clients send ---

const credential = partOf([
  ['meth', 'method'],
  ['val', 'value'],
  ['resp', 'response'],
  ['params', 'params', jsonMap],
])
const setDesc = partOf([
  ['defacs', 'default_acs', defaultAccess],
  ['public', 'public', json],
  ['private', 'private', json],
  ['trusted', 'trusted', json],
])
const setSub = partOf([
  ['user', 'user_id'],
  ['mode', 'mode'],
])
const getOptions = partOf([
  ['ims', 'if_modified_since', time],
  ['user', 'user'],
  ['topic', 'topic'],
  ['since', 'since_id'],
  ['before', 'before_id'],
  ['limit', 'limit'],
  ['ranges', 'ranges', ranges],
])
const setParts = [
  ['desc', setDesc],
  ['sub', setSub],
  ['tags', texts],
  ['cred', credential],
  ['aux', jsonMap],
] as const
const getParts = [
  ['what', plain],
  ['desc', getOptions],
  ['sub', getOptions],
  ['data', getOptions],
] as const
const named = [
  ['id', 'id'],
  ['topic', 'topic'],
] as const

const requests = {
  hi: partOf([
    ['id', 'id'],
    ['ua', 'user_agent'],
    ['ver', 'ver'],
    ['dev', 'device_id'],
    ['lang', 'lang'],
    ['platf', 'platform'],
    ['bkg', 'background'],
  ]),
  acc: partOf([
    ['id', 'id'],
    ['user', 'user_id'],
    ['scheme', 'scheme'],
    ['secret', 'secret', secret],
    ['login', 'login'],
    ['tags', 'tags', texts],
    ['desc', 'desc', setDesc],
    ['cred', 'cred', listOf(credential)],
    ['status', 'state'],
    ['authlevel', 'auth_level', level],
    ['tmpscheme', 'tmp_scheme'],
    ['tmpsecret', 'tmp_secret', secret],
  ]),
  login: partOf([
    ['id', 'id'],
    ['scheme', 'scheme'],
    ['secret', 'secret', secret],
    ['cred', 'cred', listOf(credential)],
  ]),
  sub: partOf([
    ...named,
    ...setParts.map(([name, kind]) => [`set.${name}`, `set_query.${name}`, kind] as const),
    ...getParts.map(([name, kind]) => [`get.${name}`, `get_query.${name}`, kind] as const),
  ]),
  leave: partOf([...named, ['unsub', 'unsub']]),
  pub: partOf([
    ...named,
    ['noecho', 'no_echo'],
    ['head', 'head', jsonMap],
    ['content', 'content', json],
  ]),
  get: partOf([
    ...named,
    ...getParts.map(([name, kind]) => [name, `query.${name}`, kind] as const),
  ]),
  set: partOf([
    ...named,
    ...setParts.map(([name, kind]) => [name, `query.${name}`, kind] as const),
  ]),
  del: partOf([
    ...named,
    ['what', 'what', word('X0', ['MSG', 'TOPIC', 'SUB', 'USER', 'CRED'])],
    ['delseq', 'del_seq', ranges],
    ['user', 'user_id'],
    ['cred', 'cred', credential],
    ['hard', 'hard'],
  ]),
  note: partOf([
    ['topic', 'topic'],
    ['what', 'what', noteWhat],
    ['seq', 'seq_id'],
    ['unread', 'unread'],
    ['event', 'event', callEvent],
    ['payload', 'payload', json],
  ]),
} as const satisfies Readonly<Record<string, Kind>>

const extra = partOf([
  ['attachments', 'attachments', texts],
  ['obo', 'on_behalf_of'],
  ['authlevel', 'auth_level', level],
])

// --- what clients get ---

const topicParts = [
  ['updated', 'updated_at', time],
  ['touched', 'touched_at', time],
  ['online', 'online'],
  ['acs', 'acs', access],
  ['seq', 'seq_id'],
  ['read', 'read_id'],
  ['recv', 'recv_id'],
  ['clear', 'del_id'],
  ['public', 'public', json],
  ['trusted', 'trusted', json],
  ['private', 'private', json],
  ['seen.when', 'last_seen_time', time],
  ['seen.ua', 'last_seen_user_agent'],
] as const
const answers = {
  ctrl: partOf([...named, ['code', 'code'], ['text', 'text'], ['params', 'params', jsonMap]]),
  data: partOf([
    ['topic', 'topic'],
    ['from', 'from_user_id'],
    ['ts', 'timestamp', time],
    ['seq', 'seq_id'],
    ['head', 'head', jsonMap],
    ['content', 'content', json],
  ]),
  pres: partOf([
    ['topic', 'topic'],
    ['src', 'src'],
    ['what', 'what', presWhat],
    ['ua', 'user_agent'],
    ['seq', 'seq_id'],
    ['clear', 'del_id'],
    ['delseq', 'del_seq', ranges],
    ['tgt', 'target_user_id'],
    ['act', 'actor_user_id'],
    ['dacs', 'acs', access],
  ]),
  info: partOf([
    ['topic', 'topic'],
    ['src', 'src'],
    ['from', 'from_user_id'],
    ['what', 'what', noteWhat],
    ['seq', 'seq_id'],
    ['event', 'event', callEvent],
    ['payload', 'payload', json],
  ]),
  meta: partOf([
    ...named,
    [
      'desc',
      'desc',
      partOf([
        ...topicParts,
        ['created', 'created_at', time],
        ['state', 'state'],
        ['chan', 'is_chan'],
        ['defacs', 'defacs', defaultAccess],
      ]),
    ],
    [
      'sub',
      'sub',
      listOf(
        partOf([
          ...topicParts,
          ['deleted', 'deleted_at', time],
          ['user', 'user_id'],
          ['topic', 'topic'],
        ]),
      ),
    ],
    [
      'del',
      'del',
      partOf([
        ['clear', 'del_id'],
        ['delseq', 'del_seq', ranges],
      ]),
    ],
    ['tags', 'tags', texts],
    [
      'cred',
      'cred',
      listOf(
        partOf([
          ['meth', 'method'],
          ['val', 'value'],
          ['done', 'done'],
        ]),
      ),
    ],
    ['aux', 'aux', jsonMap],
  ]),
} as const satisfies Readonly<Record<string, Kind>>

// --- whole messages ---

/** A request as JSON text. Throws as `Kind.toJson` does. */
export function requestText(message: Fields): string {
  return textOf(requests, message, extra)
}

/** The `ClientMsg` for a request: for clients, and so for tests. */
export function requestMessage(text: string): Fields | null {
  return messageOf(requests, text, extra)
}

/** The `ServerMsg` for JSON text. Null: model.proto has no words for it. */
export function answerMessage(text: string): Fields | null {
  return messageOf(answers, text)
}

export function answerText(message: Fields): string {
  return textOf(answers, message)
}

/** Of a request that cannot be read any further. */
export function identityOf(message: Fields): RequestIdentity {
  const [body] = Object.keys(requests).flatMap(
    (verb) => (message[verb] as Fields | undefined) ?? [],
  )
  const { id, topic } = (body ?? {}) as RequestIdentity
  return { ...(id && { id }), ...(topic && { topic }) }
}

type Kinds = Readonly<Record<string, Kind>>

function textOf(kinds: Kinds, message: Fields, beside?: Kind): string {
  const name = Object.keys(kinds).find((known) => message[known])
  const more = message['extra'] && beside?.toJson(message['extra'])
  return writeKeptNumbers({
    ...(name !== undefined && { [name]: kinds[name]?.toJson(message[name]) ?? {} }),
    ...(more !== undefined && { extra: more }),
  })
}

function messageOf(kinds: Kinds, text: string, beside?: Kind): Fields | null {
  const message: Fields = parseKeepingNumbers(text) ?? (JSON.parse(text) as Fields)
  const name = Object.keys(kinds).find((known) => message[known])
  if (name === undefined) return null
  const said = message[name] as Fields
  const body = (kinds[name]?.toProto(said) ?? {}) as Fields
  if (said['what'] !== undefined && hasWord(name) && body['what'] === undefined) return null
  const more = message['extra'] && beside?.toProto(message['extra'])
  return { [name]: body, ...(more !== undefined && { extra: more }) }
}

/** The word says what happened. A message without it would say nothing. */
function hasWord(name: string): boolean {
  return name === 'pres' || name === 'info'
}
