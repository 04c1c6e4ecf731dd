import type { Profile } from '../config/cluster-file.ts'
import type { ScheduleFacts } from '../backup/schedule.ts'
import type { NodeShares } from '../config/machine-limits.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { NodeNotes } from './trace.ts'
import type { VitalsReport } from './vitals.ts'
import type { NodeRole } from '../meta/meta-state.ts'
import type { UnfinishedRestore } from '../partition/restore-marks.ts'

/**
 * What a running node says about itself. The admin endpoints read it, and the command line reads
 * the endpoints. Scripts parse the JSON, so names and shapes stay.
 */
export interface NodeFacts {
  ready(): Readiness
  status(): NodeStatus
  ring(): RingReport
  /** Who holds a topic. `topic` is any name or id. Nobody checks whether the topic exists. */
  locate(topic: string): LocateReport
  /** The members: what the partition table gives each of them, and what each has by now. */
  nodes(): Promise<NodesReport>
  /** Where this node's time comes from, and how the clock of its machine differs from others. */
  clock(): ClockFacts
  /** From now on the node follows the clock of its machine, whatever other nodes say. */
  trustClock(): void
  /** Digests of the rows of every group, each at its own applied index. This reads all rows. */
  digest(group?: number): Promise<DigestReport>
  /** How all nodes are doing now. */
  vitals(): Promise<VitalsReport>
  /** Lets all nodes note for some seconds when publishes to the topic pass them, and returns their notes. */
  trace(topic: TopicName): Promise<readonly NodeNotes[]>
  /**
   * Hands leadership to other nodes and takes no new work. Resolves when that is done. A second
   * call waits for the first.
   */
  drain(): Promise<void>
}

export interface ClockFacts {
  /** The time that this node uses, ms since 1970. */
  readonly time: number
  /**
   * `machine`: the clock of its machine. `majority`: the time of the other nodes. `held`: the
   * machine's clock jumped, and the node counts on from the time before.
   */
  readonly source: 'machine' | 'majority' | 'held'
  /** How far the machine's clock is ahead of that time, ms. */
  readonly aheadMs: number
  /**
   * How long until the node accepts the machine's clock, if most others confirm it meanwhile, ms.
   * Null: not by itself.
   */
  readonly believedInMs: number | null
  /** Only while the time is in doubt, and nothing is deleted for its age: how far it is ahead of the one that the node last knew, ms. */
  readonly leapMs?: number
  /** How far new ids are ahead of that time, ms. They never repeat; only their age is wrong. */
  readonly idsAheadMs: number
  /** The clocks of the other machines, as last heard. */
  readonly peers: readonly { readonly name: string; readonly aheadMs: number }[]
}

export interface Readiness {
  readonly ready: boolean
  /**
   * Why the node is not ready: `not a member yet`, `group 12 is behind`, `no link to n2`,
   * `draining`. When it is ready: empty, or that its disk is full.
   */
  readonly reasons: readonly string[]
}

export interface NodeStatus {
  readonly node: {
    readonly index: number
    readonly name: string
    readonly bootId: string
    readonly version: string
    readonly uptimeS: number
  }
  readonly cluster: {
    readonly id: string
    readonly name: string
    /** The incarnation of this node. It tells apart two clusters with one id. Nodes up to 0.3.9 do not say it. */
    readonly disk?: string
    /** Those of all members, also of removed ones. Nodes up to 0.3.10 do not say them. */
    readonly disks?: readonly string[]
  }
  /**
   * Data formats: the newest one that this node reads, the one that all nodes write, and that of its own store
   * (docs/operating/upgrading.md).
   */
  readonly format: { readonly reads: number; readonly cluster: number; readonly store?: number }
  readonly members: readonly MemberReport[]
  readonly groups: readonly GroupReport[]
  /** What of the machine clients and caches may use: numbers of connections and files, and bytes. */
  readonly shares: NodeShares
  /** Client connections on this node. */
  readonly sessions: number
  /** Topics loaded on this node as owner or proxy. */
  readonly topics: number
  /** How the backups go that the cluster takes by itself. Null: it takes none. Missing: an older version. */
  readonly backups?: ScheduleFacts | null
  /** Null: no restore keeps partitions closed that this node leads. Missing: an older version. */
  readonly restore?: UnfinishedRestore | null
  /** What keeps files of clients from being stored, and what helps; empty: nothing. Missing: an older version. */
  readonly fileProblem?: string
  /** So many unused files of the partitions that it leads stay, because this partition did not answer. Null: none. Missing: an older version. */
  readonly postponedSweep?: { readonly files: number; readonly partition: number } | null
  /** A damaged file of the store with which this node goes on, because no other can refill it. Missing: none is known. */
  readonly damage?: string | undefined
  /** Hooks and push, if they do not take the events of this node. Missing: an older version. */
  readonly stalled?: readonly StalledReceiver[]
  /**
   * When other nodes stop accepting the certificate that this one uses, ms since 1970. Null: `peer-tls` is off. Missing: an
   * older version.
   */
  readonly peerCertificateEnds?: number | null
  /** Why the files of that certificate cannot be used as they are now. Missing: nothing is known against them. */
  readonly peerCertificateFault?: string | undefined
  /** The same for the files of the certificate for clients. */
  readonly clientCertificateFault?: string | undefined
  /** Options that must be the same on every node, but for defaults. Missing: an older version. */
  readonly settings?: Readonly<Record<string, string>>
  /** It decides which API keys count, and who may sign up. Missing: an older version. */
  readonly profile?: Profile
}

/** A program outside the cluster that has not taken an event for a while. */
export interface StalledReceiver {
  readonly receiver: string
  /** Events that wait for it. */
  readonly waiting: number
  /** From when the oldest one is that it did not take, ms since 1970. */
  readonly since: number
  /** What happened at the last try. */
  readonly why: string
}

export interface MemberReport {
  readonly index: number
  readonly name: string
  readonly peer: string
  readonly client: string
  /** `voter`, `learner`, `draining` or `gone`. */
  readonly state: string
  /**
   * `data`: it may hold partitions. `edge`: it only serves clients. Missing: the node that answers
   * has a version without edges.
   */
  readonly role?: NodeRole
  /** True if this node has a link to it now. A node counts as linked to itself. */
  readonly up: boolean
  /** Of the node's current run; null if unknown. */
  readonly bootId: string | null
  readonly rttMs: number | null
  /** Round trips keep taking more than half an election timeout. Missing: an older version. */
  readonly isSlow?: boolean
}

export interface GroupReport {
  readonly group: number
  readonly role: string
  readonly term: number
  /** The disk has this term at least. 0: nothing was stored since the group was opened. Missing: an older server. */
  readonly storedTerm?: number
  /** Node index of the leader; 0 or null if unknown. */
  readonly lead: number | null
  readonly commit: number
  readonly applied: number
  readonly last: number
  /** Node indexes. While the members are being changed (joint phase): those of the new set. */
  readonly voters: readonly number[]
  readonly learners: readonly number[]
  /** True while two sets of voters decide together, because the members are being changed. */
  readonly joint: boolean
  /**
   * True if this node must not vote in the group until its copy is refilled: it lost records, or
   * had given up its copy.
   */
  readonly muted: boolean
  /**
   * Counts the replicas that this process has opened. A group that left and came back has a larger
   * number.
   */
  readonly opened: number
}

export interface DigestReport {
  /** Without groups that are being opened, closed or replaced. */
  readonly groups: readonly GroupDigest[]
}

export interface GroupDigest {
  readonly group: number
  readonly applied: number
  /** The same on every replica that has applied the same index (I17). */
  readonly digest: string
}

export interface NodesReport {
  readonly tableVersion: number
  /** Partitions that are not yet where the table wants them with all their files, as far as this node knows. */
  readonly moving: number
  /** All members that are not removed. */
  readonly nodes: readonly MemberProgress[]
}

export interface MemberProgress {
  readonly index: number
  readonly name: string
  readonly peer: string
  readonly client: string
  readonly zone: string
  /** `joining`, `active` or `draining`. */
  readonly state: string
  /** As in MemberReport. */
  readonly role?: NodeRole
  /** True if the node that answers has a link to it. */
  readonly up: boolean
  /** Its disk is full. Nodes of 0.3.9 do not say. */
  readonly full?: boolean
  /** The partitions that the table gives to the node, and how many of them it should lead. */
  readonly preferred: PartitionCounts
  /** The partitions in which the node votes, and how many of them it leads. */
  readonly actual: PartitionCounts
  /** The partitions that the node still copies, without a vote. */
  readonly catchingUp: number
  /**
   * Partitions whose files the node, if it is up, still fetches or checks; and those of which files might be lost with it.
   * Missing: the node that answers has an older version.
   */
  readonly files?: { readonly lacks: number; readonly holds: number }
}

export interface PartitionCounts {
  readonly replicas: number
  readonly leads: number
}

export interface RingReport {
  readonly version: number
  /** The same on every node that has this version of the table. */
  readonly hash: string
  readonly partitions: readonly PartitionReport[]
  /** Replicas that each partition should have, if there are so many nodes. Missing: as `edges`. */
  readonly copies?: number
  /** Members that never hold any. Missing: the node that answers is of an earlier version. */
  readonly edges?: readonly string[]
}

export interface PartitionReport {
  readonly partition: number
  /** Node names, in order of preference. */
  readonly replicas: readonly string[]
  readonly preferred: string
  /** The leader, as far as this node knows; null if it knows of none. */
  readonly actual: string | null
  readonly term: number
}

export interface LocateReport extends PartitionReport {
  readonly topic: string
}
