import { withKeptNumbers } from '../wire/exact-numbers.ts'

/** What controls a terminal, begins a line, or turns the direction of the text. */
const controls = /[\p{Cc}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069]/gu

/** Text of other people must not control the terminal, nor look like lines of ours: control characters are shown as `·`. */
export function harmless(text: string): string {
  return text.replaceAll(controls, '·')
}

/** JSON text that a terminal may show. It means the same: JSON escapes only some control characters by itself. */
export function harmlessJson(value: unknown, space?: number): string {
  const text = withKeptNumbers(JSON.stringify(value, null, space))
  return text.replaceAll(controls, (character) => {
    if (character === '\n') return character // between the parts; those in texts are escaped
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  })
}
