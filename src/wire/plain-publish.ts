import { shortText, standsAt } from './short-texts.ts'

/** A value that is kept as the JSON text in which it came. */
export class UnparsedJson {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** As JSON.parse would return it, but for the content. */
export interface PlainPublish {
  readonly pub: {
    readonly id: string | undefined
    readonly topic: string
    readonly noecho: boolean | undefined
    readonly content: UnparsedJson
  }
  readonly extra: { readonly producer: string; readonly n: number } | undefined
}

/** Printable ASCII that needs no escape. */
const name = String.raw`[ !#-\[\]-~]*`
/** Letters that JSON.stringify writes as they are. Bytes that are not UTF-8 were decoded as U+FFFD. */
const letters = String.raw`[^"\\\0-\x1f\ufffd]*`
/** No part can be read in two ways, so a match takes time in proportion to the text. Numbers of 15 digits are exact. */
const plainPublish = new RegExp(
  String.raw`^\{"pub":\{(?:"id":"(${name})",)?"topic":"(${name})",(?:"noecho":(true|false),)?` +
    String.raw`"content":("${letters}(?:\\["\\bfnrt]${letters})*")\}` +
    String.raw`(?:,"extra":\{"producer":"(${name})","n":([1-9]\d{0,14})\})?\}$`,
)
/** Longer messages are left to the parser, bytes: the matcher remembers a place for each escape. */
const maxBytes = 64 * 1024

/**
 * Reads the most frequent message of clients, a `{pub}` of a plain text, without parsing that text and printing it again. It has
 * no head and no white space, its members stand in the order of the stock SDKs, and its content is written as JSON.stringify would.
 * Null: it is another message, or not JSON in UTF-8, and the whole parser must read it.
 */
export function readPlainPublish(bytes: Buffer): PlainPublish | null {
  if (bytes.length > maxBytes || !standsAt('{"pub":{', bytes, 0)) return null
  const match = plainPublish.exec(bytes.toString())
  if (match === null) return null
  const { 1: id, 2: topic = '', 3: noecho, 4: content = '', 5: producer, 6: n = '' } = match
  // Names are kept for long, and as parts of the match they would keep all of its text in memory.
  const topicAt =
    '{"pub":{"topic":"'.length + (id === undefined ? 0 : '"id":"",'.length + id.length)
  const pub = {
    id,
    topic: shortText(bytes, topicAt, topicAt + topic.length),
    noecho: noecho === undefined ? undefined : noecho === 'true',
    content: new UnparsedJson(content),
  }
  if (producer === undefined) return { pub, extra: undefined }
  const end = bytes.length - '","n":}}'.length - n.length
  return { pub, extra: { producer: shortText(bytes, end - producer.length, end), n: Number(n) } }
}
