import { createHash } from 'node:crypto'

/**
 * Passes the pieces of a file on, but the last one only if all have this size and SHA-256. So no reader takes wrong bytes
 * for complete. Returns whether they were right. `hash`: null for a part of a file, which has none.
 */
export async function* ifIntact(
  pieces: AsyncIterable<Uint8Array>,
  { size, hash }: { readonly size: number; readonly hash: string | null },
): AsyncGenerator<Uint8Array, boolean> {
  const seen = hash === null ? null : createHash('sha256')
  let bytes = 0
  for await (const piece of pieces) {
    bytes += piece.length
    seen?.update(piece)
    if (bytes < size) {
      yield piece
      continue
    }
    const isRight = bytes === size && (seen === null || seen.digest('hex') === hash)
    if (isRight) yield piece
    return isRight
  }
  return size === 0
}

/** Reads all of a file, and gives its pieces to `take`. False: it is not what was uploaded. */
export async function readIntact(
  pieces: AsyncIterable<Uint8Array>,
  facts: { readonly size: number; readonly hash: string },
  take?: (piece: Uint8Array) => Promise<unknown>,
): Promise<boolean> {
  let bytes = 0
  for await (const piece of ifIntact(pieces, facts)) {
    bytes += piece.length
    await take?.(piece)
  }
  return bytes === facts.size
}
