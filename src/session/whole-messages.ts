import { isUtf8 } from 'node:buffer'

/** Takes messages of a client. */
export interface MessageTaker {
  /** False: it wants no more. */
  readonly isOpen: boolean
  /** `payload` is a part of the chunk in which it came. */
  takeMessage(payload: Buffer, isBinary: boolean): void
}

const wholeText = 0x81
const wholeBinary = 0x82
const masked = 0x80
const longLength = 126
const maskBytes = 4
/** Less is no request, but a probe perhaps. */
const minBytes = 2

/**
 * Reads the frames at the beginning of `chunk` that each hold a whole message of up to `maxBytes` (RFC 6455, 5.2), as nearly
 * all do. Returns where the first one begins that is anything else: cut off, tiny, long, a fragment, a control frame, or wrong. From
 * there on the bytes are as they came, for `ws` to judge. `chunk` must begin between two messages.
 */
export function readWholeMessages(chunk: Buffer, maxBytes: number, to: MessageTaker): number {
  const view = new DataView(chunk.buffer, chunk.byteOffset, chunk.length)
  let at = 0
  while (at + 2 + maskBytes <= chunk.length && to.isOpen) {
    const first = chunk[at]
    const short = (chunk[at + 1] as number) - masked
    if ((first !== wholeText && first !== wholeBinary) || short < minBytes || short > longLength)
      break
    const from = at + (short === longLength ? 4 : 2) + maskBytes
    const end = from + (short === longLength ? view.getUint16(at + 2) : short)
    if (end > chunk.length || end - from > maxBytes) break
    const isAscii = flipMask(view, from, end)
    const payload = chunk.subarray(from, end)
    if (first === wholeText && !isAscii && !isUtf8(payload)) {
      flipMask(view, from, end)
      break
    }
    at = end
    to.takeMessage(payload, first === wholeBinary)
  }
  return at
}

/** Takes the mask before `from` off the bytes, or puts it on again. Returns true if they are all ASCII then. */
function flipMask(view: DataView, from: number, end: number): boolean {
  const mask = view.getInt32(from - maskBytes, true)
  let all = 0
  let at = from
  for (; at + maskBytes <= end; at += maskBytes) {
    const word = view.getInt32(at, true) ^ mask
    view.setInt32(at, word, true)
    all |= word
  }
  for (let rest = mask; at < end; at++, rest >>>= 8) {
    const byte = (view.getUint8(at) ^ rest) & 0xff
    view.setUint8(at, byte)
    all |= byte
  }
  return (all & 0x8080_8080) === 0
}
