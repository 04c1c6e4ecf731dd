import { isUtf8 } from 'node:buffer'
import { membersOf } from '../wire/json-text.ts'
import type { DataObject, InfoObject, ParsedMessage } from '../session/client-protocol.ts'
import { goimOperations, writeFrame } from './frames.ts'
import { isInt32 } from './auth.ts'

/** What of a message only goim's clients need, under `head.goim`. */
interface GoimHead {
  /** The operation with which it was pushed. */
  readonly op?: number
  /** The content is base64 of the body, which was no text. */
  readonly base64?: true
}

/** The fields of a `{pub}` for the body of a frame. `operation`: 0 for what a client sends itself. */
export function publishOf(
  body: Buffer,
  operation = 0,
): { head?: { readonly goim: GoimHead }; content: string } {
  const isText = isUtf8(body)
  const goim: GoimHead = {
    ...(operation === 0 ? {} : { op: operation }),
    ...(isText ? {} : { base64: true }),
  }
  const head = Object.keys(goim).length === 0 ? {} : { head: { goim } }
  return { ...head, content: body.toString(isText ? 'utf8' : 'base64') }
}

/** The operation with which a goim client gets the message. */
export function operationOf({ head }: DataObject): number {
  const { op } = goimHead(head)
  return isInt32(op) ? op : goimOperations.message
}

/** A push that is stored nowhere: the payload of an `{info}` for this event. */
export const pushEvent = 'goim'

/** What pushes to connections hold (docs/protocol-extensions.md). */
export function livePushOf(
  op: number,
  body: Buffer,
): { op: number; text: string; base64: boolean } {
  const isText = isUtf8(body)
  return { op, text: body.toString(isText ? 'utf8' : 'base64'), base64: !isText }
}

/**
 * Null: this is for other clients. Members can send the same as a `{note}`, but that always says who they are: readers of a
 * channel, who are told no senders, get no notes (edge/fan-out.ts).
 */
export function pushIn(info: InfoObject): { op: number; body: Buffer } | null {
  const { from, what, event, payload } = info
  if (from !== undefined || what !== 'data' || event !== pushEvent) return null
  const { op, text, base64 } = (payload ?? {}) as Partial<ReturnType<typeof livePushOf>>
  if (!isInt32(op) || typeof text !== 'string') return null
  return { op, body: Buffer.from(text, base64 === true ? 'base64' : 'utf8') }
}

export function pushOf(message: ParsedMessage, data: DataObject, isWebSocket: boolean): Buffer {
  return framePush(operationOf(data), bodyOf(message, data), isWebSocket)
}

/** A message as it is pushed: a frame on TCP, a batch of one frame on a WebSocket. */
export function framePush(operation: number, body: Buffer, isWebSocket: boolean): Buffer {
  const push = { version: 1, sequence: 0 }
  const frame = writeFrame({ ...push, operation, body })
  return isWebSocket ? writeFrame({ ...push, operation: goimOperations.batch, body: frame }) : frame
}

function bodyOf({ json }: ParsedMessage, { head, content }: DataObject): Buffer {
  if (typeof content === 'string') {
    return Buffer.from(content, goimHead(head).base64 === true ? 'base64' : 'utf8')
  }
  // The text of the server message has all digits of long numbers.
  return Buffer.from(membersOf(membersOf(json).get('data') ?? '{}').get('content') ?? 'null')
}

function goimHead(head: DataObject['head']): GoimHead {
  const goim = head?.['goim']
  return typeof goim === 'object' && goim !== null ? goim : {}
}
