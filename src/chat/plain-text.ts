/** Formats count up to this character, and up to this one where a segmenter has to find the characters. Further on the text stands as it is. */
const maxRead = 8_192
const maxSegmented = 1_024
const maxFormats = 1_000
/** Characters that names of files and addresses add. Further ones are left out: all formats may name the same long one. */
const maxAdded = 32_768
/** Characters that formats go through, all together. Further formats are left out: each may cover the whole text. */
const maxCovered = 4 * maxRead
/** Made when a text first needs it: that takes longer than to load any module. */
let graphemes: Intl.Segmenter | undefined
/** Latin, Greek, Cyrillic, Japanese, Chinese and Korean, in which each UTF-16 unit is one character for people. */
const oneForEach =
  // eslint-disable-next-line no-control-regex
  /^[\0-\f\u000e-\u02ff\u0370-\u0482\u048a-\u058f\u2010-\u2027\u3000-\u3029\u3041-\u3096\u30a0-\u30ff\u3400-\u4dbf\u4e00-\u9fff\uac00-\ud7a3\uff01-\uff9d]*$/

/** Clients may write anything, so nothing is known of the parts. */
type Part<N extends string> = { readonly [name in N]?: unknown } | null | undefined
type Entity = Part<'tp' | 'data'>

/** What stands for things that are no text. The name of the file follows. */
const signs: Readonly<Record<string, string>> = {
  IM: '🖼',
  VD: '🎥',
  AU: '🎤',
  EX: '📎',
  VC: '📞',
}

/**
 * The text of a message for devices that show nothing else: Drafty without its formats (protocol.md 9.1), with line breaks.
 * What the message quotes comes first; with `isShort` it is left out, and where links and files are. Null if the content
 * is no text.
 */
export function plainText(content: unknown, isShort = false): string | null {
  if (typeof content === 'string') return content
  if (typeof content !== 'object' || content === null || Array.isArray(content)) return null
  const { txt, fmt, ent } = content as NonNullable<Part<'txt' | 'fmt' | 'ent'>>
  const formats: readonly Part<'at' | 'len' | 'tp' | 'key'>[] = Array.isArray(fmt)
    ? fmt.slice(0, maxFormats)
    : []
  if (typeof txt !== 'string' && formats.length === 0) return null
  const text = typeof txt === 'string' ? txt : ''
  if (formats.length === 0) return text
  const { characters, rest } = charactersOf(text)
  const behind: string[] = []
  let added = 0
  let covered = 0
  for (const format of formats) {
    const [at, len, key] = [format?.at, format?.len, format?.key].map(numberIn) as Place
    const entity: Entity = format?.tp || !Array.isArray(ent) ? null : ent[key]
    const kind = textIn(format?.tp || entity?.tp)
    const named = added < maxAdded ? entity : null
    const thing = thingOf(kind, named, isShort)
    added += thing.length
    if (at < 0) {
      if (thing !== '') behind.push(thing)
      continue
    }
    const end = Math.min(characters.length, at + len)
    if (at >= end) continue
    if (thing !== '' || kind === 'HD' || kind === 'QQ' || kind === 'LN') covered += end - at
    if (covered > maxCovered) continue
    if (kind === 'BR') characters[at] = '\n'
    else if (thing !== '' || kind === 'HD' || (kind === 'QQ' && isShort)) {
      characters.fill('', at, end)
      characters[at] = thing === '' || !characters[end]?.trim() ? thing : `${thing} `
    } else if (kind === 'QQ') characters[end - 1] += '\n'
    else if (kind === 'LN' && !isShort) {
      const address = addressOf(named, characters.slice(at, end))
      characters[end - 1] += address
      added += address.length
    }
  }
  return [characters.join('') + rest, ...behind].filter((part) => part.trim() !== '').join(' ')
}

type Place = [at: number, len: number, key: number]

/** JSON can say infinity (`1e999`). A sum of two may be NaN, which is above no bound. */
function numberIn(value: unknown): number {
  return Number.isSafeInteger(value) ? (value as number) : 0
}

function textIn(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

/** A picture, file or call: its sign, its name, and where it is. '' for text. */
function thingOf(kind: string, entity: Entity, isShort: boolean): string {
  const { name, ref } = (entity?.data ?? {}) as NonNullable<Part<'name' | 'ref'>>
  const parts = [signs[kind], name, isShort ? undefined : ref]
  return parts[0] === undefined ? '' : parts.filter((part) => typeof part === 'string').join(' ')
}

/** Where a link leads, unless its text says so. */
function addressOf(entity: Entity, shown: readonly string[]): string {
  const url = textIn((entity?.data as Part<'url'>)?.url)
  return url === '' || url.endsWith(shown.join('')) ? '' : ` (${url})`
}

/** Offsets in Drafty count what people see as one character. `rest` is not looked at. */
function charactersOf(text: string): { characters: string[]; rest: string } {
  const isPlain = oneForEach.test(text)
  const most = isPlain ? maxRead : maxSegmented
  const head = text.slice(0, most)
  const characters = isPlain
    ? head.split('')
    : Array.from((graphemes ??= new Intl.Segmenter()).segment(head), ({ segment }) => segment)
  return { characters, rest: text.slice(most) }
}

/** `text`, with an ellipsis if it has more than `limit` characters as people count them. */
export function shortened(text: string, limit: number): string {
  const head = text.slice(0, maxSegmented)
  const { characters } = charactersOf(head)
  if (characters.length <= limit && head === text) return text
  return `${characters.slice(0, limit - 1).join('')}…`
}
