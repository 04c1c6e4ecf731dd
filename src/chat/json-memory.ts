import type { Json } from './command.ts'

/*
 * Descriptions and requests are held as values, and those take far more memory than their text: `{}` has two bytes, and takes 64.
 * So bounds of memory count values, too. The sizes here are the worst that were measured with Node 20 to 26.
 */

/** A value with a key that no other object has, bytes. */
export const valueBytes = 160
/** An object with small numbers as keys, bytes. It gets a place for each number up to its keys when it is merged, or comes over a link. */
const numberedBytes = 32 * 1024
/** Such objects in one request, and in one description. Above: refused. */
export const maxNumbered = 32
export const numberedCure = `at most ${maxNumbered} objects may have numbers below 10000 as keys; use lists, or put a letter in front`

const smallNumber = /^\d{1,4}$/
/** With one of these, each character of a text takes two bytes. */
const wideCharacter = /[\u0100-\uffff]/

export interface JsonSize {
  /** At all depths, without the outermost. */
  values: number
  /** Objects that have a number below 10,000 as a key. */
  numbered: number
  /** Characters of its texts and keys. */
  chars: number
  /** The memory that it takes beyond the bytes of its text. */
  extraBytes: number
}

export function jsonSize(value: Json | undefined): Readonly<JsonSize> {
  const size = { values: 0, numbered: 0, chars: 0, extraBytes: 0 }
  addTo(size, value)
  size.extraBytes += size.values * valueBytes + size.numbered * numberedBytes
  return size
}

function addTo(size: JsonSize, value: Json | undefined): void {
  if (typeof value === 'string') size.chars += value.length
  if (typeof value === 'string' && wideCharacter.test(value)) size.extraBytes += value.length
  if (typeof value !== 'object' || value === null) return
  const keys = Array.isArray(value) ? [] : Object.keys(value)
  // Numbers come first among the keys, the smallest in front.
  if (smallNumber.test(keys[0] ?? '')) size.numbered++
  for (const key of keys) size.chars += key.length
  for (const inner of Object.values(value)) {
    size.values++
    addTo(size, inner as Json)
  }
}
