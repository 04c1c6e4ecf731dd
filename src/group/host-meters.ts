import type { GroupId } from '../ids/group-id.ts'
import type { Counter, Gauge, Logger, Metrics } from '../ports.ts'
import type { CampaignCause, RaftEvent } from '../raft/config.ts'
import type { Group } from './group.ts'

export interface HostMeters {
  readonly groups: Gauge
  readonly led: Gauge
  readonly quiescent: Gauge
  readonly muted: Gauge
  readonly stuck: Gauge
  readonly elections: Counter
  /** The same elections, by cause. */
  readonly electionsBy: Readonly<Record<CampaignCause, Counter>>
  readonly strays: Counter
  readonly turn: { observe(value: number): void }
}

export function hostMeters(metrics: Metrics): HostMeters {
  return {
    groups: metrics.gauge('groups', 'Groups that this node has a replica of'),
    led: metrics.gauge('groups_led', 'Groups that this node leads'),
    quiescent: metrics.gauge(
      'groups_quiescent',
      'Groups in which nothing happens, so that they cost no ticks and heartbeats',
    ),
    muted: metrics.gauge(
      'groups_muted',
      'Groups that do not vote because this node lost records of them, or had given them up',
    ),
    stuck: metrics.gauge(
      'groups_stuck',
      'Groups that this node leads and that commit nothing although there is something to commit',
    ),
    elections: metrics.counter('group_elections_total', 'Times that this node stood for election'),
    electionsBy: {
      timeout: metrics.counter(
        'group_elections_by_timeout_total',
        'Of these, because no leader was heard for an election timeout',
      ),
      'lost-link': metrics.counter(
        'group_elections_by_lost_link_total',
        'Of these, because the connection to the leader broke',
      ),
      transfer: metrics.counter(
        'group_elections_by_transfer_total',
        'Of these, because the leader handed over',
      ),
      asked: metrics.counter(
        'group_elections_asked_total',
        'Of these, because this node asked for it',
      ),
    },
    strays: metrics.counter(
      'group_stray_messages_total',
      'Raft messages for a group that is not here',
    ),
    turn: metrics.histogram(
      'group_turn_groups',
      'Groups worked on in one turn',
      [1, 4, 16, 64, 256],
    ),
  }
}

/** Sets the gauges that count groups by what they do. Returns how many are quiescent. */
export function countGroups(groups: Iterable<Group>, meters: HostMeters): number {
  let led = 0
  let quiescent = 0
  let muted = 0
  let stuck = 0
  for (const group of groups) {
    if (group.isLeader) led++
    if (group.isQuiescent) quiescent++
    if (group.isMuted) muted++
    if (group.stuck !== null) stuck++
  }
  meters.led.set(led)
  meters.quiescent.set(quiescent)
  meters.muted.set(muted)
  meters.stuck.set(stuck)
  return quiescent
}

const quorumCure =
  'if this repeats while all nodes run, links or machines are too slow for tick-ms: docs/operating/running.md'

/** Called by Raft in the middle of its work, so this only counts and logs. */
export function noteEvent(
  group: GroupId,
  event: RaftEvent,
  meters: HostMeters,
  logger: Logger,
): void {
  if (event.kind === 'role' && event.role === 'candidate') {
    meters.elections.add()
    meters.electionsBy[event.cause].add()
  } else if (event.kind === 'quorum-lost') {
    logger.warn({ group, term: event.term, cure: quorumCure }, 'this leader has lost its quorum')
  }
}
