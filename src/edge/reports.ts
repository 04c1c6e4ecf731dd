import { sometimes } from '../assert.ts'
import type { GroupId } from '../ids/group-id.ts'
import { limits } from '../limits.ts'
import type { Gauge, Metrics } from '../ports.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { Interest, Interested, Post } from '../wire/topic-messages.ts'
import type { Calls } from './calls.ts'
import type { ProxyTopic } from './proxy-topic.ts'

/** Reports to the owner of one partition that are under way. Above: the others wait, unless something happens in their topic. */
export const maxReports = 16

export interface ReportsDeps {
  readonly calls: Calls
  readonly post: Post
  readonly metrics: Metrics
  /** The owner has answered the report of a proxy that is still there. */
  answered(proxy: ProxyTopic, answer: Interested): void
  /** Runs a task after a short pause. */
  later(task: () => void): void
}

/** The proxies of one partition. */
interface Lane {
  readonly proxies: Set<ProxyTopic>
  /** Those of which the owner knows nothing yet. */
  waiting: Set<ProxyTopic>
  /** Goes through them. */
  turns: Iterator<ProxyTopic, undefined>
  /** Reports without an answer. */
  open: number
  /** The owner was told that reports wait here, and not yet that all have arrived. */
  isLate: boolean
}

/**
 * Tells owners who listens on this node. A new owner must hear of every topic, and reads the rows of each. Thousands of reports
 * at once would keep it from its heartbeats, it would lose its term, and all would begin again. So they go a few at a time, the
 * topics that were used last first. Meanwhile the owner sends this node the events of all its topics, and a topic in which
 * something happens does not wait for its turn.
 */
export class Reports {
  readonly #deps: ReportsDeps
  readonly #lanes = new Map<GroupId, Lane>()
  readonly #gauge: Gauge
  #waiting = 0
  #uses = 0

  constructor(deps: ReportsDeps) {
    this.#deps = deps
    this.#gauge = deps.metrics.gauge(
      'reports_waiting',
      'Topics whose new owners will hear later who listens on this node',
    )
  }

  add(proxy: ProxyTopic): void {
    let lane = this.#lanes.get(proxy.partition)
    if (lane === undefined) {
      lane = { proxies: new Set(), waiting: new Set(), turns: [].values(), open: 0, isLate: false }
      this.#lanes.set(proxy.partition, lane)
    }
    lane.proxies.add(proxy)
  }

  remove(proxy: ProxyTopic): void {
    this.#lanes.get(proxy.partition)?.proxies.delete(proxy)
    this.#takeWaiting(proxy)
  }

  /** The partition has a new owner, or one that has forgotten this node. */
  ownerChanged(partition: GroupId): void {
    const lane = this.#lanes.get(partition)
    if (lane === undefined) return
    this.#count(lane.proxies.size - lane.waiting.size)
    lane.waiting = new Set([...lane.proxies].sort((a, b) => b.lastUse - a.lastUse))
    lane.turns = lane.waiting.values()
    if (lane.open + lane.waiting.size > maxReports) this.#sayLate(partition, lane, true)
    this.#goOn(partition, lane)
  }

  /** Something is about to happen in the topic. If its report waits, it leaves now, so that old rights decide nothing. */
  use(proxy: ProxyTopic): void {
    proxy.lastUse = ++this.#uses
    if (this.#waiting === 0 || !this.#takeWaiting(proxy)) return
    sometimes(true, 'topic: a report left before its turn')
    this.send(proxy)
  }

  /** Reports now who listens here. The proxy then fetches what it has missed. */
  send(proxy: ProxyTopic): void {
    const lane = this.#lanes.get(proxy.partition)
    if (lane === undefined || (proxy.watchers.size === 0 && sessionsOf(proxy).length === 0)) return
    proxy.attaching()
    proxy.announcements++
    lane.open++
    const ended = (): void => {
      lane.open--
      this.#goOn(proxy.partition, lane)
    }
    this.#deps.calls.call(
      proxy.partition,
      // Who is here when it is sent: it may wait for an owner, and some leave meanwhile.
      (call) => [topicKinds.interest, call, proxy.name, sessionsOf(proxy), proxy.allWatchers],
      limits.requestDeadlineMs,
      (m) => {
        if (m[0] !== topicKinds.interested) return 'more'
        if (lane.proxies.has(proxy)) this.#deps.answered(proxy, m)
        ended()
        return 'done'
      },
      () => {
        this.#deps.later(() => {
          if (lane.proxies.has(proxy)) this.send(proxy)
          ended()
        })
      },
    )
  }

  #goOn(partition: GroupId, lane: Lane): void {
    while (lane.open < maxReports) {
      const proxy = lane.turns.next().value
      if (proxy === undefined) break
      this.#takeWaiting(proxy)
      this.send(proxy)
    }
    if (lane.isLate && lane.open === 0) this.#sayLate(partition, lane, false)
  }

  #sayLate(partition: GroupId, lane: Lane, isLate: boolean): void {
    sometimes(isLate, 'topic: reports to a new owner waited for their turn')
    lane.isLate = isLate
    const owner = this.#deps.calls.ownerOf(partition)
    if (owner !== 0) this.#deps.post(owner, [topicKinds.reporting, partition, isLate])
  }

  /** False: its report was not waiting. */
  #takeWaiting(proxy: ProxyTopic): boolean {
    const wasWaiting = this.#lanes.get(proxy.partition)?.waiting.delete(proxy) === true
    if (wasWaiting) this.#count(-1)
    return wasWaiting
  }

  #count(more: number): void {
    this.#waiting += more
    this.#gauge.set(this.#waiting)
  }
}

function sessionsOf({ sessions }: ProxyTopic): Interest[3] {
  return [...sessions.values()]
    .filter((attachment) => attachment.live)
    .map(({ subscriber }) => [subscriber.sid, subscriber.uid, subscriber.userAgent])
}
