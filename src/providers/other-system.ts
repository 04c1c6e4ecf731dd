import { requestTo } from '../config/url-password.ts'
import { HttpSender } from '../hooks/http-sender.ts'

/** Connections to one other system. Above: requests wait, and their time runs. */
const atOnce = 256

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
