import type { Json } from '../chat/command.ts'
import { shortened } from '../chat/plain-text.ts'

/** A message as clients write it: plain text, or Drafty with the head that says so (protocol.md 9.1). */
export interface RichText {
  readonly content: Json
  readonly head: { readonly [key: string]: Json }
}

/** Formats of Drafty for parts of the text. */
export type Style = 'ST' | 'EM' | 'DL' | 'CO'

interface Span {
  readonly from: number
  readonly to: number
  readonly tp?: string
  readonly key?: number
}

const segmenter = new Intl.Segmenter(undefined, { granularity: 'grapheme' })
/** Code units that it gets at a time: it takes the longer for each character, the longer the text is. */
const maxSegmented = 256

/** Puts a message together from its parts, in the order of reading. */
export class RichTextWriter {
  #text = ''
  /** What each new line begins with. */
  #margin = ''
  readonly #spans: Span[] = []
  readonly #things: { tp: string; data: { [key: string]: Json } }[] = []
  readonly #behind: number[] = []

  text(text: string): this {
    for (const [i, line] of text.split(/\r?\n/).entries()) {
      if (i > 0) this.#mark({ tp: 'BR' }, () => (this.#text += ' '))
      this.#text += i > 0 ? this.#margin + line : line
    }
    return this
  }

  styled(tp: Style | 'QQ', write: () => void): this {
    return this.#mark({ tp }, write)
  }

  /** Each further line that `write` begins has `margin` in front. */
  indented(margin: string, write: () => void): this {
    const outer = this.#margin
    this.#margin += margin
    write()
    this.#margin = outer
    return this
  }

  link(url: string, write: () => void): this {
    return this.#mark({ key: this.#thing('LN', { url }) }, write)
  }

  mention(uid: string, name: string): this {
    return this.#mark({ key: this.#thing('MN', { val: uid }) }, () => (this.#text += name))
  }

  /** A picture stands in the text, and other files behind it. */
  file(tp: 'IM' | 'EX', data: { [key: string]: Json }): this {
    const key = this.#thing(tp, data)
    if (tp === 'EX') this.#behind.push(key)
    else {
      if (this.#text !== '') this.text('\n')
      this.#mark({ key }, () => (this.#text += ' '))
    }
    return this
  }

  /** Adds what another writer has written. */
  add(other: RichTextWriter): this {
    const [at, key] = [this.#text.length, this.#things.length]
    this.#text += other.#text
    this.#things.push(...other.#things)
    this.#behind.push(...other.#behind.map((it) => it + key))
    for (const it of other.#spans) {
      const named = it.key === undefined ? {} : { key: it.key + key }
      this.#spans.push({ ...it, ...named, from: it.from + at, to: it.to + at })
    }
    return this
  }

  get isEmpty(): boolean {
    return this.#text.trim() === '' && this.#things.length === 0
  }

  /** The first line without formats, at most `most` characters long. */
  beginning(most: number): string {
    const end = this.#spans.find(({ tp, from }) => tp === 'BR' && from > 0)?.from
    return shortened(this.#text.slice(0, end).trim(), most)
  }

  done(): RichText {
    const isPlain = this.#things.length === 0 && this.#spans.every(({ tp }) => tp === 'BR')
    if (isPlain) return { content: this.plain, head: {} }
    const place = placesIn(this.#text)
    const fmt = [
      ...this.#spans.map(({ from, to, tp, key }) => {
        const [at, len] = [place(from), place(to) - place(from)]
        return tp === undefined ? { at, len, key: key ?? 0 } : { at, len, tp }
      }),
      ...this.#behind.map((key) => ({ at: -1, len: 0, key })),
    ]
    const ent = this.#things.length === 0 ? {} : { ent: this.#things }
    return { content: { txt: this.#text, fmt, ...ent }, head: { mime: 'text/x-drafty' } }
  }

  /** The same words and files, in far fewer bytes: each format and each line break has an entry of its own. */
  withoutFormats(): RichTextWriter {
    const to = new RichTextWriter()
    const { plain } = this
    const end = this.#spans.find(({ tp }) => tp === 'QQ')?.to
    to.#text = end === undefined ? plain : `${plain.slice(0, end)}\n${plain.slice(end)}`
    for (const { tp, data } of this.#things) if (tp === 'IM' || tp === 'EX') to.file('EX', data)
    return to
  }

  /** The text without formats. */
  get plain(): string {
    const characters = this.#text.split('')
    for (const { from, tp } of this.#spans) if (tp === 'BR') characters[from] = '\n'
    return characters.join('')
  }

  #thing(tp: string, data: { [key: string]: Json }): number {
    return this.#things.push({ tp, data }) - 1
  }

  /** Empty parts get no format: clients do not expect them. */
  #mark(how: { tp: string } | { key: number }, write: () => void): this {
    const from = this.#text.length
    write()
    if (this.#text.length > from) this.#spans.push({ from, to: this.#text.length, ...how })
    return this
  }
}

/** Drafty counts what people see as one character. Returns the place of a code unit. */
function placesIn(text: string): (at: number) => number {
  // eslint-disable-next-line no-control-regex
  if (/^[\u0000-\u007f]*$/.test(text)) return (at) => at
  const places: number[] = []
  let count = 0
  while (places.length < text.length) {
    const piece = text.slice(places.length, places.length + maxSegmented)
    const found = Array.from(segmenter.segment(piece), ({ segment }) => segment.length)
    // The last two may be parts of one character that the end of the piece has cut. They begin the next piece.
    for (const length of found.slice(0, Math.max(1, found.length - 2))) {
      for (let i = 0; i < length; i++) places.push(count)
      count++
    }
  }
  return (at) => places[at] ?? count
}
