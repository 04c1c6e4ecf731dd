import type { Json } from './command.ts'
import { isObject } from './json-merge.ts'
import type { UserId } from '../ids/user-id.ts'
import type { StoredMessage } from './message-row.ts'
import type { HistoryPart } from './outcome.ts'

type Sought = Pick<HistoryPart, 'search' | 'from'>

/** Characters of a text to search for. Above: malformed. */
export const maxSearchText = 256
/** Its different words, likewise. Each goes through the whole of each message. */
const maxWords = 32

/**
 * More marks on one letter than any language has. To sort them takes time that grows with their square (UAX #15, 13).
 * The two half-width sound signs of Japanese count as letters, but decompose into marks. A match begins only at the first
 * mark, or each one would count those behind it again.
 */
const longMarks = /(?<![\p{M}\uff9e\uff9f])([\p{M}\uff9e\uff9f]{30})[\p{M}\uff9e\uff9f]+/gu
/** Up to so many characters it is quicker to sort them than to look for such letters. */
const shortText = 256

/**
 * Returns a check whether a message contains all words of `text`, wherever they stand. Case and accents do not matter.
 * `content` is the JSON text of the message. Null: there are no words to search for, or too many.
 */
export function textFinder(text: string): ((content: string) => boolean) | null {
  if (text.length > maxSearchText) return null
  const words = [...new Set(folded(text).split(/\s+/u))].filter((word) => word !== '')
  if (words.length === 0 || words.length > maxWords) return null
  return (content) => {
    const said = folded(readable(JSON.parse(content) as Json))
    return words.every((word) => said.includes(word))
  }
}

/** Returns a check whether a message contains all words of `text`, if there are any, and is from this user. */
export function messageFinder(text: string, from?: UserId): (message: StoredMessage) => boolean {
  const hasWords = textFinder(text)
  return (message) =>
    (from === undefined || message.from === from) && (hasWords?.(message.content) ?? true)
}

/** What a page of history must contain, without what is not asked for. */
export function soughtOf({ search, from }: Sought): Sought {
  return { ...(search === undefined ? {} : { search }), ...(from === undefined ? {} : { from }) }
}

/** What people read of a message: a text, or that of Drafty with the names of its files (protocol.md 9.1). */
function readable(content: Json): string {
  if (typeof content === 'string') return content
  if (!isObject(content)) return ''
  const { txt, ent } = content
  const names = (Array.isArray(ent) ? ent : []).map((it) => {
    const data = isObject(it) ? it['data'] : undefined
    return isObject(data) ? data['name'] : undefined
  })
  return [txt, ...names].filter((part) => typeof part === 'string').join('\n')
}

/** Accents, and the vowel marks of Hebrew and Arabic. In other scripts, such as those of India, marks make another word. */
const accents =
  /[\u0300-\u036f\u0591-\u05bd\u05bf\u05c1\u05c2\u05c4\u05c5\u05c7\u064b-\u065f\u0670]/g
/** What only shapes a text: soft hyphen, tatweel, joiners, marks of direction, and the choice between sign and emoji. */
const shaping = /[\u00ad\u0640\u200b-\u200f\u2060]|\ufe0e|\ufe0f/g
/** Small letters and signs that Unicode does not take apart, and what people type for them. */
const plainLetters: Readonly<Record<string, string>> = {
  ß: 'ss',
  ς: 'σ',
  ı: 'i',
  ł: 'l',
  ø: 'o',
  đ: 'd',
  ð: 'd',
  ħ: 'h',
  æ: 'ae',
  œ: 'oe',
  '‘': "'",
  '’': "'",
  ʼ: "'",
  '“': '"',
  '”': '"',
  '„': '"',
  '\u06cc': '\u064a', // Persian and Arabic yeh
  '\u06a9': '\u0643', // and kaf
}
const specialLetters = new RegExp(`[${Object.keys(plainLetters).join('')}]`, 'g')

/** The chat page marks what was found by the same rule (`web/found.js`). */
function folded(text: string): string {
  // Most texts are plain, and then this is all.
  // eslint-disable-next-line no-control-regex
  if (/^[\u0000-\u007f]*$/.test(text)) return text.toLowerCase()
  const safe = text.length > shortText ? text.replaceAll(longMarks, '$1') : text
  return safe
    .normalize('NFKD')
    .replaceAll(accents, '')
    .replaceAll(shaping, '')
    .toLowerCase()
    .replaceAll(specialLetters, (letter) => plainLetters[letter]!)
}
