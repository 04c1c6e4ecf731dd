import type { Json } from '../chat/command.ts'
import { isObject, jsonBytes, maxJsonBytes } from '../chat/json-merge.ts'
import type { ListPart } from '../chat/outcome.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { withoutMark } from '../wire/exact-numbers.ts'
import type { Subscriber } from './topics.ts'

/*
 * Tinode's apps for phones decode a list into fixed types, and drop all of it if one value of one row has another
 * (protocol.md 12.9). People write these values, so the apps get only what fits. Other clients get everything.
 */

/** Gives what fits of a value. Undefined: nothing. */
type Shape = (value: Json) => Json | undefined
type Shapes = { readonly [key: string]: Shape }
type Client = Pick<Subscriber, 'userAgent'>

/** Swift refuses half of a surrogate pair. With its mark, a long number would leave as a number. */
const text: Shape = (value) =>
  typeof value === 'string' ? withoutMark(value).replaceAll(/\p{Cs}/gu, '\ufffd') : undefined
const base64: Shape = (value) =>
  typeof value === 'string' && value.length % 4 === 0 && /^[a-zA-Z\d+/]*={0,2}$/.test(value)
    ? value
    : undefined
const anyObject: Shape = (value) => (isObject(value) ? value : undefined)

function integer(bits: number): Shape {
  return (value) =>
    Number.isInteger(value) && Math.abs(value as number) < 2 ** (bits - 1) ? value : undefined
}

function listOf(shape: Shape): Shape {
  return (value) =>
    Array.isArray(value) ? value.flatMap((item: Json) => shape(item) ?? []) : undefined
}

/** `other`: for keys that are not named. Missing: they are left out. */
function object(shapes: Shapes, other?: Shape): Shape {
  return (value) => {
    if (!isObject(value)) return undefined
    const out: { [key: string]: Json } = {}
    for (const [key, inner] of Object.entries(value)) {
      const fit = (Object.hasOwn(shapes, key) ? shapes[key] : other)?.(inner)
      if (fit !== undefined) out[key] = fit
    }
    return out
  }
}

/** A description, or a row of a list, with such a card. */
function rowWith(cardShapes: Shapes): Shape {
  const card = object(cardShapes)
  const shapes: Shapes = {
    public(value) {
      // A card from before bytes were counted may be more than iOS takes in one message.
      const fit = card(value)
      return jsonBytes(fit) <= maxJsonBytes ? fit : undefined
    },
    trusted: anyObject,
    private: anyObject,
    seen: object({ when: asItIs, ua: text }),
  }
  return object(shapes, asItIs)
}

function asItIs(value: Json): Json {
  return value
}

const int32 = integer(32)
const contacts = listOf(object({ type: text, uri: text }))
const card: Shapes = {
  fn: text,
  note: text,
  n: object({ surname: text, given: text, additional: text, prefix: text, suffix: text }),
  org: object({ fn: text, title: text }),
  photo: object({ type: text, ref: text, data: base64, width: int32, height: int32, size: int32 }),
  bday: object({ y: integer(16), m: integer(8), d: integer(8) }),
}

/** Every app with the SDK for iOS has the same card. That for Android lets an app choose, and can decode no contact. */
const ios = {
  agent: /\btinode-swift\//,
  row: rowWith({ ...card, tel: contacts, email: contacts, impp: contacts }),
}
const android = { agent: /^Tindroid\//, row: rowWith(card) }

function appOf({ userAgent }: Client): typeof ios | undefined {
  return [ios, android].find(({ agent }) => agent.test(userAgent))
}

/** A description, or the rows of a list, as this client can read them. Not for `fnd`, whose columns are others. */
export function readable<T extends Json>(client: Client, value: T): T {
  const row = appOf(client)?.row
  if (row === undefined) return value
  return (Array.isArray(value) ? value.map(row) : row(value)) as T
}

/**
 * The same for a hit of a search. The apps take only rows with `user` into the address book, and `topic` beside it
 * would become a part of the name.
 */
export function readableHit(client: Client, hit: { readonly [key: string]: Json }): Json {
  if (appOf(client) === undefined) return hit
  const { topic = '', private: tags = [], ...rest } = hit
  const name = kindOf(topic as TopicName) === 'me' ? 'user' : 'topic'
  return { [name]: topic, ...readable(client, rest), private: tags }
}

/**
 * The app for iOS has not stored all that happened before its `ims`, so it gets every row. The list has only those
 * deleted topics that it asked for. After an `upd` the app for Android asks for one row, with the time of its newest: that
 * may be later than the change. Whoever asks for pages needs `ims` to get on.
 */
export function neededList(client: Client, list: ListPart): ListPart {
  const isWhole = list.limit === Number.MAX_SAFE_INTEGER
  const app = appOf(client)
  const needsAll = app === ios || (app === android && list.topics.length === 1)
  return needsAll && list.ims !== undefined && isWhole ? { ...list, ims: 0 } : list
}
