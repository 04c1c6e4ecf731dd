import type { AuthLevel, Json } from '../chat/command.ts'
import type { CtrlPart } from '../chat/replies.ts'
import type { DataEvent, InfoEvent, PresEvent } from '../chat/event.ts'
import { ctrlText, errors } from '../errors.ts'
import type { ErrorCode } from '../errors.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { clientTopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { writeKeptNumbers } from '../wire/exact-numbers.ts'
import { membersOf } from '../wire/json-text.ts'
import { ServerMessage } from './server-message.ts'
import { timeText, withTimes } from './times.ts'

/**
 * Server messages as JSON text. Built by hand where one goes out per message, because content and
 * head are JSON text already; order of keys is for people who read traces. JSON leaves out what is undefined.
 */

/** The receiver, whose names for topics are used. */
export interface Reader {
  readonly uid: UserId
  readonly level: AuthLevel
  readonly asChan: boolean
}

/** `topic`: by the client's name. Undefined for a ctrl about no topic. */
export interface Addressee {
  readonly id: string | undefined
  readonly topic: string | undefined
}

type Params = { readonly [key: string]: Json } | undefined

export function ctrlMessage(
  to: Addressee,
  code: number,
  ts: number,
  params?: Params,
  text?: string,
): ServerMessage {
  const body = {
    id: to.id,
    topic: to.topic,
    code,
    text: text ?? ctrlText(code),
    params: params === undefined ? undefined : withTimes(params as Json),
    ts: timeText(ts),
  }
  return new ServerMessage(`{"ctrl":${writeKeptNumbers(body)}}`)
}

/** An answer as the rules gave it. */
export function replyMessage(to: Addressee, reply: CtrlPart, ts: number): ServerMessage {
  const { code, text, error, params } = reply
  return ctrlMessage(to, code, ts, error === undefined ? params : named(error, params), text)
}

/** Says that a request failed, and why. */
export function errorMessage(
  to: Addressee,
  error: ErrorCode,
  ts: number,
  params?: Params,
): ServerMessage {
  const { ctrl, text } = errors[error]
  return ctrlMessage(to, ctrl, ts, named(error, params), text)
}

/** Part of an answer did not come before the deadline. The request only read, so it changed nothing. */
export function noOwnerMessage(to: Addressee, ts: number): ServerMessage {
  return errorMessage(to, 'no-owner', ts)
}

/**
 * From 500 on, the code alone does not say whether the request may have been carried out. So the
 * error is named.
 */
function named(error: ErrorCode, params: Params): Params {
  return errors[error].ctrl < 500 ? params : { ...params, error }
}

/**
 * Separate from replyMessage because it is sent tens of thousands of times per second.
 * `repeated`: an earlier call of the API has stored it. Clients never get that.
 */
export function acceptedMessage(
  to: Addressee,
  seq: number,
  ts: number,
  repeated = false,
): ServerMessage {
  const topic = to.topic ?? ''
  if (topic !== accepted.topic) {
    accepted.topic = topic
    accepted.middle = `"topic":${quoted(topic)},"code":202,"text":"accepted","params":{"seq":`
  }
  if (ts !== accepted.ts) {
    accepted.ts = ts
    accepted.end = ['},"ts":"', timeText(ts), '"}}'].join('')
  }
  const start = to.id === undefined ? '{"ctrl":{' : `{"ctrl":{"id":${quoted(to.id)},`
  return new ServerMessage(
    `${start}${accepted.middle}${seq}${repeated ? ',"repeated":true' : ''}${accepted.end}`,
  )
}

/** The parts of the last such answer, which the others of its commit share. `join` makes one piece, where `+` makes a tree. */
const accepted = { topic: null as string | null, middle: '', ts: Number.NaN, end: '' }

/** As JSON.stringify, which takes long to begin. */
function quoted(text: string): string {
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code < 0x23 || code === 0x5c || code > 0x7e) return JSON.stringify(text)
  }
  return `"${text}"`
}

export function metaMessage(to: Addressee, part: string, value: Json, ts: number): ServerMessage {
  const body = {
    id: to.id,
    topic: to.topic,
    ts: timeText(ts),
    [part]: withTimes(value, part),
  }
  return new ServerMessage(`{"meta":${writeKeptNumbers(body)}}`)
}

/**
 * `topic`: by the reader's name. `anonymous`: readers of channels do not see who wrote.
 * `reactions`: as the reader sees them.
 */
export function dataMessage(
  topic: string,
  data: DataLike,
  anonymous: boolean,
  reactions?: Json,
): ServerMessage {
  const react = reactions === undefined ? '' : `,"react":${JSON.stringify(reactions)}`
  const from = data.from === '' || anonymous ? '' : `"from":"${data.from}",`
  const shown = anonymous ? withoutSender(data.head) : data.head
  const head = shown === null ? '' : `"head":${shown},`
  return new ServerMessage(
    `{"data":{"topic":"${topic}",${from}"ts":"${timeText(data.ts)}","seq":${data.seq},${head}"content":${data.content}${react}}}`,
  )
}
export type DataLike = Pick<DataEvent, 'seq' | 'from' | 'ts' | 'head' | 'content'>

/** `sender` names who has written for another user. Only the server writes it, and always so (session/verbs/pub.ts). */
function withoutSender(head: string | null): string | null {
  if (head === null || !head.includes('"sender"')) return head
  const members = membersOf(head)
  if (!members.delete('sender')) return head
  const texts = [...members].map(([key, value]) => `${JSON.stringify(key)}:${value}`)
  return texts.length === 0 ? null : `{${texts.join(',')}}`
}

/**
 * An extension: says whether the topic's messages are pushed or pulled from now on. The client has
 * everything up to `seq`.
 */
export function modeMessage(topic: string, what: 'push' | 'pull', seq: number): ServerMessage {
  return new ServerMessage(JSON.stringify({ pres: { topic, what, seq } }))
}

/** Messages that a resuming client will not see because they were deleted; half-open. */
export function deletedMessage(
  topic: string,
  spans: readonly (readonly [number, number])[],
  ts: number,
): ServerMessage {
  const delseq = spans.map(([low, hi]) => (hi === low + 1 ? { low } : { low, hi }))
  return new ServerMessage(JSON.stringify({ meta: { topic, ts: timeText(ts), del: { delseq } } }))
}

/** `onMe`: sent on the reader's `me`, with the topic as src. */
export function infoMessage(
  topic: TopicName,
  info: InfoEvent,
  reader: Reader,
  onMe: boolean,
): ServerMessage {
  const name = clientTopicName(topic, reader.uid, reader.asChan)
  const { from, what, seq, event, payload } = info
  if (latest.event === info && latest.name === name && latest.onMe === onMe) return latest.message
  const about = onMe ? `"topic":"me","src":"${name}"` : `"topic":"${name}"`
  const who = from === '' ? '' : `,"from":"${from}"`
  const number = seq > 0 ? `,"seq":${seq}` : ''
  const isPlain = event === undefined && payload === undefined
  const end = isPlain ? '}' : `,${writeKeptNumbers({ event, payload }).slice(1)}`
  const json = `{"info":{${about}${who},"what":${quoted(what)}${number}${end}}`
  latest = { event: info, name, onMe, message: new ServerMessage(json) }
  return latest.message
}

/** All who know the topic by the same name get the same `{info}`, one after the other, and so share its bytes. */
let latest = { event: {}, name: '', onMe: false, message: new ServerMessage('') }

/**
 * `onMe`: sent on the reader's `me`. The `src` on a user's own topic may be any topic of the user.
 */
export function presMessage(
  topic: TopicName,
  pres: PresEvent,
  reader: Reader,
  onMe: boolean,
): ServerMessage {
  const src = srcOf(topic, pres, reader, onMe)
  const actor = actorOf(topic, pres, reader)
  // On `me` the SDK reads a missing act as "I did it", so there act stays even if it equals src
  // (protocol.md 12.4).
  const act = actor === reader.uid || (!onMe && actor === src) ? undefined : actor
  const tgt = pres.tgt === reader.uid || pres.tgt === src ? undefined : pres.tgt
  const ua = pres.ua === '' ? undefined : pres.ua
  const body = {
    topic: onMe ? 'me' : clientTopicName(topic, reader.uid, reader.asChan),
    src,
    what: pres.what,
    ua,
    seq: pres.seq,
    id2: pres.id2,
    val: pres.id2 === undefined ? ua : pres.val,
    clear: pres.clear,
    delseq: pres.delseq,
    tgt,
    act,
    dacs: pres.dacs,
  }
  return new ServerMessage(`{"pres":${JSON.stringify(body)}}`)
}

/** Readers of a channel do not learn who writes there. For them it is the channel. */
function actorOf(
  topic: TopicName,
  { act }: PresEvent,
  { uid, asChan }: Reader,
): string | undefined {
  return asChan && act !== undefined && act !== uid ? clientTopicName(topic, uid, true) : act
}

function srcOf(
  topic: TopicName,
  pres: PresEvent,
  reader: Reader,
  onMe: boolean,
): string | undefined {
  if (pres.src === undefined) {
    return onMe && pres.to === 'watchers'
      ? clientTopicName(topic, reader.uid, reader.asChan)
      : undefined
  }
  if (pres.src === 'me') return 'me'
  const named = pres.src as TopicName
  // A user's name is also the name of their `me`. As a src it means the person.
  return named.startsWith('usr') ? named : clientTopicName(named, reader.uid, pres.srcChan)
}
