/**
 * Base64url without padding (RFC 4648 section 5), for the two sizes that names have: 8 bytes in 11
 * characters, and 16 bytes in 22. Every message is read with it, so it works on the text itself, 32
 * bits at a time, and allocates nothing.
 */
const alphabet = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'

const invalid = 0xff

/**
 * Six bits for each character code; `invalid` for codes outside the alphabet. Nothing writes to it
 * after the start.
 */
const sixBits = new Uint8Array(128).fill(invalid)
for (let value = 0; value < 64; value++) sixBits[alphabet.charCodeAt(value)] = value

/** True if text[from..to) has only characters of the alphabet. */
export function isBase64url(text: string, from: number, to: number): boolean {
  for (let at = from; at < to; at++) {
    const code = text.charCodeAt(at)
    if (code > 127 || sixBits[code] === invalid) return false
  }
  return true
}

/**
 * Returns `text` with its last character in canonical form: the `spare` low bits of that character
 * carry nothing, so they are cleared. `text` must end with a character of the alphabet.
 */
export function canonicalEnd(text: string, spare: number): string {
  const value = sixBits[text.charCodeAt(text.length - 1)]!
  const kept = (value >>> spare) << spare
  return kept === value ? text : text.slice(0, -1) + alphabet.charAt(kept)
}

/**
 * Reads 32 bits, big-endian and unsigned. `bit` counts from the first character, which is at
 * `from`.
 */
export function wordAt(text: string, from: number, bit: number): number {
  const skip = bit % 6
  let at = from + (bit - skip) / 6
  let word = 0
  for (let shift = 26 + skip; shift > -6; shift -= 6) {
    const value = sixBits[text.charCodeAt(at++)]!
    word |= shift >= 0 ? value << shift : value >>> -shift
  }
  return word >>> 0
}

/** Two words or four, of 32 bits each. */
type Words = readonly [number, number] | readonly [number, number, number, number]

/**
 * Writes the words, big-endian, as text behind `prefix`: 11 characters for two words, 22 for four. The result is one piece. Of
 * texts that are joined with `+` V8 makes a tree, and each map that has it as a key then compares it the slow way.
 */
export function wordsToText(prefix: string, words: Words): string {
  const codes: number[] = []
  for (let at = 0; at < prefix.length; at++) codes.push(prefix.charCodeAt(at))
  let bits = 0
  let held = 0
  for (const word of words) {
    for (let shift = 24; shift >= 0; shift -= 8) {
      bits = ((bits << 8) | ((word >>> shift) & 0xff)) & 0x3fff // fewer than 6 bits are left over
      held += 8
      for (; held >= 6; held -= 6) codes.push(alphabet.charCodeAt((bits >>> (held - 6)) & 0x3f))
    }
  }
  // Neither 64 nor 128 is a multiple of 6, so the last character carries only four or two bits.
  codes.push(alphabet.charCodeAt((bits << (6 - held)) & 0x3f))
  return String.fromCharCode(...codes)
}

/** Reverses the four bytes of a word. */
export function swapBytes(word: number): number {
  return ((word << 24) | ((word & 0xff00) << 8) | ((word >>> 8) & 0xff00) | (word >>> 24)) >>> 0
}
