import type { PartitionReport, RingReport } from './facts.ts'
import type { Distribution } from './metrics.ts'
import type { BusyTopic, MemberVitals, Vitals } from './vitals.ts'

/**
 * What two looks at a cluster say together. The console in the browser and `flotilla top` use it, so this
 * file must need nothing else at run time.
 */
export interface Look {
  /** When the page or the command asked, monotonic ms. */
  readonly at: number
  readonly nodes: readonly MemberVitals[]
  readonly ring: RingReport
}

/** A cluster in which more publishes fail is not well. The alert FlotillaPublishesFail has the same share. */
const maxFailedShare = 0.05

/** Of one node, per second. `cpu` is in cores. */
export interface Rates {
  readonly stored: number
  readonly received: number
  readonly sent: number
  readonly cpu: number
}

/** Null: the node did not answer both times, or began anew in between. */
export function ratesOf(name: string, before: Look | undefined, now: Look): Rates | null {
  const node = seenTwice(before, now).find((it) => it.name === name)
  if (node === undefined) return null
  const { from, to } = node
  const seconds = (to.upMs - from.upMs) / 1_000
  return {
    stored: (to.stored - from.stored) / seconds,
    received: (to.received - from.received) / seconds,
    sent: (to.sent - from.sent) / seconds,
    cpu: (to.cpuMs - from.cpuMs) / 1_000 / seconds,
  }
}

/** How long clients of all nodes waited for the answers that came between the looks, s. */
export function waitedBetween(before: Look | undefined, now: Look): Distribution {
  const bounds = now.nodes.find(({ vitals }) => vitals !== null)?.vitals?.requests.bounds ?? []
  const counts = Array.from({ length: bounds.length + 1 }, () => 0)
  for (const { from, to } of seenTwice(before, now)) {
    for (const [i, count] of to.requests.counts.entries()) {
      counts[i]! += count - (from.requests.counts[i] ?? 0)
    }
  }
  return { bounds, counts }
}

/** The topics of the whole cluster that get most messages, the busiest first. */
export function busiestOf({ nodes }: Look, count: number): BusyTopic[] {
  const all = nodes.flatMap(({ vitals }) => vitals?.busiest ?? [])
  return all.sort((a, b) => b.perSecond - a.perSecond).slice(0, count)
}

/** The value that `share` of all observations do not exceed, as near as the bounds tell. Null: there are none. */
export function percentile({ bounds, counts }: Distribution, share: number): number | null {
  const all = counts.reduce((sum, count) => sum + count, 0)
  if (all === 0) return null
  let left = share * all
  for (const [i, count] of counts.entries()) {
    if (left <= count && count > 0) {
      const low = i === 0 ? 0 : (bounds[i - 1] ?? 0)
      return low + ((bounds[i] ?? low) - low) * (left / count)
    }
    left -= count
  }
  return bounds.at(-1) ?? null
}

/** What happened between two looks, in sentences. */
export function eventsBetween(before: Look, now: Look): string[] {
  return [...nodeEvents(before, now), ...ringEvents(before.ring, now.ring)]
}

function nodeEvents(before: Look, now: Look): string[] {
  const events: string[] = []
  for (const { name, state, vitals } of now.nodes) {
    const known = before.nodes.find((node) => node.name === name)
    if (state && known?.state && state !== known.state) events.push(`${name} is ${state}`)
    if (known === undefined) events.push(`${name} is a new member`)
    else if (vitals === null && known.vitals !== null) events.push(`${name} does not answer`)
    else if (vitals !== null && known.vitals === null) events.push(`${name} answers again`)
    else if (vitals !== null && known.vitals !== null) {
      if (vitals.upMs < known.vitals.upMs) events.push(`${name} was started anew`)
      const why = vitals.reasons.join('; ')
      if (withoutProgress(why) !== withoutProgress(known.vitals.reasons.join('; ')))
        events.push(why === '' ? `${name} is ready` : `${name}: ${why}`)
    }
  }
  for (const { name } of before.nodes) {
    if (!now.nodes.some((node) => node.name === name)) events.push(`${name} is no member any more`)
  }
  return events
}

function ringEvents(before: RingReport, now: RingReport): string[] {
  const events: string[] = []
  const moved = new Map<string, number>()
  for (const partition of now.partitions) {
    const was = leaderOf(before, partition)
    const is = partition.actual
    if (was === is) continue
    const says =
      is === null
        ? `without a leader, which was ${was}`
        : was === null
          ? `led by ${is} again`
          : `led by ${is} instead of ${was}`
    moved.set(says, (moved.get(says) ?? 0) + 1)
  }
  for (const [says, count] of moved) {
    events.push(count === 1 ? `One partition is ${says}` : `${count} partitions are ${says}`)
  }
  if (before.version !== 0 && now.version !== before.version) {
    events.push(`The partition table has changed: version ${now.version}`)
  }
  return events
}

/** The partitions whose leader is another one than before. */
export function movedPartitions(before: RingReport | undefined, now: RingReport): Set<number> {
  const moved = now.partitions.filter(
    (it) => before !== undefined && leaderOf(before, it) !== it.actual,
  )
  return new Set(moved.map(({ partition }) => partition))
}

/** One sentence about the cluster as it is, and whether it is good news. */
export function healthOf(
  now: Look,
  before?: Look,
): { readonly isWell: boolean; readonly says: string } {
  const { nodes, ring } = now
  const silent = nodes.filter(({ vitals }) => vitals === null).map(({ name }) => name)
  const leaderless = ring.partitions.filter(({ actual }) => actual === null).length
  const unready = nodes.flatMap(({ name, vitals }) =>
    vitals === null || vitals.reasons.length === 0 ? [] : [`${name}: ${vitals.reasons.join('; ')}`],
  )
  const damaged = nodes.filter(({ vitals }) => vitals?.damage !== undefined)
  const bad = [
    ...(silent.length > 0
      ? [`${silent.join(' and ')} ${silent.length > 1 ? 'do' : 'does'} not answer`]
      : []),
    ...(leaderless > 0
      ? [`${leaderless} of ${ring.partitions.length} partitions have no leader`]
      : []),
    ...unready,
    ...damaged.map(({ name }) => `${name} has a damaged store: see flotilla doctor`),
    ...failuresBetween(before, now),
  ]
  const isWell = bad.length === 0
  const well = nodes.length === 1 ? 'The node is well' : `All ${nodes.length} nodes are well`
  const changing = nodes.flatMap(({ name, state = 'active' }) =>
    state === 'active' ? [] : [`${name} is ${state}`],
  )
  return { isWell, says: [...(isWell ? [well] : bad), ...changing].join(' · ') }
}

/** Nodes may all be ready while no message gets through, as when the hook that decides about messages fails. */
function failuresBetween(before: Look | undefined, now: Look): string[] {
  let [failed, all] = [0, 0]
  for (const { from, to } of seenTwice(before, now)) {
    const here = (to.failed ?? 0) - (from.failed ?? 0)
    failed += here
    all += here + to.stored - from.stored
  }
  return failed > all * maxFailedShare ? [`${failed} of ${all} publishes have just failed`] : []
}

/** The nodes that answered both times, and did not begin anew in between. Only their counters can be compared. */
function seenTwice(
  before: Look | undefined,
  now: Look,
): { name: string; from: Vitals; to: Vitals }[] {
  return now.nodes.flatMap(({ name, vitals: to }) => {
    const from = before?.nodes.find((node) => node.name === name)?.vitals
    return from && to && to.upMs > from.upMs ? [{ name, from, to }] : []
  })
}

function leaderOf({ partitions }: RingReport, { partition }: PartitionReport): string | null {
  const at = partitions[partition - 1]
  return at?.partition === partition ? at.actual : null
}

/** A count that changes all the time is no event. */
function withoutProgress(reasons: string): string {
  return reasons.replace(/ \(entries to go: \d+\)/, '')
}
