/** What a key file may have held before somebody saved it with an editor, or pasted it. */
export interface KeyForm {
  readonly bytes: Buffer
  /** Makes the file NEW with these bytes from the file OLD. */
  readonly command: string
}

const mark = Buffer.from('\ufeff')
const marks = [
  ['', ''],
  ['\ufeff', '\\357\\273\\277'],
] as const
const lineEnds = [
  ['', ''],
  ['\n', '\\n'],
  ['\r\n', '\\r\\n'],
] as const
/** How many blanks and line ends an editor may have added, bytes. */
const maxAddedBytes = 4

/** The key with and without a byte order mark, and with other line ends: 30 forms at most. */
export function keyForms(key: Uint8Array): KeyForm[] {
  const from = mark.equals(key.subarray(0, mark.length)) ? mark.length : 0
  const text = Buffer.from(key.subarray(from))
  const blanks = /[ \t\r\n]*$/.exec(text.subarray(-maxAddedBytes).toString('latin1'))![0].length
  // A key of random bytes may itself end with a blank, so each length is tried.
  const lengths = Array.from({ length: blanks + 1 }, (_, cut) => text.length - cut)
  return lengths.flatMap((length) =>
    marks.flatMap(([before, saidBefore]) =>
      lineEnds.map(([behind, saidBehind]) => {
        const middle = `head -c ${from + length} OLD${from === 0 ? '' : ` | tail -c ${length}`}`
        const steps = [printed(saidBefore), middle, printed(saidBehind)].flat()
        return {
          bytes: Buffer.concat([
            Buffer.from(before),
            text.subarray(0, length),
            Buffer.from(behind),
          ]),
          command: `(umask 077; (${steps.join('; ')}) > NEW)`,
        }
      }),
    ),
  )
}

function printed(escapes: string): string[] {
  return escapes === '' ? [] : [`printf '${escapes}'`]
}
