import type { Readiness } from '../admin/facts.ts'
import type { MetricValues } from '../admin/metrics.ts'
import type { HopNote, NodeNotes } from '../admin/trace.ts'
import { vitalsSharedMs } from '../admin/vitals.ts'
import type { MemberVitals, Vitals, VitalsReport } from '../admin/vitals.ts'
import { isOutOfDescriptors } from '../errors.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { BootId } from '../peer/identity.ts'
import { PeerRequests } from '../peer/requests.ts'
import type { Clock, Metrics, Timers } from '../ports.ts'
import type { BusyTopics } from './busy-topics.ts'
import { processCpuMs } from './system.ts'
import type { TopicTrace } from './topic-trace.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { peerKinds } from '../wire/peer-kinds.ts'

/** What a node answers from, besides its metrics. */
export interface ClusterQuestionsDeps {
  readonly self: NodeIndex
  readonly bootId: BootId
  readonly version: string
  /** See Vitals. */
  readonly admin: string
  ready(): Readiness
  sessions(): number
  topics(): number
  readonly store: Pick<Vitals, 'damage'>
  /** All members, including this node. */
  members(): readonly Member[]
  post(to: NodeIndex, message: PeerMessage): boolean
  readonly clock: Clock
  readonly timers: Timers
  readonly metrics: Metrics & MetricValues
  readonly trace: Pick<TopicTrace, 'notes'>
  readonly busy: Pick<BusyTopics, 'busiest'>
}

type Member = Required<Omit<MemberVitals, 'vitals'>>

/** Asks how a node is doing, or what it has noted of a topic. */
type Question = readonly ['vitals'] | readonly ['trace', TopicName]

/** How long another node may take to answer, ms. */
const answerMs = 1_000

/** Asks all nodes about themselves, and answers for this one. */
export class ClusterQuestions {
  static readonly kinds = [peerKinds.question, peerKinds.answer]
  readonly #deps: ClusterQuestionsDeps
  readonly #requests: PeerRequests
  #last: { readonly at: number; readonly report: Promise<VitalsReport> } | null = null

  constructor(deps: ClusterQuestionsDeps) {
    this.#deps = deps
    this.#requests = new PeerRequests({
      ...deps,
      kinds: { request: peerKinds.question, response: peerKinds.answer },
      serve: (_from, question, reply) => reply(this.#answer(question as Question)),
    })
  }

  vitals(): Promise<VitalsReport> {
    const now = this.#deps.clock.monotonic()
    if (this.#last === null || now - this.#last.at > vitalsSharedMs) {
      this.#last = { at: now, report: this.#vitalsOfAll() }
    }
    return this.#last.report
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

  /** Traces a topic on all nodes for some seconds more, and returns what they have noted. */
  async trace(topic: TopicName): Promise<readonly NodeNotes[]> {
    const nodes = await this.#askAll<readonly HopNote[]>(['trace', topic])
    return nodes.map(({ name, answer }) => ({ name, notes: answer }))
  }

  async #vitalsOfAll(): Promise<VitalsReport> {
    const nodes = await this.#askAll<Vitals>(['vitals'])
    return { nodes: nodes.map(({ answer, ...node }) => ({ ...node, vitals: answer })) }
  }

  /** Null stands for a node that does not answer in time. */
  #askAll<A>(question: Question): Promise<(Member & { answer: A | null })[]> {
    const { self } = this.#deps
    const answers = this.#deps.members().map(async ({ index, name, role, state }) => {
      const answer = index === self ? this.#answer(question) : await this.#ask(index, question)
      return { index, name, role, state, answer: answer as A | null }
    })
    return Promise.all(answers)
  }

  #ask(node: NodeIndex, question: Question): Promise<unknown> {
    return new Promise((resolve) => {
      this.#requests.ask(node, question, answerMs, (answer) => resolve(answer))
    })
  }

  #answer(question: Question): unknown {
    return question[0] === 'trace' ? this.#deps.trace.notes(question[1]) : this.#vitals()
  }

  #vitals(): Vitals {
    const deps = this.#deps
    const { version, admin, metrics } = deps
    const { damage } = deps.store
    return {
      ...deps.ready(),
      version,
      admin,
      upMs: Math.round(process.uptime() * 1_000),
      sessions: deps.sessions(),
      topics: deps.topics(),
      groups: metrics.value('groups'),
      leads: metrics.value('groups_led'),
      stored: metrics.value('publishes_stored_total'),
      failed: metrics.value('publishes_failed_total'),
      received: metrics.value('session_frames_in_total'),
      sent: metrics.value('session_frames_out_total'),
      requests: metrics.distribution('session_request_seconds'),
      syncs: metrics.distribution('disk_sync_seconds'),
      cpuMs: Math.round(processCpuMs()),
      memoryBytes: memoryBytes(),
      heap: {
        liveBytes: metrics.value('heap_live_bytes'),
        limitBytes: metrics.value('heap_limit_bytes'),
      },
      diskFreeBytes: metrics.value('disk_free_bytes'),
      clockAheadMs: metrics.value('clock_ahead_seconds') * 1_000,
      clockLeapMs: metrics.value('clock_leap_seconds') * 1_000,
      busiest: deps.busy.busiest(),
      ...(damage !== undefined && { damage }),
    }
  }
}

/** Linux tells it in a file. A process that may open none right now says the most that it has had. */
function memoryBytes(): number {
  try {
    return process.memoryUsage.rss()
  } catch (error) {
    if (!isOutOfDescriptors(error)) throw error
    return process.resourceUsage().maxRSS * 1024
  }
}
