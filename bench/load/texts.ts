import { createHash } from 'node:crypto'
import { payload } from './payload.ts'

/**
 * What bodies are made of. `letters` repeats ten letters, so a store that compresses has next to nothing to write. `words` are made
 * up, and a few are frequent, as in a language. `cyrillic` is the same with two bytes for a letter.
 */
export const textKinds = ['letters', 'words', 'cyrillic'] as const
export type TextKind = (typeof textKinds)[number]

/** As `payload`: a body of `bytes` in UTF-8 that carries the number `n`. The same in every run. */
export function bodiesOf(kind: TextKind, bytes: number): (n: number) => string {
  const restBytes = bytes - payload(0, 0).length
  if (kind === 'letters' || restBytes <= 0) return (n) => payload(n, bytes)
  const nextWord = wordsOf(kind === 'words' ? 'a' : 'а')
  const texts = Array.from({ length: Math.ceil(allBytes / bytes) }, () => {
    const text = Buffer.alloc(restBytes, ' ')
    for (let at = 0; at < restBytes; at++) at += text.write(nextWord(), at)
    return text.toString()
  })
  return (n) => payload(n, 0) + texts[n % texts.length]!
}

/** Texts come again after so many bytes, which is more than a store compresses together. */
const allBytes = 1024 * 1024
const vocabulary = 10_000

/** Draws words of the 26 letters from `first` on. The r-th word comes in proportion to 1 / r (Zipf's law), and frequent ones are short. */
function wordsOf(first: string): () => string {
  const words = Array.from({ length: vocabulary }, (_, rank) => {
    const drawn = createHash('sha256').update(String(rank)).digest()
    const letters = [...drawn.subarray(0, 2 * String(rank).length)]
    return String.fromCharCode(...letters.map((byte) => first.charCodeAt(0) + (byte % 26)))
  })
  let state = 1
  return () => {
    state = (state * 48_271) % 0x7fff_ffff // MINSTD
    return words[Math.floor(vocabulary ** (state / 0x7fff_ffff))]!
  }
}
