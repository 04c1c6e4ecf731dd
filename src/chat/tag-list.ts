import type { ChatLimits } from './entity.ts'
import { clearMark } from './json-merge.ts'
import { isOddlySpelled, normalName } from './spelling.ts'

/** Namespaces that only the server writes (protocol.md 8.7). */
const immutable = ['basic:', 'email:', 'tel:'] as const
const aliasPrefix = 'alias:'
const firstCharacter = /^[\p{L}\p{N}]/u
const wholeTag = /^(?:[a-z][a-z0-9_]{1,15}:)?[\p{L}\p{M}\p{N}\-_+.!?#@ ]{1,96}$/u
const aliasValue = /^[a-z0-9][a-z0-9\-_]{3,23}$/
/** So many characters may become one when a tag is composed. */
const maxComposed = 4

type TagLimits = Pick<ChatLimits, 'maxTagCount' | 'minTagLength' | 'maxTagLength'>

/**
 * A list of tags as it is stored: the first `maxCount`, without surrounding spaces, in lower case,
 * sorted, each once. Invalid tags, and those that are too short or too long, are left out. If the
 * mark is among them there are no tags.
 */
export function normalTags(said: readonly string[], limits: TagLimits): string[] {
  if (said.includes(clearMark)) return []
  const kept = new Set<string>()
  for (const raw of said.slice(0, limits.maxTagCount)) {
    const tag = folded(raw)
    if (tag.length < limits.minTagLength || tag.length > limits.maxTagLength) continue
    if (firstCharacter.test(tag) && wholeTag.test(tag) && !isOddlySpelled(tag)) kept.add(tag)
  }
  return [...kept].sort()
}

/**
 * The tags that a login service gives to a new account, as they are stored. It may give those that only the server writes,
 * whatever characters they have, and these count first. Aliases are left out: nobody has claimed their names.
 */
export function providedTags(said: readonly string[], limits: TagLimits): string[] {
  const all = [...new Set(said.map(folded))]
  const chosen = all.filter((tag) => !isImmutable(tag) && !tag.startsWith(aliasPrefix))
  return [...all.filter(isImmutable), ...normalTags(chosen, limits)]
    .slice(0, limits.maxTagCount)
    .sort()
}

function folded(tag: string): string {
  return normalName(tag.trim())
}

export function isImmutable(tag: string): boolean {
  return immutable.some((prefix) => tag.startsWith(prefix))
}

/** An alias, or an address that its holder has proved. The entity of the name decides who that is. */
export function isUnique(tag: string): boolean {
  return [aliasPrefix, 'email:', 'tel:'].some((prefix) => tag.startsWith(prefix))
}

/** The unique tags that people choose. The entity of each such name decides who holds it. */
export function aliasesOf(tags: readonly string[]): string[] {
  return tags.filter((tag) => tag.startsWith(aliasPrefix))
}

/** What `isAlias` asks, for people. */
export const aliasForm = 'alias: and 4 to 24 small letters, digits, - and _, as alias:lunch'

export function isAlias(tag: string): boolean {
  return tag.startsWith(aliasPrefix) && aliasValue.test(tag.slice(aliasPrefix.length))
}

/** The new list of tags, and who must hear of the change. */
export interface TagChange {
  readonly tags: readonly string[]
  readonly added: readonly string[]
  readonly removed: readonly string[]
}

/** `{set tags}`. Null if tags that only the server writes were added or left out. Those do not count for the limit. */
export function changeTags(
  now: readonly string[],
  said: readonly string[],
  limits: ChatLimits,
): TagChange | null {
  // Up to 0.3.4 those of a login service were stored as it wrote them.
  const fixed = now.filter(isImmutable)
  const longest = maxComposed * Math.max(limits.maxTagLength, ...fixed.map((tag) => tag.length))
  // What is too long for any tag is not folded, which may take seconds. It keeps its place in the list.
  const typed = said.map((tag) => (tag.trim().length > longest ? '' : tag))
  const foldedTags = typed.map(folded)
  const repeated = new Set(foldedTags)
  const foldedFixed = new Set(fixed.map(folded))
  const chosen = typed.filter((_, at) => !foldedFixed.has(foldedTags[at]!))
  const asked = [
    ...normalTags(chosen, limits),
    ...fixed.filter((tag) => repeated.has(folded(tag))), // whatever characters they have
  ].sort()
  const cleared = said.includes(clearMark)
  const tags = cleared ? fixed : asked
  const kept = tags.filter(isImmutable)
  if (kept.length !== fixed.length || kept.some((tag) => !fixed.includes(tag))) return null
  return {
    tags,
    added: tags.filter((tag) => !now.includes(tag)),
    removed: now.filter((tag) => !tags.includes(tag)),
  }
}
