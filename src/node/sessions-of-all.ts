import type { ClusterSessions, OnlineTopic, PushResult } from '../api/cluster-sessions.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { PeerRequests } from '../peer/requests.ts'
import type { RequestsOptions } from '../peer/requests.ts'
import { largeUpToBytes } from '../wire/link-fill.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { peerKinds } from '../wire/peer-kinds.ts'
import type { LiveSessions, PushContent, PushTarget } from '../session/live-sessions.ts'

/** What one node asks another about its sessions. */
type SessionQuestion =
  | readonly ['size']
  | readonly ['addresses']
  | readonly ['at', readonly TopicName[]]
  | readonly ['top', limit: number, atLeast: number]
  | readonly ['push', PushTarget, PushContent]
  | readonly ['push-all', PushContent, perSecond: number]

/** How long another node may take to answer, ms. */
const answerMs = 1_000

type Counts = readonly (readonly [TopicName, number])[]

/** The sessions of all nodes together. */
export class SessionsOfAll implements ClusterSessions {
  static readonly kinds = [peerKinds.sessionQuestion, peerKinds.sessionAnswer]
  readonly #own: LiveSessions
  readonly #others: () => readonly NodeIndex[]
  readonly #waitingBytes: (node: NodeIndex) => number
  readonly #requests: PeerRequests

  constructor(
    deps: Omit<RequestsOptions, 'serve' | 'kinds'> & {
      own: LiveSessions
      others(): readonly NodeIndex[]
      /** Bytes that were posted to the node and have not left yet. */
      waitingBytes(node: NodeIndex): number
    },
  ) {
    this.#own = deps.own
    this.#others = () => deps.others()
    this.#waitingBytes = (node) => deps.waitingBytes(node)
    this.#requests = new PeerRequests({
      ...deps,
      kinds: { request: peerKinds.sessionQuestion, response: peerKinds.sessionAnswer },
      serve: (_from, question, reply) => reply(this.#answer(question as SessionQuestion)),
    })
  }

  receive(from: NodeIndex, message: PeerMessage): void {
    this.#requests.receive(from, message)
  }

  down(node: NodeIndex): void {
    this.#requests.down(node)
  }

  close(): void {
    this.#requests.close()
  }

  async count(): Promise<number> {
    return sum(await this.#askAll<number>(['size']))
  }

  async countAddresses(): Promise<number> {
    return sum(await this.#askAll<number>(['addresses']))
  }

  async countAt(topic: TopicName): Promise<number> {
    return sum((await this.#askAll<Counts>(['at', [topic]])).map((counts) => counts?.[0]?.[1] ?? 0))
  }

  /**
   * A topic of the first `limit` has as many sessions as the last of them seems to have, or more: so it has its share
   * of that on some node. Every node names those, and then counts all that were named.
   */
  async top(limit: number): Promise<readonly OnlineTopic[]> {
    const first = merged(await this.#askAll<Counts>(['top', limit, 0]))
    const least = first[limit - 1]?.[1] ?? 0
    const share = Math.max(1, Math.ceil(least / (this.#others().length + 1)))
    const named = merged(await this.#askAll<Counts>(['top', limit, share]))
    const topics = [...new Set([...first, ...named].map(([topic]) => topic))]
    const counts = merged(await this.#askAll<Counts>(['at', topics]))
    return counts.slice(0, limit).map(([topic, sessions]) => ({ topic, sessions }))
  }

  async push(target: PushTarget, content: PushContent): Promise<PushResult> {
    const answers = await this.#askAll<number>(['push', target, content])
    return { sessions: sum(answers), silentNodes: answers.filter((one) => one === null).length }
  }

  /** Every node takes the share of the rate that its sessions are of all. */
  async pushToAll(content: PushContent, perSecond: number): Promise<PushResult | null> {
    const nodes = [null, ...this.#others()]
    const sizes = await Promise.all(nodes.map((node) => this.#ask(node, ['size'])))
    const sessions = sum(sizes as (number | null)[])
    const taken = await Promise.all(
      nodes.map(async (node, i) => {
        const share = perSecond === 0 ? 0 : (perSecond * Number(sizes[i])) / Math.max(1, sessions)
        if (sizes[i] === null) return null
        return Number(sizes[i]) === 0 ? true : this.#ask(node, ['push-all', content, share])
      }),
    )
    if (taken.includes(false)) return null
    return { sessions, silentNodes: taken.filter((one) => one === null).length }
  }

  /** Null stands for a node that does not answer in time. */
  #askAll<A>(question: SessionQuestion): Promise<(A | null)[]> {
    const nodes = [null, ...this.#others()]
    return Promise.all(nodes.map((node) => this.#ask(node, question) as Promise<A | null>))
  }

  /** `node` null: this one. */
  #ask(node: NodeIndex | null, question: SessionQuestion): Promise<unknown> {
    if (node === null) return Promise.resolve(this.#answer(question))
    // The pushes of all connections to the API may be more than a link takes (P10).
    const isPush = question[0] === 'push' || question[0] === 'push-all'
    if (isPush && this.#waitingBytes(node) > largeUpToBytes) return Promise.resolve(null)
    return new Promise((resolve) => {
      this.#requests.ask(node, question, answerMs, (answer, end) =>
        resolve(end === 'answer' ? answer : null),
      )
    })
  }

  #answer(question: SessionQuestion): unknown {
    const own = this.#own
    switch (question[0]) {
      case 'size':
        return own.size
      case 'addresses':
        return own.addresses
      case 'at':
        return question[1].map((topic) => [topic, own.countAt(topic)])
      case 'top':
        return own.top(question[1], question[2])
      case 'push':
        return own.push(question[1], question[2])
      case 'push-all':
        return own.pushToAll(question[1], question[2])
      default:
        return null // only newer nodes know it
    }
  }
}

function sum(counts: readonly (number | null)[]): number {
  return counts.reduce<number>((total, one) => total + (one ?? 0), 0)
}

/** Sums the counts of each topic. Most sessions come first. */
function merged(lists: readonly (Counts | null)[]): (readonly [TopicName, number])[] {
  const totals = new Map<TopicName, number>()
  for (const [topic, n] of lists.flatMap((list) => list ?? [])) {
    totals.set(topic, (totals.get(topic) ?? 0) + n)
  }
  return [...totals].sort(([, a], [, b]) => b - a)
}
