import { ownJson } from '../limits.ts'

/** Marks on one letter; Burmese and Tibetan need five. Above: it is no name. */
const maxMarks = 6
const tooManyMarks = new RegExp(`\\p{M}{${maxMarks + 1}}`, 'u')

/** What cannot be seen, or makes two names look the same. */
const odd = [
  tooManyMarks,
  /\p{Default_Ignorable_Code_Point}/u, // variation selectors, U+034F, the fillers of Hangul
  /\p{Me}/u, // circles and frames around a letter
  /(?<![\p{L}\p{M}])\p{M}/u, // a mark without a letter
  /(\p{M})\1/u, // drawn in one place
  /\p{Soft_Dotted}\u0307|[ıȷ]\p{M}/u, // drawn as i and j are, with that mark
  /[\p{sc=Latn}\p{sc=Grek}\p{sc=Cyrl}]\p{M}*?(?!\p{sc=Inherited})\p{M}/u, // the mark of another script
  /\u0905[\u093e\u0945\u0946\u0949-\u094c]|\u0985\u09be/u, // a vowel of Devanagari or Bengali in two pieces
]

/**
 * The one spelling in which a login name or tag is stored and looked for: in lower case, and composed (NFC). `İ` is `i`.
 * Only what has marks is composed, so the names from up to 0.3.8, which have none, stay as they are.
 */
export function normalName(said: string): string {
  const name = ownJson(said.toLowerCase())
  // To compose a long run of marks takes seconds.
  if (!/\p{M}/u.test(name) || tooManyMarks.test(name)) return name
  return name
    .replaceAll('i\u0307', 'i')
    .normalize('NFC')
    // The vowel "am" of Thai and Lao can be typed in two pieces, which NFC does not join.
    .replaceAll(/\u0e4d([\u0e48-\u0e4b]?)\u0e32/g, '$1\u0e33')
    .replaceAll(/\u0ecd([\u0ec8-\u0ecb]?)\u0eb2/g, '$1\u0eb3')
}

/** True if a name has something invisible, or marks as no script writes them. */
export function isOddlySpelled(name: string): boolean {
  return odd.some((pattern) => pattern.test(name))
}
