/**
 * Calls `take` for each item, for at most so many at the same time. Rejects with the first failure, once nothing is under way
 * any more. `ended` tells the others of it.
 */
export async function someAtOnce<T>(
  most: number,
  items: readonly T[],
  take: (item: T, ended: AbortSignal) => Promise<unknown>,
): Promise<void> {
  const end = new AbortController()
  let next = 0
  const worker = async (): Promise<void> => {
    try {
      while (next < items.length && !end.signal.aborted) await take(items[next++] as T, end.signal)
    } catch (error) {
      end.abort(error)
    }
  }
  await Promise.all(Array.from({ length: most }, worker))
  end.signal.throwIfAborted()
}
