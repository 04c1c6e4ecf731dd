import { isUtf8 } from 'node:buffer'
import type { Json } from '../chat/command.ts'
import { jsonSize, maxNumbered, numberedCure } from '../chat/json-memory.ts'
import { verbs } from '../chat/verbs.ts'
import type { Verb, VerbRow } from '../chat/verbs.ts'
import { requestValues } from '../wire/exact-numbers.ts'
import { clientObjectLimits, codecs, decodeClient, firstText } from '../wire/client-codec.ts'
import type {
  ClientCodec,
  ClientFault,
  ClientObjectLimits,
  DecodedObject,
  JsonObject,
} from '../wire/client-codec.ts'
import { readPlainPublish } from '../wire/plain-publish.ts'
import type { RequestIdentity } from '../wire/request-id.ts'
import { askerOf } from './addressing.ts'
import { cures, misshapen } from './cures.ts'
import { isRefusal, malformed, refusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import type { RequestQueue } from './request-queue.ts'
import { isExtra } from './schema.ts'
import type { Check, ExtraBody } from './schema.ts'
import type { Session } from './session.ts'
import { acc } from './verbs/acc.ts'
import { del } from './verbs/del.ts'
import { get } from './verbs/get.ts'
import { hi } from './verbs/hi.ts'
import { leave } from './verbs/leave.ts'
import { login } from './verbs/login.ts'
import { note } from './verbs/note.ts'
import { pub } from './verbs/pub.ts'
import { set } from './verbs/set.ts'
import { sub } from './verbs/sub.ts'

/** The checked `extra` of the envelope. Undefined if the client sent none. */
export type Extra = ExtraBody | undefined

/** Carries out one verb. The verb's row in chat/verbs.ts says when it is allowed. */
export interface VerbHandler {
  readonly isWellFormed: Check
  /**
   * `body` has the right shape. `json` is the whole message as text, with all digits of its
   * numbers; empty if `body` has the content as such a text. A returned refusal goes to the client. Without one, the verb answers by itself. It
   * returns a promise if it has to ask other nodes first.
   */
  run(session: Session, body: JsonObject, extra: Extra, json: string): Verdict | Promise<Verdict>
}
type Verdict = Refusal | void

const handlers: { readonly [V in Verb]: VerbHandler } = {
  pub,
  sub,
  leave,
  hi,
  login,
  get,
  set,
  del,
  acc,
  note,
}
const names = Object.keys(verbs) as readonly Verb[]

/**
 * Reads a message and runs its verb. The checks come in this order: codec and bounds, one known
 * verb, its shape, whether the session may send it now, the user's rate, for whom it acts. The first
 * that fails answers the client.
 */
export function dispatch(
  session: Session,
  requests: RequestQueue,
  payload: Buffer,
  codec: ClientCodec,
): void {
  const mayBePlain = codec === 'json' && payload.length <= session.deps.options.maxMessageBytes
  const plain = mayBePlain ? readPlainPublish(payload) : null
  if (plain !== null) return run(session, 'pub', plain.pub, plain.extra, '', payload.length)
  // A binary frame may hold JSON, too, and nobody has checked that it is valid UTF-8.
  if (codec === 'json' && !isUtf8(payload)) {
    session.deps.metrics.malformed.add()
    return unreadable(session, 'send JSON in UTF-8')
  }
  const message = decoded(session, payload, codec)
  if (message === null) return
  const { value, json } = message
  const verb = verbOf(value)
  if (verb === undefined) {
    session.deps.metrics.badShape.add()
    return unreadable(session, `a message is an object with one of ${names.join(', ')}`)
  }
  // A publish is passed on as text.
  const request = verb === 'pub' ? value : requestValues(json, value)
  if (verb !== 'pub') {
    const { numbered, extraBytes } = jsonSize(request as Json)
    if (numbered > maxNumbered) {
      refuse(session, verb, { id: idOf(request[verb]) }, malformed(numberedCure))
      return session.fault()
    }
    requests.weighs(extraBytes)
  }
  run(session, verb, request[verb], value['extra'], json, Buffer.byteLength(json))
}

/** Of several verbs the first in their table counts. */
function verbOf(message: JsonObject): Verb | undefined {
  let first = names.length
  for (const key in message) {
    const at = names.indexOf(key as Verb)
    if (at >= 0 && at < first && message[key] !== null) first = at
  }
  return names[first]
}

type Message = Extract<DecodedObject, { ok: true }>

function decoded(session: Session, payload: Buffer, codec: ClientCodec): Message | null {
  const result = decodeClient(codec, payload, bounds(session.deps.options.maxMessageBytes))
  if (result.ok) return result
  const { fault } = result
  if (fault === 'too-large') {
    // A request of another protocol may have grown on its way here, and its translator waits for an answer with its id.
    session.heardTooLarge(identityOf(payload, codec))
    return null
  }
  const isAboveBound = fault === 'too-deep' || fault === 'too-many-keys'
  const { id } = isAboveBound ? identityOf(payload, codec) : result
  countFault(session, fault)
  const isArray = fault === 'not-an-object' && id !== undefined
  session.refuse(id, undefined, isArray ? cures.asArray : malformed(faultCures[fault](codec)))
  session.fault()
  return null
}

/** Of a request that is not decoded. Its client waits for an answer with that id. */
function identityOf(payload: Buffer, codec: ClientCodec): RequestIdentity {
  const request = codecs[codec].requestId()
  request.take(payload)
  return request.found
}

/** `size`: of the whole message as JSON, bytes. */
function run(
  session: Session,
  verb: Verb,
  body: unknown,
  extra: unknown,
  json: string,
  size: number,
): void {
  const handler = handlers[verb]
  const isGood =
    handler.isWellFormed(body) && (extra === undefined || extra === null || isExtra(extra))
  if (!isGood) {
    session.deps.metrics.badShape.add()
    const misfit = (): string =>
      handler.isWellFormed.why(`{${verb}}`, body) || isExtra.why('extra', extra)
    refuse(session, verb, { id: idOf(body) }, misshapen(body, misfit))
    return session.fault()
  }
  const good = body as JsonObject
  const { states, barrier }: VerbRow = verbs[verb]
  if (!states.includes(session.state)) {
    const why = session.state === 'new' ? 'out-of-sequence' : 'auth-required'
    refuse(session, verb, good, refusal(why))
    return session.fault()
  }
  // The client sends it again elsewhere. A refusal would be final, and what is behind it out of order.
  if (verb === 'pub' && session.isLeaving) return
  const more = (extra ?? undefined) as Extra
  const isOnBehalf = Boolean(more?.obo || more?.authlevel)
  const why =
    notNow(session, timesStored(verb, good) * size) ??
    (isOnBehalf
      ? runOnBehalf(session, verb, good, more, json)
      : handler.run(session, good, more, json))
  if (why instanceof Promise) whenDone(session, verb, good, why, isOnBehalf || barrier === 'always')
  else if (why !== undefined) refuse(session, verb, good, why)
}

/** Every verb with `extra.obo` or `extra.authlevel` comes through here. While the user is looked up, later requests wait. */
function runOnBehalf(
  session: Session,
  verb: Verb,
  body: JsonObject,
  extra: Extra,
  json: string,
): Verdict | Promise<Verdict> {
  const from = askerOf(session, extra)
  if (isRefusal(from)) return from
  if (verb === 'hi' || verb === 'login')
    return malformed(`{${verb}} is about the session itself; leave out extra.obo and authlevel`)
  const runVerb = () => handlers[verb].run(session, body, extra, json)
  const why =
    from.uid === session.uid ? null : session.deps.actedFor.refuses(session, from.uid, verb)
  if (!(why instanceof Promise)) return why ?? runVerb()
  return why.then((late) => late ?? (session.hasEnded ? undefined : runVerb()))
}

/** Answers when the work is done. If it throws, that is a bug here or a broken machine, and the client still gets an answer. */
function whenDone(
  session: Session,
  verb: Verb,
  body: JsonObject,
  work: Promise<Verdict>,
  isBarrier: boolean,
): void {
  const done = session.begin(isBarrier)
  work.then(
    (why) => {
      if (why !== undefined) refuse(session, verb, body, why)
      done()
    },
    (error: unknown) => {
      session.deps.logger.error({ error: String(error), sid: session.sid, verb }, 'a verb failed')
      refuse(session, verb, body, refusal('internal'))
      done()
    },
  )
}

/** How often the cluster may store a request. The messages that say that a call is accepted and over repeat its invitation. */
function timesStored(verb: Verb, body: JsonObject): number {
  if (verb !== 'pub') return verb === 'set' || (verb === 'sub' && body['set'] !== undefined) ? 1 : 0
  const head = body['head'] as JsonObject | null | undefined
  return (head?.['webrtc'] ?? null) === null ? 1 : 3
}

/** Why the session takes no request now that brings so many bytes to be stored. */
function notNow(
  { isLeaving, state, uid, address, deps }: Session,
  bytes: number,
): Refusal | undefined {
  if (isLeaving) return refusal('draining')
  if (deps.requestMemory.isFullFor(address)) {
    deps.metrics.requestsRefusedFull.add()
    return refusal('queue-full')
  }
  if (state !== 'auth') return undefined
  const { table, clock } = deps
  const now = clock.monotonic()
  if (table.admits(uid, now) && table.takes(uid, bytes, now)) return undefined
  deps.metrics.rateLimited.add()
  return refusal('rate-limited')
}

function refuse(session: Session, verb: Verb, body: JsonObject, why: Refusal): void {
  const { answeredBy }: VerbRow = verbs[verb]
  if (answeredBy === 'nobody') return session.deps.metrics.droppedNotes.add()
  const isAboutTopic = answeredBy === 'owner' && session.state !== 'new'
  session.refuse(idOf(body), isAboutTopic ? topicOf(body) : undefined, why)
}

/** A message that cannot be read has no id. */
function unreadable(session: Session, cure: string): void {
  session.refuse(undefined, undefined, malformed(cure))
  session.fault()
}

const faultCures: Readonly<
  Record<Exclude<ClientFault, 'too-large'>, (codec: ClientCodec) => string>
> = {
  'too-deep': () => 'the message has too many levels; nest less',
  'too-many-keys': () => 'the message has too many values; split it',
  malformed: (codec) => (codec === 'json' ? 'this is no JSON' : 'this is no MessagePack'),
  'not-finite': () => 'JSON cannot carry NaN and Infinity; send null or a text',
  'key-not-text': () => 'the keys of a map are texts; write numbers as texts there',
  extension: () =>
    'of the extensions of MessagePack only times are read; send plain maps and arrays (msgpackr: useRecords: false)',
  'not-an-object': () => 'a message is an object, such as {"hi": {"id": "1", "ver": "0.25"}}',
}

function countFault(session: Session, fault: ClientFault): void {
  const { metrics } = session.deps
  if (fault === 'too-deep') metrics.tooDeep.add()
  else if (fault === 'too-many-keys') metrics.tooManyKeys.add()
  else metrics.malformed.add()
}

/** The id of a body, even if the rest of it is wrong. */
function idOf(body: unknown): string | undefined {
  if (Array.isArray(body)) return firstText(body).id
  if (typeof body !== 'object' || body === null) return undefined
  const id = (body as { id?: unknown }).id
  return typeof id === 'string' && id !== '' ? id : undefined
}

function topicOf(body: JsonObject): string | undefined {
  const topic = body['topic']
  return typeof topic === 'string' && topic !== '' ? topic : undefined
}

/**
 * The bounds of the codec, with this node's limit for the size of a message. Sessions share one
 * object.
 */
function bounds(maxBytes: number): ClientObjectLimits {
  return maxBytes === clientObjectLimits.maxBytes
    ? clientObjectLimits
    : { ...clientObjectLimits, maxBytes }
}
