import { readFileSync } from 'node:fs'
import { parse } from 'lossless-json'

/** A file that people wrote cannot be read. The message says where, why, and how to repair it. */
export class EditedFileRefused extends Error {
  override readonly name = 'EditedFileRefused'
  /** `the file`, or a line and column. */
  readonly at: string
  readonly says: string
  readonly cure: string

  constructor({ at, says, cure }: Fault) {
    super(`${at}: ${says}; ${cure}`)
    this.at = at
    this.says = says
    this.cure = cure
  }
}

type Fault = Pick<EditedFileRefused, 'at' | 'says' | 'cure'>

/**
 * The text of a file that people edit. Some editors put a mark at its beginning, and some of Windows save
 * UTF-16. Text in an older encoding would be read wrongly, so it is refused. Throws EditedFileRefused, or what
 * the machine says.
 */
export function readEditedText(path: string): string {
  return editedTextIn(readFileSync(path))
}

/** As readEditedText, for a file that is read already. */
export function editedTextIn(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes)
  const decode = (part: Uint8Array): string =>
    new TextDecoder(encoding, { fatal: true }).decode(part)
  try {
    return decode(bytes)
  } catch {
    const says = 'there is a letter that is not UTF-8'
    const cure = 'save the file again, with the encoding UTF-8'
    throw new EditedFileRefused({
      at: encoding === 'utf-8' ? lineOfFault(bytes, decode) : 'the file',
      says,
      cure,
    })
  }
}

/** As readEditedText, but it refuses no letter: around a certificate there may be names in any encoding. */
export function readAnyText(path: string): string {
  return anyTextIn(readFileSync(path))
}

/** As readAnyText, for a file that is read already. */
export function anyTextIn(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes)
}

/** By the mark at the beginning of a file. */
export function encodingOf([first, second]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8'
}

/** Reads JSON that people edit. A key that is there twice is refused: one of them would count for nothing. */
export function parseEditedJson(text: string): unknown {
  try {
    return parse(text, null, Number)
  } catch (error) {
    const said = (error as Error).message
    const at = Number(/at position (\d+)$/.exec(said)?.[1] ?? 0)
    const lines = text.slice(0, at).split(/\r\n|\r|\n/)
    const place = `line ${lines.length}, column ${lines.at(-1)!.length + 1}`
    throw new EditedFileRefused({ at: place, ...explained(said, text, at) })
  }
}

function explained(said: string, text: string, at: number): Omit<Fault, 'at'> {
  const char = text[at] ?? ''
  const twice = /^Duplicate key '(.*)' encountered/s.exec(said)?.[1]
  if (twice !== undefined) return { says: `"${twice}" is there twice`, cure: 'keep one of them' }
  if (text.trim() === '')
    return { says: 'the file is empty', cure: 'was it saved, or copied whole?' }
  if (char === '') {
    return { says: 'the file ends too early', cure: 'add the missing } or ]; was it copied whole?' }
  }
  if ("“”„‟«»‘’‚'".includes(char)) {
    return { says: `${char} is no quotation mark of JSON`, cure: 'write " instead' }
  }
  if (char === '\0') {
    const cure = 'save the file again, with the encoding UTF-8'
    return { says: 'there is a zero byte, as in UTF-16', cure }
  }
  if (/(?![ \r\n])[\p{Z}\p{Cc}\p{Cf}]/u.test(char)) {
    const code = char.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')
    return { says: `there is a character that you cannot see (U+${code})`, cure: 'remove it' }
  }
  if ('/#*'.includes(char)) return { says: 'JSON has no comments', cure: 'remove this one' }
  if ('}]'.includes(char) && /,\s*$/.test(text.slice(0, at))) {
    return { says: `there is a comma before ${char}`, cure: 'remove the comma' }
  }
  if (said.startsWith('Comma')) return { says: 'a comma is missing', cure: 'write one before this' }
  if (char === '\\') {
    return { says: 'a backslash stands alone', cure: 'write \\\\ for one, or / in a path' }
  }
  if ('\r\n'.includes(char)) {
    return { says: 'a text does not end on its line', cure: 'write " behind it' }
  }
  const says = said.replace(/ at position \d+$/, '')
  return { says: `it is not JSON: ${says}`, cure: 'correct it' }
}

function lineOfFault(bytes: Uint8Array, decode: (part: Uint8Array) => string): string {
  let line = 1
  for (let from = 0; ; line++) {
    const end = bytes.indexOf(0x0a, from)
    try {
      decode(bytes.subarray(from, end === -1 ? undefined : end))
    } catch {
      return `line ${line}`
    }
    if (end === -1) return 'the file'
    from = end + 1
  }
}
