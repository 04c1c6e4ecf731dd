import { plainText } from '../chat/plain-text.ts'
import { ownJson } from '../limits.ts'
import type { DataObject } from '../session/client-protocol.ts'

/** What KIM calls the content of a message. */
export interface KimContent {
  /** 1 text, 2 picture, 3 voice, 4 video. */
  readonly type: number
  readonly body: string
  readonly extra: string
}

/** The attachments of Tinode's format that KIM has types for. */
const attachments: Readonly<Record<number, string>> = { 2: 'IM', 3: 'AU', 4: 'VD' }
const mimes: Readonly<Record<number, string>> = { 2: 'image/jpeg', 3: 'audio/mpeg', 4: 'video/mp4' }

/** The fields of a `{pub}`. A picture is one for Tinode's clients, too, if its body is a link. */
export function kimPublishOf({ type, body, extra }: KimContent): {
  head?: object
  content: unknown
} {
  const isText = type <= 1
  const kim = { ...(isText ? {} : { type }), ...(extra === '' ? {} : { extra }) }
  const own = Object.keys(kim).length === 0 ? {} : { kim }
  const entity = attachments[type]
  if (entity === undefined || !/^(https?:\/)?\/\S+$/.test(body)) {
    return { ...(Object.keys(own).length === 0 ? {} : { head: own }), content: body }
  }
  const data = { mime: mimes[type], ref: body }
  const content = { txt: ' ', fmt: [{ at: 0, len: 1, key: 0 }], ent: [{ tp: entity, data }] }
  return { head: { mime: 'text/x-drafty', ...own }, content }
}

interface Entity {
  readonly tp?: string
  readonly data?: { readonly [name in 'ref' | 'val' | 'mime']?: unknown }
}

/** The same backwards, also for what people wrote with other clients. */
export function kimContentOf({ head, content }: DataObject): KimContent {
  const kim = (head?.['kim'] ?? {}) as { readonly type?: unknown; readonly extra?: unknown }
  const extra = typeof kim.extra === 'string' ? kim.extra : ''
  const type = isInt32(kim.type) ? kim.type : 1
  if (typeof content === 'string') return { type, body: content, extra }
  const { txt, ent } = (content ?? {}) as { readonly txt?: unknown; readonly ent?: unknown }
  const isAlone = typeof txt === 'string' && txt.trim() === '' && Array.isArray(ent)
  const [only] = isAlone && ent.length === 1 ? (ent as readonly (Entity | null)[]) : []
  const own = Object.keys(attachments).find((one) => attachments[Number(one)] === only?.tp)
  const link = own === undefined ? '' : linkOf(only as Entity)
  if (link !== '') return { type: Number(own), body: link, extra }
  return { type: 1, body: plainText(content) ?? JSON.stringify(content), extra }
}

function isInt32(value: unknown): value is number {
  return typeof value === 'number' && (value | 0) === value
}

/** Small pictures stand in the message itself. */
function linkOf({ data }: Entity): string {
  const { ref, val, mime } = data ?? {}
  if (typeof ref === 'string') return ref
  return typeof val === 'string' && typeof mime === 'string' ? `data:${mime};base64,${val}` : ''
}

/** The content with at most `length` characters in body and extra together. Each may have half, and what the other leaves. */
export function cutTo(length: number, { type, body, extra }: KimContent): KimContent {
  const kept = cut(extra, Math.max(length / 2, length - body.length))
  return { type, body: cut(body, length - kept.length), extra: kept }
}

function cut(text: string, length: number): string {
  return text.length <= length ? text : `${text.slice(0, length - 1)}…`
}

/** A message without head and content, which may take much memory. */
export function withoutContent({ topic, from, ts, seq }: DataObject): DataObject {
  return { topic, ...(from === undefined ? {} : { from }), ts, seq, content: null }
}

/** A message that says the same to KIM's clients, if it is cut to `length`, and holds nothing else. */
export function convertedTo(length: number, data: DataObject): DataObject {
  const { type, body, extra } = cutTo(length, kimContentOf(data))
  const head = { kim: { type, extra: ownJson(extra) } }
  return { ...withoutContent(data), head, content: ownJson(body) }
}
