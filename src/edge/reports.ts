import { sometimes } from '../assert.ts'
import { maxSmallGroup } from '../chat/large-group.ts'
import type { ErrorCode } from '../errors.ts'
import type { GroupId } from '../ids/group-id.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { Gauge, Metrics } from '../ports.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { Interest, Interested, Post } from '../wire/topic-messages.ts'
import { payerOf } from './addressee.ts'
import type { Calls } from './calls.ts'
import type { ProxyTopic } from './proxy-topic.ts'
import type { Subscriber } from './topics.ts'
import { work, type WorkDebts } from './work-debts.ts'

/** Reports to the owner of one partition that are under way. Above: the others wait, unless something happens in their topic. */
export const maxReports = 16
/**
 * The same for all partitions of a node together. Owners work through reports in the order of arrival, so each step of a publish
 * waits for as long as they need for those under way. A partition may always have one, and one with few topics sends all at once.
 */
export const maxReportsOfNode = 48

export interface ReportsDeps {
  readonly calls: Calls
  readonly post: Post
  readonly metrics: Metrics
  readonly debts: Pick<WorkDebts, 'charge'>
  /** The owner has answered the report of a proxy that is still there. */
  answered(proxy: ProxyTopic, answer: Interested): void
  /** Runs a task after a pause that fits the reason why a call has failed. */
  later(task: () => void, why?: ErrorCode): void
}

/** The proxies of one partition. */
interface Lane {
  readonly proxies: Set<ProxyTopic>
  /** Those of which the owner knows nothing yet. */
  waiting: Set<ProxyTopic>
  /** Goes through them. */
  turns: Iterator<ProxyTopic, undefined>
  /** Those that have left `waiting`, and have no answer yet. */
  open: number
  /** The owner may have been told that reports wait here, and not yet that all have arrived. */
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
  /** Proxies whose report is being repeated. True: another one is due. */
  readonly #repeats = new Map<ProxyTopic, boolean>()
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
    lane.isLate = true // it may hear that only now, if it has owned the partition before
    if (lane.open + lane.waiting.size > maxReports) this.#sayLate(partition, lane, true)
    this.#goOn(partition, lane)
  }

  /** Something is about to happen in the topic. If its report waits, it leaves now, so that old rights decide nothing. */
  use(proxy: ProxyTopic): void {
    proxy.lastUse = ++this.#uses
    if (this.#waiting === 0 || !this.#takeWaiting(proxy)) return
    sometimes(true, 'topic: a report left before its turn')
    this.#sendDue(proxy)
  }

  /**
   * Reports once more who listens here: the owner has missed a session. Each report misses those who are just entering, so in a
   * crowd each would cause many more. Therefore only one is under way, and all who enter meanwhile share the next, after a pause.
   */
  repeat(proxy: ProxyTopic): void {
    const isUnderWay = this.#repeats.has(proxy)
    this.#repeats.set(proxy, isUnderWay)
    if (isUnderWay) return
    this.#send(proxy, () =>
      this.#deps.later(() => {
        const isDue = this.#repeats.get(proxy) === true
        this.#repeats.delete(proxy)
        if (isDue) this.repeat(proxy)
      }),
    )
  }

  /**
   * News may have been lost for this session although the owner is the same. The owner reads a row for each user in the report, and
   * anybody can enter again and again, so the user pays. Of a large topic the owner would name no members.
   */
  confirm(proxy: ProxyTopic, entered: Subscriber): void {
    if (proxy.watchers.size > maxSmallGroup) return
    this.#deps.debts.charge(payerOf(entered), (proxy.watchers.size + 1) * work.question)
    proxy.isUnconfirmed = true
    proxy.members?.gap()
    this.#send(proxy, () => {})
  }

  /** The first report to this owner. Rights may have changed unheard, so the proxy passes nothing on until the answer. */
  #sendDue(proxy: ProxyTopic): void {
    const lane = this.#lanes.get(proxy.partition)
    // Also without a report: only on `me` does a session wait after its answer, and the owner may have forgotten it since.
    if (kindOf(proxy.name) === 'me') proxy.announcements++
    if (lane === undefined || !hasListeners(proxy)) return
    proxy.isUnconfirmed = true
    proxy.members?.gap()
    lane.open++
    this.#send(proxy, () => {
      lane.open--
      this.#goOn(proxy.partition, lane)
      if (lane.waiting.size === 0) this.#passRoomOn()
    })
  }

  /** Asks until the owner has answered, or the proxy is gone. Calls `ended` when nobody should wait for that any more. */
  #send(proxy: ProxyTopic, ended: () => void): void {
    const isThere = (): boolean => this.#lanes.get(proxy.partition)?.proxies.has(proxy) === true
    if (!isThere()) return ended()
    proxy.attaching()
    this.#deps.calls.begin(proxy.partition, {
      // Who is here when it is sent: it may wait for an owner, and some leave meanwhile.
      make: (call) => {
        proxy.announcements++ // each attempt lacks those who are just entering
        const term = this.#deps.calls.termOf(proxy.partition)
        const since = proxy.isUnconfirmed ? (proxy.members?.since(term) ?? 0) : 0
        const { name } = proxy
        return [topicKinds.interest, call, name, sessionsOf(proxy), watchersOf(proxy), term, since]
      },
      answered: (m) => {
        if (m[0] !== topicKinds.interested) return 'more'
        if (isThere()) this.#deps.answered(proxy, m)
        ended()
        return 'done'
      },
      failed: (why) => {
        // It may fail so for good, and must hold up neither other reports nor the owner's grace.
        const isBroken = why === 'internal'
        this.#deps.later(() => this.#send(proxy, isBroken ? () => {} : ended), why)
        if (isBroken) ended()
      },
    })
  }

  #goOn(partition: GroupId, lane: Lane): void {
    while (this.#hasRoom(lane)) {
      const proxy = lane.turns.next().value
      if (proxy === undefined) break
      this.#takeWaiting(proxy)
      this.#sendDue(proxy)
    }
    if (lane.isLate && lane.open === 0) this.#sayLate(partition, lane, false)
  }

  #hasRoom({ open, proxies }: Lane): boolean {
    if (open >= maxReports) return false
    return open === 0 || proxies.size <= maxReports || this.#nodeHasRoom()
  }

  /** Reports that wait for an owner keep nobody busy, and do not count. */
  #nodeHasRoom(): boolean {
    let count = 0
    for (const [partition, { open }] of this.#lanes)
      if (open > 0 && this.#deps.calls.ownerOf(partition) !== 0) count += open
    return count < maxReportsOfNode
  }

  /** A partition needs its room no longer. Another may have only one report under way, and that may be slow. */
  #passRoomOn(): void {
    for (const [partition, lane] of this.#lanes) {
      if (lane.waiting.size === 0) continue
      if (!this.#nodeHasRoom()) return
      this.#goOn(partition, lane)
    }
  }

  #sayLate(partition: GroupId, lane: Lane, isLate: boolean): void {
    sometimes(isLate, 'topic: reports to a new owner waited for their turn')
    const owner = this.#deps.calls.ownerOf(partition)
    const isSent = owner !== 0 && this.#deps.post(owner, [topicKinds.reporting, partition, isLate])
    lane.isLate = isLate || !isSent // said again when the owner is back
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

function hasListeners(proxy: ProxyTopic): boolean {
  return proxy.watchers.size > 0 || sessionsOf(proxy).length > 0
}

function sessionsOf({ sessions }: ProxyTopic): Interest[3] {
  return [...sessions.values()]
    .filter((attachment) => attachment.live)
    .map(({ subscriber: { sid, uid, userAgent, level } }) => [sid, uid, userAgent, level])
}

function watchersOf({ watchers, known }: ProxyTopic): Interest[4] {
  return [...watchers.values()].map(([uid, ua, visibility]) => {
    return [uid, ua, visibility ?? 'shown', !known.has(uid)]
  })
}
