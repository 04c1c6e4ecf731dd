/**
 * Requests that wait for their answers, by the numbers that this gives them.
 *
 * No `Map`: V8 replaces the table of one again and again while keys come and go, and each old table keeps the next one and its values
 * alive until all garbage is collected. That was about a quarter of the processor time of a load, which shares its cores with the servers.
 */
export class Unanswered<T> {
  /** From the oldest that waits on. Undefined: answered. */
  readonly #requests: (T | undefined)[] = []
  #first: number

  /** `first`: the number of the first request. */
  constructor(first = 0) {
    this.#first = first
  }

  /** Returns the number of the request. */
  add(request: T): number {
    return this.#first + this.#requests.push(request) - 1
  }

  /** Undefined: no request of that number waits. */
  take(n: number): T | undefined {
    const requests = this.#requests
    const request = requests[n - this.#first]
    if (request === undefined) return undefined
    requests[n - this.#first] = undefined
    while (requests.length > 0 && requests[0] === undefined) {
      requests.shift()
      this.#first++
    }
    return request
  }

  /** Takes all, or those that `isMeant`, the oldest first. */
  takeAll(isMeant: (request: T) => boolean = () => true): T[] {
    const numbers = this.#requests.flatMap((request, i) =>
      request !== undefined && isMeant(request) ? [this.#first + i] : [],
    )
    return numbers.map((n) => this.take(n)!)
  }
}
