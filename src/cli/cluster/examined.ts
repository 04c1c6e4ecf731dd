import type {
  ClockFacts,
  MemberReport,
  NodesReport,
  NodeStatus,
  Readiness,
  RingReport,
} from '../../admin/facts.ts'
import type { Vitals } from '../../admin/vitals.ts'

/** What a node said, and how its client address answered. */
export interface Examined {
  readonly name: string
  readonly role: NonNullable<MemberReport['role']>
  /** Null: it did not answer at all. */
  readonly said: {
    readonly readiness: Readiness
    readonly status: NodeStatus
    readonly clock: ClockFacts
    readonly ring: RingReport
    readonly nodes: NodesReport
    readonly vitals: Vitals | null
    /** Of the newest secret that it has. */
    readonly secretVersion: number
  } | null
  /** True: it has said nothing, because it does not take the admin token that others take. */
  readonly refusesToken?: boolean
  /** What its start waits for. Until that is over it says nothing else. Missing: it has started, or is silent. */
  readonly starting?: readonly string[] | undefined
  /** What it tells the other nodes. It counts if it cannot be asked from here. Missing: nothing. */
  readonly heard?: Vitals
  readonly clientPort: ClientPort
  /** Missing: its file names none, or the command has not read it. */
  readonly zoneInFile?: string | undefined
}

/** The client address, as seen from where the command runs. */
export interface ClientPort {
  readonly address: string
  readonly isOpen: boolean
  /** When its certificate ends, ms since 1970. Null: it has none. */
  readonly certificateEnds: number | null
}

export type Said = NonNullable<Examined['said']>
export type Found = Said & Pick<Examined, 'name' | 'role'>

/** Who tells about the partitions. A node that is cut off knows of no leaders, and an edge may know old ones. */
export function bestInformed<T extends Pick<Facts, 'role' | 'readiness'>>(
  nodes: readonly T[],
): T[] {
  const doubt = ({ role, readiness }: T): number =>
    (role === 'edge' ? 2 : 0) + (readiness.ready ? 0 : 1)
  return nodes.toSorted((a, b) => doubt(a) - doubt(b)).slice(0, 1)
}

export function answerOf({ name, role, said }: Examined) {
  return said === null ? [] : [{ name, role, ...said }]
}

/** What is known of a node, whoever it said it to. */
export interface Facts {
  readonly name: string
  readonly role: Examined['role']
  readonly readiness: Readiness
  readonly version: string
  /** False: it does not follow the clock of its machine. */
  readonly followsClock: boolean
  readonly aheadMs: number
  /** As in `ClockFacts`. */
  readonly leapMs?: number | undefined
  readonly vitals: Vitals | null
}

/** Empty if it answers nobody. */
export function factsOf({ name, role, said, heard }: Examined): Facts[] {
  if (said !== null) {
    const { readiness, status, clock, vitals } = said
    const { version } = status.node
    const followsClock = clock.source === 'machine'
    const { aheadMs, leapMs } = clock
    return [{ name, role, readiness, version, followsClock, aheadMs, leapMs, vitals }]
  }
  if (heard === undefined) return []
  const { version, clockAheadMs: aheadMs } = heard
  const clock = { followsClock: true, aheadMs, leapMs: heard.clockLeapMs || undefined }
  return [{ name, role, readiness: heard, version, ...clock, vitals: heard }]
}
