import { normalName } from './spelling.ts'
import { isAlias } from './tag-list.ts'

/** Length of a query, in UTF-16 units, and its terms. More: nothing is found, unless it is an address book. */
export const maxQueryLength = 1_024
export const maxTerms = 32
/** The same for an address book, which has only e-mail addresses and phone numbers. More: nothing is found. */
const maxBookLength = 64 * 1_024
export const maxBookTerms = 1_024

/** A term, as the tags for which it may stand. The first is the term as it was written. */
export type SearchTerm = readonly string[]

/** What somebody searches for (protocol.md 8.8). */
export interface SearchQuery {
  /** A hit must have all of them. */
  readonly and: readonly SearchTerm[]
  /** If `and` is empty, a hit must have one of them. Otherwise they only raise its rank. */
  readonly or: readonly SearchTerm[]
}

interface Token {
  readonly text: string
  /** True if a comma stands before it. */
  readonly afterComma: boolean
  beforeComma: boolean
}

/**
 * Reads a query. Spaces separate terms that must all match, commas separate alternatives, and
 * quotes keep spaces inside a term. Null for a mistake, or if there is nothing to search for.
 * `callingCode`: that of the country for phone numbers without `+`.
 */
export function parseSearch(text: string, callingCode = '1'): SearchQuery | null {
  if (text.length > maxBookLength) return null
  const tokens = tokenize(normalName(text))
  if (tokens === null || tokens.length === 0) return null
  if (tokens.length > maxTerms || text.length > maxQueryLength) {
    return addressBook(tokens, callingCode)
  }
  const and: SearchTerm[] = []
  const or: SearchTerm[] = []
  for (const token of tokens) {
    const list = token.afterComma || token.beforeComma ? or : and
    list.push(rewrite(token.text, callingCode))
  }
  return { and, or }
}

/** An app looks for everybody whom its user knows: one of many addresses must match. */
function addressBook(tokens: readonly Token[], callingCode: string): SearchQuery | null {
  if (tokens.length > maxBookTerms) return null
  // The last way to write an address is the tag of its owner.
  const or = tokens.map(({ text }) => rewrite(text, callingCode).slice(-1))
  const isBook = or.every(([tag = '']) => /^(email|tel):.{1,100}$/.test(tag))
  return isBook ? { and: [], or } : null
}

/** All tags that a hit may have, each once. */
export function tagsInQuery(query: SearchQuery): string[] {
  return [...new Set([...query.and, ...query.or].flat())]
}

/**
 * A query for one complete tag, which asks whether the tag is free: `prefix:value`, or an alias without its prefix, as
 * the Android app sends it. Null for other queries.
 */
export function uniqueTag(text: string): string | null {
  const tag = normalName(text.trim())
  if (isAlias(`alias:${tag}`)) return `alias:${tag}`
  return prefixed.test(tag) && tag.length <= maxQueryLength ? tag : null
}

const prefixed = /^[a-z][a-z0-9_]{1,15}:[^\s:,"]+$/
/** Only the first dot of the host can be the one that is asked for. To try each takes time that grows with their square. */
const email = /^[^\s@:,"]+@[^\s@:,"][^\s@:,".]*\.[^\s@:,"]+$/
const phone = /^\+?[0-9][0-9\-().]{5,18}$/
/** E.164 has at most 15 digits, including the calling code. No subscriber has fewer than 7. */
const leastDigits = 7
const mostDigits = 15

function tokenize(text: string): Token[] | null {
  const tokens: Token[] = []
  let comma = false
  let at = 0
  while (at < text.length) {
    const char = text.charAt(at)
    if (char === ' ' || char === '\t') at++
    else if (char === ',') {
      if (comma) return null // two commas in a row
      comma = true
      const before = tokens[tokens.length - 1]
      if (before !== undefined) before.beforeComma = true
      at++
    } else {
      const end = char === '"' ? text.indexOf('"', at + 1) : wordEnd(text, at)
      if (end < 0) return null // the quote is not closed
      const word = char === '"' ? text.slice(at + 1, end).trim() : text.slice(at, end)
      if (char !== '"' && word.includes('"')) return null // a quote inside a word
      at = char === '"' ? end + 1 : end
      if (char === '"' && at < text.length && !isSeparator(text.charAt(at))) return null
      if (word !== '') tokens.push({ text: word, afterComma: comma, beforeComma: false })
      comma = false
    }
  }
  return tokens
}

function wordEnd(text: string, from: number): number {
  let at = from
  while (at < text.length && !isSeparator(text.charAt(at))) at++
  return at
}

function isSeparator(char: string): boolean {
  return char === ' ' || char === '\t' || char === ','
}

/** A plain word may also be a login or an alias, and an address or number may belong to a user. */
function rewrite(term: string, callingCode: string): SearchTerm {
  if (prefixed.test(term)) {
    return term.startsWith('email:') ? [...new Set([term, withAsciiHost(term)])] : [term]
  }
  if (email.test(term)) return [term, `email:${withAsciiHost(term)}`]
  const number = phone.test(term) ? e164(term, callingCode) : null
  const mayBeName = !term.includes(' ') && !term.startsWith('+')
  const names = mayBeName ? [`basic:${term}`, `alias:${term}`] : []
  return [term, ...names, ...(number === null ? [] : [`tel:${number}`])]
}

/** Proved addresses are stored so: `müller.de` as `xn--mller-kva.de`. No tag has a longer host, and those take long. */
function withAsciiHost(address: string): string {
  return address.replace(/(?<=@)[^@]{1,96}$/, (host) =>
    /\P{ASCII}/u.test(host) ? (URL.parse(`http://${host}`)?.hostname ?? host) : host,
  )
}

function e164(term: string, callingCode: string): string | null {
  const digits = term.replaceAll(/[^0-9]/g, '')
  const whole = term.startsWith('+') ? digits : callingCode + digits.replace(/^0/, '')
  return whole.length >= leastDigits && whole.length <= mostDigits ? `+${whole}` : null
}
