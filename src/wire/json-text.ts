import type { ClientFault, ClientObjectLimits } from './client-codec.ts'

/**
 * Reads JSON text that JSON.parse has already accepted, so nothing is checked twice here. Message
 * content is passed on as text, because JSON.parse changes numbers of more than 53 bits.
 */

const quote = 0x22
const backslash = 0x5c
const comma = 0x2c
const open = 0x7b
const close = 0x7d
const openList = 0x5b
const closeList = 0x5d

/** Counts depth and keys, and stops at the first bound that is broken. */
export function measure(json: string, limits: ClientObjectLimits): ClientFault | null {
  const keys = countKeys(json, limits)
  return typeof keys === 'number' ? null : keys
}

/** The values at all depths, without the outermost. */
export function valuesIn(json: string): number {
  return countKeys(json, { maxDepth: Infinity, maxKeys: Infinity }) as number
}

/** An item of a list counts as a key. */
function countKeys(
  json: string,
  limits: Pick<ClientObjectLimits, 'maxDepth' | 'maxKeys'>,
): number | ClientFault {
  let depth = 0
  let keys = 0
  for (let at = 0; at < json.length; at++) {
    const code = json.charCodeAt(at)
    if (code === quote) at = stringEnd(json, at) - 1
    else if (code === comma) keys++
    else if (code === open || code === openList) {
      if (++depth > limits.maxDepth) return 'too-deep'
      const first = json.charCodeAt(skipSpace(json, at + 1))
      if (first !== close && first !== closeList) keys++
    } else if (code === close || code === closeList) depth--
    if (keys > limits.maxKeys) return 'too-many-keys'
  }
  return keys
}

/**
 * The members of the object in `json`, in their order; each value is the text as it was sent. If a
 * key comes twice the last value counts, as in JSON.parse.
 */
export function membersOf(json: string): Map<string, string> {
  const members = new Map<string, string>()
  let at = skipSpace(json, 0) + 1
  for (;;) {
    at = skipSpace(json, at)
    if (json.charCodeAt(at) !== quote) return members // the closing bracket
    const keyEnd = stringEnd(json, at)
    const start = skipSpace(json, skipSpace(json, keyEnd) + 1)
    const end = valueEnd(json, start)
    const key = json.slice(at + 1, keyEnd - 1)
    const name = key.includes('\\') ? (JSON.parse(json.slice(at, keyEnd)) as string) : key
    members.set(name, json.slice(start, end))
    at = skipSpace(json, end)
    if (json.charCodeAt(at) === comma) at++
  }
}

/**
 * For regular expressions that take JSON text apart: a string, up to the first quote behind an even number of backslashes. The
 * usual pattern needs stack for each escape, and throws at some millions. A message that came as msgpack may have so many.
 */
export const stringPattern = String.raw`"[^]*?(?<!\\)(?:\\\\)*"`

/** Cheap, and also true for whole pairs. */
const surrogate = /\\ud[89a-f]/i
/** An escaped backslash, a whole pair, or (in the group) half of one. */
const pairOrHalf = /\\\\|\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f]..)/gi

/**
 * Half of a surrogate pair becomes U+FFFD. JSON can carry it, as an escape, but UTF-8 cannot. So a node that got a
 * text over a link would have another one than the node of the client.
 */
export function withWholeCharacters(json: string): string {
  if (!surrogate.test(json)) return json
  return json.replace(pairOrHalf, (whole, half?: string) => (half === undefined ? whole : '\ufffd'))
}

/** JSON has four characters of white space, and no other character of JSON has a lower code. */
function skipSpace(json: string, from: number): number {
  let at = from
  while (json.charCodeAt(at) <= 0x20) at++
  return at
}

/** The position behind the closing quote of the string that begins at `from`. */
function stringEnd(json: string, from: number): number {
  let at = from + 1
  // Most strings are short. For long ones the search of the engine is faster.
  for (const near = at + 32; at < near; at++) {
    const code = json.charCodeAt(at)
    if (code === quote) return at + 1
    if (code === backslash) at++
  }
  for (at = json.indexOf('"', at); at >= 0; at = json.indexOf('"', at + 1)) {
    let escapes = 0
    while (json.charCodeAt(at - 1 - escapes) === backslash) escapes++
    if (escapes % 2 === 0) return at + 1
  }
  return json.length // it has no end
}

function valueEnd(json: string, from: number): number {
  let depth = 0
  for (let at = from; ; at++) {
    const code = json.charCodeAt(at)
    if (code === quote) at = stringEnd(json, at) - 1
    else if (code === open || code === openList) depth++
    else if (code === close || code === closeList) depth--
    else if (depth > 0) continue
    else return scalarEnd(json, at)
    if (depth === 0) return at + 1
  }
}

/** Numbers, true, false and null end before a comma, a bracket or white space. */
function scalarEnd(json: string, from: number): number {
  let at = from
  for (;;) {
    const code = json.charCodeAt(at)
    if (!(code > 0x20) || code === comma || code === close || code === closeList) return at
    at++
  }
}
