import type { NodeIndex } from '../ids/node-index.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { MemberState, NodeRole } from '../meta/meta-state.ts'
import type { Readiness } from './facts.ts'
import type { Distribution } from './metrics.ts'

/**
 * How a node is doing now. Counters begin at 0 with its process, so a rate is the difference between two
 * looks.
 */
export interface Vitals extends Readiness {
  readonly version: string
  /** Where it takes questions of operators, host:port. Missing: its version does not say it. */
  readonly admin?: string
  /** Time since the process began, ms. */
  readonly upMs: number
  /** Client connections, and topics that this node owns or that they read. */
  readonly sessions: number
  readonly topics: number
  /** Raft groups that have a replica here, and how many of them this node leads. */
  readonly groups: number
  readonly leads: number
  /** Counters: publishes of this node's clients that were stored; messages from and to clients. */
  readonly stored: number
  readonly received: number
  readonly sent: number
  /** Counter: such publishes that got a code of 500 or above. Nodes up to 0.3.36 do not say it. */
  readonly failed?: number
  /** Counter: how long clients waited for answers, s. */
  readonly requests: Distribution
  /** Counter: how long the disk took to sync writes of the log, s. */
  readonly syncs: Distribution
  /** Counter: CPU time of the process, ms. */
  readonly cpuMs: number
  readonly memoryBytes: number
  /** As in heap-watch.ts. Nodes up to 0.3.25 do not say it. */
  readonly heap?: { readonly liveBytes: number; readonly limitBytes: number }
  /** Of the disk with the data folder. */
  readonly diskFreeBytes: number
  readonly clockAheadMs: number
  /** `ClockFacts.leapMs`. 0: the time is not in doubt. Nodes up to 0.3.16 do not say it. */
  readonly clockLeapMs?: number
  /** The busiest topics that this node owns, while somebody watches. Missing: its version does not say it. */
  readonly busiest?: readonly BusyTopic[]
  /** As in NodeStatus. Nodes up to 0.3.22 do not say it. */
  readonly damage?: string | undefined
}

/** A topic that gets many messages. */
export interface BusyTopic {
  readonly topic: TopicName
  readonly perSecond: number
}

export interface MemberVitals {
  readonly index: NodeIndex
  readonly name: string
  /** As in MemberReport. */
  readonly role?: NodeRole
  /** What the cluster has decided. Missing: the node that was asked is of 0.3.34 or older. */
  readonly state?: MemberState
  /** Null: the node did not answer in time. */
  readonly vitals: Vitals | null
}

/** Everybody who asks within this time gets the same report, ms, so that many watchers cost as much as one. */
export const vitalsSharedMs = 400

export interface VitalsReport {
  /** In the order in which they have joined. */
  readonly nodes: readonly MemberVitals[]
}
