import { Readable } from 'node:stream'
import { stepBytes } from './bucket-pace.ts'

/** Answers that may break off while an object gets on by less than `stepBytes`. With the last one the read has failed. */
const maxBreaks = 4

export const replaced = 'the object was replaced while it was read'
export const otherRange = 'the answer has other bytes than were asked for'

/** Bytes [from, to) of an object. Without `to`: up to its end. */
export interface ObjectRange {
  readonly from: number
  readonly to?: number
}

/**
 * The bytes of `first`, which is the answer for this range. If that breaks off or falls silent, `ask` gets the rest. Only a strong
 * ETag proves that the rest is of the same version. It is compared here, because a server or proxy may ignore If-Match.
 */
export async function* resumedObject(
  first: Response,
  { from, to }: ObjectRange,
  ask: (from: number) => Promise<Response>,
): AsyncGenerator<Uint8Array, void> {
  const etag = first.headers.get('etag') ?? ''
  const mayResume = etag !== '' && !etag.startsWith('W/') && (from === 0 || isRest(first, from, to))
  let at = from
  let step = { endsAt: at + stepBytes, breaks: 0 }
  for (let answer = first; answer.body !== null;) {
    try {
      for await (const piece of Readable.fromWeb(answer.body) as AsyncIterable<Uint8Array>) {
        if ((at += piece.length) >= step.endsAt) step = { endsAt: at + stepBytes, breaks: 0 }
        yield piece
      }
      return
    } catch (error) {
      if (at === to) return
      if (!mayResume || ++step.breaks >= maxBreaks) throw error
    }
    answer = await ask(at)
    const isSame = answer.headers.get('etag') === etag
    if (isSame && isRest(answer, at, to)) continue
    await answer.body?.cancel()
    throw new Error(isSame ? otherRange : replaced)
  }
}

/** True if the answer has just the bytes [from, to), as far as the object has them. */
function isRest({ headers }: Response, from: number, to = Infinity): boolean {
  const [, first, last, size] =
    /^bytes (\d+)-(\d+)\/(\d+|\*)$/.exec(headers.get('content-range') ?? '') ?? []
  return Number(first) === from && Number(last) + 1 === Math.min(to, Number(size) || Infinity)
}
