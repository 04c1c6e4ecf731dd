import { ownJson } from '../limits.ts'
import type { Json } from './command.ts'
import { jsonSize, maxNumbered } from './json-memory.ts'

/** "Clear this value" on the wire (protocol.md 2.1). JSON null means "no change". */
export const clearMark = '\u2421'

/** Depth of a description. Above: refused as malformed before anything recurses into it. */
export const maxJsonDepth = 32
/** Bytes of a description as JSON, after merging. Above: refused as too large. */
export const maxJsonBytes = 512 * 1024
/** Its values at all depths, likewise: as many as one request may have. Each change copies them all. */
const maxJsonValues = 8_192

/**
 * Merges public, private, trusted and aux (protocol.md 5.7): objects are merged at every depth,
 * arrays and scalars replace, null is ignored, and the mark clears. The result shares unchanged
 * parts with `base` but nothing with `change`, and a merged object never contains the mark as a value.
 */
export function mergeJson(base: Json | undefined, change: Json | undefined): Json | undefined {
  if (change === undefined || change === null) return base
  if (change === clearMark) return undefined
  if (!isObject(change)) return ownJson(change)
  const out: { [key: string]: Json } = isObject(base) ? { ...base } : {}
  for (const key of Object.keys(change)) {
    if (key === '__proto__') continue
    const value = change[key]
    const merged = mergeJson(Object.hasOwn(out, key) ? out[key] : undefined, value)
    if (merged === undefined) delete out[key]
    else out[key] = merged
  }
  return out
}

/** True if a client's value may be merged: it is neither too deep nor too long by itself. */
export function acceptable(value: Json | undefined): boolean {
  return value === undefined || depthWithin(value, maxJsonDepth)
}

/** `before`: what was there. It may be from before values and bytes were counted, and may then become smaller. */
export function isTooLong(value: Json | undefined, before: Json | undefined): boolean {
  if (typeof value !== 'object' && typeof value !== 'string') return false
  const { values, numbered } = jsonSize(value)
  if (values > maxJsonValues && values > jsonSize(before).values) return true
  if (numbered > maxNumbered && numbered > jsonSize(before).numbered) return true
  const bytes = jsonBytes(value)
  return bytes > maxJsonBytes && bytes > jsonBytes(before)
}

const encoder = new TextEncoder()

export function jsonBytes(value: Json | undefined): number {
  return value === undefined ? 0 : encoder.encode(JSON.stringify(value)).length
}

export function isObject(value: Json | undefined): value is { readonly [key: string]: Json } {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

export function sameJson(a: Json | undefined, b: Json | undefined): boolean {
  return a === b || JSON.stringify(a) === JSON.stringify(b)
}

/** True for values that are left out of answers (protocol.md 2.1). */
export function isEmpty(value: Json | undefined): boolean {
  if (value === undefined || value === null || value === '' || value === 0) return true
  if (value === false) return true
  return typeof value === 'object' && Object.keys(value).length === 0
}

/** Sets `key` unless the value is empty. */
export function put(to: { [key: string]: Json }, key: string, value: Json | undefined): void {
  if (value !== undefined && !isEmpty(value)) to[key] = value
}

function depthWithin(value: Json, left: number): boolean {
  if (typeof value !== 'object' || value === null) return true
  if (left === 0) return false
  for (const inner of Object.values(value)) if (!depthWithin(inner as Json, left - 1)) return false
  return true
}
