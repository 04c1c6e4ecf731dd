import { requestTo } from '../config/url-password.ts'
import { FairPlaces } from '../edge/fair-places.ts'
import { HttpSender } from '../hooks/http-sender.ts'

/** Connections to one other system. Above: requests wait, and their time runs. */
const atOnce = 256

/** So long a login waits for a place at the other system, ms. Above: it gets 503. */
const placeMs = 1_000

/** As much of `fetch` as is needed here. */
type Fetch = (url: string, init: object) => Promise<Response>

/**
 * The way to one other system. Anybody can make a node ask it, so connections, lookups of its name and the size of an answer are
 * bounded. Node's own `fetch` bounds none of these.
 */
export function otherSystem(withinMs: number, maxAnswerBytes = 1024 * 1024): Fetch {
  const sender = new HttpSender({ allowsPrivate: true, perHost: atOnce, inAll: atOnce })
  return async (url, init) => sender.fetch(requestTo(url, init), { withinMs, maxAnswerBytes })
}

/** Shares the connections to one other system among the addresses of clients. One gets half of them at most. */
export class LoginPlaces {
  readonly #places = new FairPlaces({ inAll: atOnce, forOne: Infinity })

  /** Null: no place came free in time, and `ask` was not called. */
  async with<T>(address: string, ask: () => Promise<T>): Promise<T | null> {
    const places = this.#places
    if (!places.enterNow(address) && !(await places.enter(address, AbortSignal.timeout(placeMs))))
      return null
    return ask().finally(() => places.leave(address))
  }
}
