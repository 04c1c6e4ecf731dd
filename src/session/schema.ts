import { Ajv } from 'ajv'
import type { ErrorObject, ValidateFunction } from 'ajv'
import type { DescColumns } from '../chat/columns.ts'
import type { Json } from '../chat/command.ts'

/**
 * The shapes of what clients send; each verb builds its own from them (protocol.md 2.3 to 2.12).
 * Known fields must have their type. Null means "not there". Unknown fields are ignored.
 */
export type Maybe<T> = T | null | undefined

/** Returns true if the value has the shape. */
export interface Check {
  (value: unknown): boolean
  /** Why a value has not the shape, for people. `what`: a name for it. */
  readonly why: (what: string, value: unknown) => string
}

/** The fields that every verb may have. `{note}` has no id, and some verbs have no topic. */
export interface NamedBody {
  readonly id?: Maybe<string>
  readonly topic?: Maybe<string>
}

/**
 * Items of a list in a request. Above: malformed. The limit for ids of a delete is the same; lists
 * of tags are shorter by rule.
 */
const maxItems = 1_024

export const text = { type: ['string', 'null'] }
export const flag = { type: ['boolean', 'null'] }
export const count = {
  type: ['integer', 'null'],
  minimum: 0,
  maximum: Number.MAX_SAFE_INTEGER,
}
export const whole = { type: ['integer', 'null'] }
export const list = (items: object): object => ({ type: ['array', 'null'], maxItems, items })
export const part = (properties: object): object => ({ type: ['object', 'null'], properties })

/** The schemas are ours and tested, so they are not checked at each start. */
const ajv = new Ajv({ allowUnionTypes: true, meta: false, validateSchema: false })

/**
 * The check of a whole body: an object with these fields. Compiled when the first message needs it.
 */
export function shape(properties: object): Check {
  let compiled: ValidateFunction | undefined
  const check = (value: unknown): boolean => {
    compiled ??= ajv.compile({ type: 'object', properties })
    return compiled(value)
  }
  const why = (what: string, value: unknown): string =>
    check(value) ? '' : misfit(what, compiled?.errors ?? [])
  return Object.assign(check, { why })
}

/** Says to people why something does not fit a schema. `what`: a name for it. */
export function misfit(
  what: string,
  errors: readonly Pick<
    ErrorObject,
    'instancePath' | 'keyword' | 'params' | 'message' | 'parentSchema'
  >[],
): string {
  const faults = errors.map(({ instancePath, keyword, params, message = '', parentSchema }) => {
    const path = instancePath.slice(1).replaceAll('/', '.')
    const at = path === '' ? what : `${path} in ${what}`
    if (keyword === 'additionalProperties')
      return `${at} has an unknown field "${String(params['additionalProperty'])}"`
    if (keyword === 'enum')
      return `${at} is none of ${(params['allowedValues'] as unknown[]).join(', ')}`
    if (keyword === 'type') {
      const types = [params['type'] as string | string[]].flat().filter((type) => type !== 'null')
      return `${at} must be ${types.join(' or ')}`
    }
    if (keyword === 'format') return `${at} must be a time such as 2026-12-01T10:00:00Z`
    const described = keyword === 'pattern' ? (parentSchema?.['description'] as unknown) : undefined
    return `${at} ${typeof described === 'string' ? `must be ${described}` : message}`
  })
  return faults.join('; ')
}

// --- parts that several verbs have ---

export interface CredBody {
  meth?: Maybe<string>
  val?: Maybe<string>
  resp?: Maybe<string>
}
export const credential = part({ meth: text, val: text, resp: text })

export interface DescBody extends DescColumns {
  defacs?: Maybe<{ auth?: Maybe<string>; anon?: Maybe<string> }>
}
export const desc = part({ defacs: part({ auth: text, anon: text }) })

export interface RangeBody {
  low?: Maybe<number>
  hi?: Maybe<number>
}
export const range = { type: 'object', properties: { low: count, hi: count } }

export interface SetParts {
  desc?: Maybe<DescBody>
  sub?: Maybe<{ user?: Maybe<string>; mode?: Maybe<string> }>
  tags?: Maybe<Maybe<string>[]>
  cred?: Maybe<CredBody>
  /** An object, or the mark that clears it. */
  aux?: Maybe<{ [key: string]: Json } | string>
  react?: Maybe<{ seq?: Maybe<number>; val?: Maybe<string> }>
}
export const setParts = {
  desc,
  sub: part({ user: text, mode: text }),
  tags: list(text),
  cred: credential,
  aux: { type: ['object', 'string', 'null'] },
  react: part({ seq: count, val: text }),
}

export interface GetParts {
  what?: Maybe<string>
  desc?: Maybe<{ ims?: Maybe<string> }>
  sub?: Maybe<{
    ims?: Maybe<string>
    user?: Maybe<string>
    topic?: Maybe<string>
    limit?: Maybe<number>
  }>
  data?: Maybe<{
    since?: Maybe<number>
    before?: Maybe<number>
    limit?: Maybe<number>
    ranges?: Maybe<RangeBody[]>
  }>
  del?: Maybe<{ since?: Maybe<number>; before?: Maybe<number>; limit?: Maybe<number> }>
  react?: GetParts['data']
}
export const getParts = {
  what: text,
  desc: part({ ims: text }),
  sub: part({ ims: text, user: text, topic: text, limit: whole }),
  data: part({ since: count, before: count, limit: whole, ranges: list(range) }),
  del: part({ since: count, before: count, limit: whole }),
  react: part({ since: count, before: count, limit: whole, ranges: list(range) }),
}

/** The `extra` of the envelope. */
export interface ExtraBody {
  /** With `{pub}`: paths of the files that belong to the message. */
  attachments?: Maybe<readonly Maybe<string>[]>
  obo?: Maybe<string>
  authlevel?: Maybe<string>
  producer?: Maybe<string>
  n?: Maybe<number>
  /** With `{hi}`: send this client a notice when a topic turns from push to pull or back. */
  notices?: Maybe<boolean>
  /** With `{hi}`: the client wants to give a sign of life only so often, s. */
  heartbeat?: Maybe<number>
  /** With `{sub}`: the last message that the client has. */
  cursor?: Maybe<number>
  /** With `{sub}`: attach a member, and change nobody's membership or rights. */
  attachOnly?: Maybe<boolean>
  /** With `{set sub}` of a translator: do nothing if the user is or was in the group. */
  onlyNew?: Maybe<boolean>
  /** With `{get data}` of a translator: large messages may end the answer before its `limit`. */
  onePage?: Maybe<boolean>
  /** With `{get data}`: only messages that contain these words. */
  search?: Maybe<string>
  /** With `{get data}`: only messages of this user. */
  from?: Maybe<string>
  /** With `{get data}`: only the number of the first message that was written then or later. With `{pub}`: send it then. */
  time?: Maybe<string>
  /** With `{del scheduled}`: the message that is not to be sent. */
  scheduled?: Maybe<string>
}
export const isExtra: Check = shape({
  attachments: list(text),
  obo: text,
  authlevel: text,
  producer: text,
  n: whole,
  notices: flag,
  heartbeat: count,
  cursor: count,
  attachOnly: flag,
  onlyNew: flag,
  onePage: flag,
  search: text,
  from: text,
  time: text,
  scheduled: text,
})
