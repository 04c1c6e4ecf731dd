import { someAtOnce } from '../limits.ts'

/** Limits the bytes that are under way. What is larger than the bound goes alone. Others wait in the order in which they came. */
export class BytesUnderWay {
  readonly #most: number
  readonly #line: { readonly bytes: number; readonly begin: () => void }[] = []
  #taken = 0

  constructor(most: number) {
    this.#most = most
  }

  /** Does the work when there is room for its bytes. */
  async run<T>(size: number, work: () => Promise<T>): Promise<T> {
    const bytes = Math.min(size, this.#most)
    await new Promise<void>((begin) => {
      this.#line.push({ bytes, begin })
      this.#letIn()
    })
    try {
      return await work()
    } finally {
      this.#taken -= bytes
      this.#letIn()
    }
  }

  #letIn(): void {
    for (let first = this.#line[0]; first !== undefined; first = this.#line[0]) {
      if (this.#taken + first.bytes > this.#most) return
      this.#line.shift()
      this.#taken += first.bytes
      first.begin()
    }
  }
}

/** How much may be under way at a time. */
export interface AtOnce {
  readonly count: number
  readonly bytes: number
}

/** Like `someAtOnce`, for things that have a size in bytes: small ones go together, and a large one alone. None begins after a failure. */
export function smallOnesAtOnce<T>(
  most: AtOnce,
  items: readonly T[],
  sizeOf: (item: T) => number,
  take: (item: T) => Promise<unknown>,
): Promise<void> {
  const underWay = new BytesUnderWay(most.bytes)
  let hasFailed = false
  return someAtOnce(most.count, items, (item) =>
    underWay.run(sizeOf(item), async () => {
      try {
        if (!hasFailed) await take(item)
      } catch (error) {
        hasFailed = true
        throw error
      }
    }),
  )
}

/** Like `someAtOnce`. Returns each item with its answer, in the order of the items. */
export async function answersInOrder<T, A>(
  most: number,
  items: readonly T[],
  ask: (item: T) => Promise<A>,
): Promise<(readonly [T, A])[]> {
  const answers = Array.from<readonly [T, A]>({ length: items.length })
  await someAtOnce(most, [...items.entries()], async ([i, item]) => {
    answers[i] = [item, await ask(item)]
  })
  return answers
}
