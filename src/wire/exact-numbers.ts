import type { JsonObject } from './client-codec.ts'
import { stringPattern, withWholeCharacters } from './json-text.ts'

/**
 * Descriptions and payloads of notes are read and merged as values, and JavaScript would round their long
 * numbers (ids of 64 bits, say). So such a number is kept as text behind this mark, and becomes a number
 * again when it is written for a client. U+FDD0 is no character: Unicode leaves it to programs for their
 * own use. Clients may write it all the same. A text that would look like a kept number gets one more mark
 * in front, and loses that when it is written. All other texts stay as they are.
 */
const mark = '\ufdd0'

/** True for every text with a number that could be rounded. Cheap, and sometimes true without need. */
const suspicious = /[\d.]{16}|\d[eE][-+]?\d{3}|\ufdd0|\\ufdd0/i
/** Strings, keys with their colon, and numbers. The text is valid JSON. */
const token = new RegExp(String.raw`${stringPattern}(?:\s*:)?|-?\d[\d.eE+-]*`, 'g')
const number = String.raw`-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d+)?`
const likeKeptNumber = new RegExp(`^${mark}+${number}$`)
/**
 * A whole string that is a value, with nothing but a number behind its marks. Others may have the mark, too: texts of
 * clients, and a long number in place of a text that has been cut.
 */
const written = new RegExp(String.raw`(?<!\\)"${mark}(${mark}*)(${number})"(?!:)`, 'g')

/** The object in `json`, which JSON.parse has accepted. Null if no number of it needs to be kept. */
export function parseKeepingNumbers(json: string): JsonObject | null {
  if (!suspicious.test(json)) return null
  const kept = json.replace(token, (text) => {
    if (!suspicious.test(text) || text.endsWith(':')) return text
    if (text.startsWith('"')) {
      return likeKeptNumber.test(JSON.parse(text) as string) ? `"${mark}${text.slice(1)}` : text
    }
    return String(Number(text)) === text ? text : `"${mark}${text}"`
  })
  return JSON.parse(kept) as JsonObject
}

/** The values of these JSON texts. Long numbers keep their digits. */
export function asWritten(texts: {
  readonly head: string | null
  readonly content: string | null
}) {
  const read = (text: string | null): unknown =>
    text === null ? null : (parseKeepingNumbers(text) ?? JSON.parse(text))
  return { head: read(texts.head), content: read(texts.content) }
}

/**
 * The request in `json` with values that all nodes see alike: long numbers are kept, and half a character is U+FFFD, since
 * links cannot carry it. `parsed`: what JSON.parse has made of it.
 */
export function requestValues<T>(json: string, parsed: T): T | JsonObject {
  const whole = withWholeCharacters(json)
  return parseKeepingNumbers(whole) ?? (whole === json ? parsed : (JSON.parse(whole) as T))
}

/** For texts that clients did not send as JSON. */
export function withoutMark(text: string): string {
  return text.replaceAll(mark, '')
}

/** JSON text for clients, with the numbers as they were written. */
export function writeKeptNumbers(value: unknown): string {
  return withKeptNumbers(JSON.stringify(value))
}

/** The same for text that JSON.stringify, or something like it, has made. */
export function withKeptNumbers(json: string): string {
  if (!json.includes(mark)) return json
  return json.replace(written, (_, marks: string, digits: string) =>
    marks === '' ? digits : `"${marks}${digits}"`,
  )
}
