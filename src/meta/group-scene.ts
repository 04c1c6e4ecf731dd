import type { GroupId } from '../ids/group-id.ts'
import { isSameNodes } from '../ids/node-index.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { isMajority } from '../majority.ts'
import { liveMembers } from './meta-state.ts'
import type { MetaState } from './meta-state.ts'
import type { ConfStep, LedGroup, LedMember, NodeReport, PlacementLimits } from './node-report.ts'
import type { FirstConf } from './seed.ts'

/** What is known when the placement is decided. */
export interface PlacementView {
  readonly state: MetaState
  /** By node. Only new reports: a node without one counts as dead. */
  readonly reports: ReadonlyMap<NodeIndex, NodeReport>
  readonly limits: PlacementLimits
}

/** A group, as its leader reports it. */
export interface Led {
  readonly by: NodeReport
  readonly group: LedGroup
}

/** The same, sorted: only reports of members, and the leader of each group. */
export interface Scene extends PlacementView {
  readonly leaders: ReadonlyMap<GroupId, Led>
}

export function sceneOf(view: PlacementView): Scene {
  const reports = new Map<NodeIndex, NodeReport>()
  for (const { index } of liveMembers(view.state)) {
    const report = view.reports.get(index)
    if (report !== undefined) reports.set(index, report)
  }
  return { ...view, reports, leaders: leadersOf(reports.values()) }
}

/** If several nodes claim to lead a group, the highest term is right: a term has one leader. */
export function leadersOf<R extends Leading>(
  reports: Iterable<R>,
): Map<GroupId, { readonly by: R; readonly group: R['leads'][number] }> {
  const leaders = new Map<GroupId, { readonly by: R; readonly group: R['leads'][number] }>()
  for (const by of reports) {
    for (const group of by.leads) {
      const other = leaders.get(group.group)
      if (other === undefined || group.term > other.group.term) {
        leaders.set(group.group, { by, group })
      }
    }
  }
  return leaders
}

interface Leading {
  readonly leads: readonly Pick<LedGroup, 'group' | 'term'>[]
}

/** Everybody who is a voter or a learner of the group. */
export function confMembers(conf: FirstConf): Set<NodeIndex> {
  return new Set([...conf.voters, ...conf.outgoing, ...conf.learners, ...conf.learnersNext])
}

export function isInJointPhase(conf: FirstConf): boolean {
  return conf.outgoing.length > 0
}

/** True while data is being copied, or while two sets of voters decide together. */
export function isMoving(conf: FirstConf): boolean {
  return isInJointPhase(conf) || conf.learners.length > 0
}

/** True if these replicas are the voters of the group, and nobody comes or goes. Without a `conf`, no leader has reported it. */
export function isInPlace(
  conf: Omit<FirstConf, 'autoLeave'> | undefined,
  replicas: readonly NodeIndex[],
): boolean {
  if (conf === undefined) return false
  const { voters, outgoing, learners, learnersNext } = conf
  const isSettled = outgoing.length + learners.length + learnersNext.length === 0
  return isSettled && isSameNodes(replicas, voters)
}

/** How many partitions have other members than the table says, by the reports of their leaders. */
export function countMoving({ table }: MetaState, reports: Iterable<NodeReport>): number {
  const leaders = leadersOf(reports)
  return table.partitions.filter(({ replicas }, at) => {
    const conf = leaders.get(at + 1)?.group.conf
    return conf !== undefined && !isInPlace(conf, replicas)
  }).length
}

/**
 * True if the node is alive for this node and for the leader of the group. If only one of them
 * thinks so, a link may be broken.
 */
export function isUp(scene: Scene, led: Led, node: NodeIndex): boolean {
  if (node === led.by.node) return true
  return scene.reports.has(node) && memberOf(led, node)?.active === true
}

/** True if the node lives, and has space for the copy of a partition. */
export function takesCopies({ reports }: Scene, node: NodeIndex): boolean {
  const report = reports.get(node)
  return report !== undefined && report.full !== true
}

/** True if a majority of these voters could decide now. */
export function isHealthy(scene: Scene, led: Led, voters: readonly NodeIndex[]): boolean {
  const up = voters.filter((node) => isUp(scene, led, node)).length
  return isMajority(up, voters.length)
}

/**
 * Only a learner itself knows whether it is still muted. As a voter it could then elect nobody. One that
 * lacks the change that added it may still obey an old order to drop the group, and be muted by that.
 */
export function isCaughtUp(scene: Scene, led: Led, node: NodeIndex): boolean {
  if (node === led.by.node) return true
  const member = memberOf(led, node)
  if (member === undefined || member.snapshot || !isUp(scene, led, node)) return false
  if (member.learner && scene.reports.get(node)?.muted?.includes(led.group.group)) return false
  if (member.learner && member.match < (led.group.confIndex ?? 0)) return false
  return member.match > 0 && member.match + scene.limits.maxLagEntries >= led.group.commit
}

/**
 * True if the leader should not be asked for a change now: one is under way, or the leader is about
 * to go, or it has applied another table.
 */
export function isBusy({ state }: Scene, { by, group }: Led): boolean {
  const { conf, pending } = group
  const isVoter = conf.voters.includes(by.node) || conf.outgoing.includes(by.node)
  return pending || !isVoter || by.tableVersion !== state.table.version
}

/**
 * True if a majority of the voters holds everything that is committed. Then nothing is lost with
 * the leader.
 */
export function isCommitHeld(led: Led): boolean {
  const { commit, conf } = led.group
  const { voters } = conf
  const holding = voters.filter(
    (node) => node === led.by.node || (memberOf(led, node)?.match ?? 0) >= commit,
  )
  return isMajority(holding.length, voters.length)
}

export function steps(kind: ConfStep['kind'], nodes: Iterable<NodeIndex>): ConfStep[] {
  return [...nodes].map((id) => ({ kind, id }))
}

export function memberOf({ group }: Led, node: NodeIndex): LedMember | undefined {
  return group.members.find((it) => it.node === node)
}
