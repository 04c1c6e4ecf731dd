import type { Json, PubCommand } from '../../chat/command.ts'
import { isProducerId } from '../../chat/producers.ts'
import { addressOf } from '../addressing.ts'
import type { VerbHandler } from '../dispatch.ts'
import { isRefusal, malformed } from '../refusal.ts'
import { flag, part, shape, text } from '../schema.ts'
import type { ExtraBody, Maybe, NamedBody } from '../schema.ts'
import { scheduling } from './scheduled.ts'
import { attachmentsOf, tooManyFiles } from '../set-parts.ts'
import { membersOf } from '../../wire/json-text.ts'
import { UnparsedJson } from '../../wire/plain-publish.ts'
import { crc32 } from 'node:zlib'
import shortCrc32 from 'crc-32'

interface PubBody extends NamedBody {
  noecho?: Maybe<boolean>
  head?: Maybe<{ readonly [key: string]: Json }>
  content?: Json | UnparsedJson
}

/** Says what `isPub` refuses. */
const shown = shape({ id: text, topic: text, noecho: flag, head: part({}) })

/**
 * Publishes a message (protocol.md 2.8). Head and content are passed on as the JSON text that the
 * client sent. No node parses them, so a number of 64 bits arrives unchanged.
 */
export const pub: VerbHandler = {
  isWellFormed: Object.assign(isPub, { why: shown.why }),
  run(session, body: PubBody, extra, json) {
    const address = addressOf(session, body, extra)
    if (isRefusal(address)) return address
    const now = extra === undefined ? 0 : session.deps.clock.now()
    const isLater = Boolean(extra?.time)
    const key = extra === undefined || isLater ? noKey : keyOf(extra, now)
    if (key === null) return malformed(keyCure)
    const files = attachmentsOf(extra)
    if (files === null) return tooManyFiles
    const written = textsOf(body, json)
    const sender = address.from === session ? '' : session.uid
    const head = headText(written.head, sender, session.level === 'root')
    const { content = 'null' } = written
    const hash = bodyHash(head, content)
    const later = extra && isLater ? scheduling(extra, address, hash, now) : null
    if (later !== null && isRefusal(later)) return later
    const command: PubCommand = {
      kind: 'pub',
      producer: key.producer,
      n: key.n,
      hash,
      head,
      content,
      noecho: body.noecho === true,
      requestHash: key === noKey && body.id ? idHash(body.id) : undefined,
      files: files.files,
    }
    return session.request(address, body, later === null ? command : { ...command, ...later })
  },
}

/** Checked by hand, because this is the busiest verb. */
function isPub(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  const { id, topic, noecho, head } = value as Record<keyof PubBody, unknown>
  if (id !== undefined && id !== null && typeof id !== 'string') return false
  if (topic !== undefined && topic !== null && typeof topic !== 'string') return false
  if (noecho !== undefined && noecho !== null && typeof noecho !== 'boolean') return false
  return head === undefined || head === null || (typeof head === 'object' && !Array.isArray(head))
}

/**
 * The client's own idempotency key (P3): `extra: {producer, n}`. Without one the session is the
 * producer, and the edge numbers its messages. Null if the key is wrong: one half is missing, `n`
 * is below 1, the producer id is malformed, or it lies too far in the future, so that it could
 * retire producers that do not exist yet.
 */
function keyOf(extra: ExtraBody, nowMs: number): { producer: string; n: number } | null {
  const producer = extra.producer ?? ''
  const n = extra.n ?? 0
  if (producer === '' && n === 0) return noKey
  if (!isProducerId(producer, nowMs)) return null
  return Number.isSafeInteger(n) && n >= 1 ? { producer, n } : null
}

const keyCure =
  'extra has both producer and n, or neither. n counts from 1; a producer is made of the time (docs/protocol-extensions.md), which may be 5 minutes ahead at most'
const noKey = { producer: '', n: 0 }

/** Head and content as JSON text. Most messages are a string without a head: their text need not be read again. */
function textsOf(
  { head, content }: PubBody,
  json: string,
): Record<'head' | 'content', string | undefined> {
  if (content instanceof UnparsedJson) return { head: undefined, content: content.text }
  if (typeof content === 'string' && (head === undefined || head === null)) {
    return { head: undefined, content: JSON.stringify(content) }
  }
  const members = membersOf(membersOf(json).get('pub') ?? '{}')
  return { head: members.get('head'), content: members.get('content') }
}

/** Where a forwarded message comes from, as JSON text: a group or a chat with somebody, and its number there. */
const origin = /^"(?:grp|usr|p2p)[\w-]+(?=:)/

/**
 * Only the server writes `sender`: it names who really sent a message on behalf of another user. Of `forwarded` the number
 * is enough. With the name of a group the receivers could join it and read everything, and nobody means that who
 * forwards a message. Clients of goim take `goim.op` for the word of the operator, so it stays only if `isOperator`.
 */
export function headText(
  written: string | undefined,
  sender: string,
  isOperator: boolean,
): string | null {
  if (written === undefined && sender === '') return null
  const members = membersOf(written === undefined || written === 'null' ? '{}' : written)
  const forwarded = members.get('forwarded') ?? ''
  const isNamed = origin.test(forwarded)
  if (isNamed) members.set('forwarded', forwarded.replace(origin, '"'))
  const isPush = !isOperator && dropOperation(members)
  const claimed = members.delete('sender')
  if (sender !== '') members.set('sender', JSON.stringify(sender))
  if (members.size === 0) return null
  const isAsWritten = !claimed && !isNamed && !isPush && sender === ''
  return isAsWritten ? (written ?? null) : objectText(members)
}

/** Takes `goim.op` out of the members of a head. False if there is none. */
function dropOperation(head: Map<string, string>): boolean {
  const text = head.get('goim')
  if (text?.startsWith('{') !== true) return false
  const goim = membersOf(text)
  if (!goim.delete('op')) return false
  if (goim.size === 0) head.delete('goim')
  else head.set('goim', objectText(goim))
  return true
}

function objectText(members: ReadonlyMap<string, string>): string {
  const texts = [...members].map(([key, value]) => `${JSON.stringify(key)}:${value}`)
  return `{${texts.join(',')}}`
}

/** CRC-32, unsigned. For the few characters of an id a call of native code takes longer than the sum. */
function idHash(id: string): number {
  return shortCrc32.str(id) >>> 0
}

/**
 * CRC-32 over the UTF-8 of head and content, unsigned. It distinguishes a repeated publish from
 * another body under the same key. It does not stop people who make two bodies collide in their own
 * conversation. Head is an object or nothing, and content is one JSON value, so no text can move
 * unnoticed from one to the other. The native function is four times as fast as a loop.
 */
export function bodyHash(head: string | null, content: string): number {
  return crc32(content, head === null ? 0 : crc32(head))
}
