import { metaGroup } from '../ids/group-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { isMajority } from '../majority.ts'
import { placed } from '../ring/table.ts'
import type { MetaCommand } from './command.ts'
import { FileKeepers } from './file-keepers.ts'
import { confMembers, isBusy, isUp, memberOf, sceneOf } from './group-scene.ts'
import type { Led, PlacementView, Scene } from './group-scene.ts'
import { dataMembers, memberAt } from './meta-state.ts'
import type { ClusterMember } from './meta-state.ts'
import { chooseVoters } from './meta-voters.ts'

/** What a removal depends on. Any node may ask, not only the one that leads meta. */
export type RemovalView = Pick<PlacementView, 'state' | 'reports'>

/** This only looks and decides nothing. */
const noLimits = { maxMoves: 0, maxMovesPerNode: 0, maxLagEntries: 0 }

/** A command that takes from a node what it holds: a drain, or the removal after it. */
export type Removal = Extract<MetaCommand, { kind: 'set-state' | 'remove-member' }>

export type RemovalFault = 'still-holds' | 'endangers' | 'endangers-files' | 'too-few-copies'

export function isRemoval(command: MetaCommand): command is Removal {
  return command.kind === 'remove-member' || isDrain(command)
}

function isDrain(command: MetaCommand): boolean {
  return command.kind === 'set-state' && command.state === 'draining'
}

/** Why the copies of what the node holds do not allow this now. Null: they do. */
export function removalFault(view: RemovalView, command: Removal): RemovalFault | null {
  const member = memberAt(view.state, command.index)
  if (member === undefined || member.state === 'removed') return null
  const fault = replicaFault(view, command, member)
  if (fault !== null || command.kind !== 'remove-member' || command.keepsFiles !== true)
    return fault
  const atRisk = new FileKeepers(view.state, view.reports).dependOn(member)
  return atRisk.length > 0 ? 'endangers-files' : null
}

function replicaFault(
  view: RemovalView,
  command: Removal,
  member: ClusterMember,
): RemovalFault | null {
  if (member.role === 'edge') {
    return command.kind === 'remove-member' && heldBy(view, member.index).length > 0
      ? 'still-holds'
      : null
  }
  if (command.kind === 'remove-member') {
    if (!command.force) {
      if (member.state === 'active') return null
      if (heldBy(view, member.index).length > 0) return 'still-holds'
      // A node that had nothing to give away is drained before it has lost its vote in meta.
      return endangeredBy(view, member.index).length > 0 ? 'endangers' : null
    }
    if (endangeredBy(view, member.index).length > 0) return 'endangers'
  }
  return leavesTooFew(view, member) ? 'too-few-copies' : null
}

/**
 * True if too few living nodes would be left for the full number of replicas, while an earlier
 * removal is still moving data. Whoever asked did not see how that one ends. A dead node has no
 * living copy, so it may always go. One removal alone may leave fewer: then it was meant.
 */
function leavesTooFew(view: RemovalView, member: ClusterMember): boolean {
  const { state, reports } = view
  if (member.state === 'draining' || !reports.has(member.index)) return false
  const left = dataMembers(state).filter(
    ({ index, state: is }) => is === 'active' && index !== member.index && reports.has(index),
  )
  if (left.length >= state.replicationFactor) return false
  const leavers = state.members.filter(({ index }) => index !== member.index)
  if (leavers.some(({ index, state: is }) => is === 'draining' && heldBy(view, index).length > 0))
    return true
  const removed = new Set(leavers.filter((it) => it.state === 'removed').map((it) => it.index))
  const { leaders } = sceneOf({ ...view, limits: noLimits })
  return [...leaders.values()].some(
    ({ group }) =>
      group.group !== metaGroup && [...confMembers(group.conf)].some((it) => removed.has(it)),
  )
}

/**
 * Partitions in which `node` still has a part, and those of which nothing is known because their
 * leader does not report. A drained node may go when there are none. In order.
 *
 * The table gives an edge nothing, so it counts only for what is known to be there: a version that
 * knows no edges may have given it partitions.
 */
export function heldBy(view: RemovalView, node: NodeIndex): GroupId[] {
  const { leaders } = sceneOf({ ...view, limits: noLimits })
  const files = view.reports.get(node)?.files ?? []
  const isEdge = memberAt(view.state, node)?.role === 'edge'
  return partitions(view).filter((group) => {
    const led = leaders.get(group)
    if (files.includes(group) || placed(view.state.table, group).replicas.includes(node))
      return true
    return led === undefined ? !isEdge : confMembers(led.group.conf).has(node)
  })
}

/**
 * Groups that could no longer decide if `node` were gone for good: no live majority of their voters
 * would be left, now, before their last change or after their next one, or nothing is known about them. Ask before you
 * remove a node by force, because what such a group holds may be lost. In order.
 */
export function endangeredBy(view: RemovalView, node: NodeIndex): GroupId[] {
  const scene = sceneOf({ ...view, limits: noLimits })
  return [metaGroup, ...partitions(view)].filter((group) => {
    const led = scene.leaders.get(group)
    if (led === undefined || maySoonNeed(scene, led, node) || mayStillNeed(scene, led, node))
      return true
    const { voters, outgoing } = led.group.conf
    return [voters, outgoing].some((half) => {
      const left = half.filter((it) => it !== node && isUp(scene, led, it))
      return half.includes(node) && !isMajority(left.length, half.length)
    })
  })
}

/**
 * True if the group may be changing to voters that have no majority without `node`. Reports show
 * new voters late, so this assumes the worst: as few as the change may leave, with `node` and all
 * dead ones among them. A node that nobody hears can only gain weight by a change that has begun.
 */
function maySoonNeed(scene: Scene, led: Led, node: NodeIndex): boolean {
  const { group, conf, pending } = led.group
  if (!pending && !scene.reports.has(node) && memberOf(led, node)?.active !== true) return false
  // The change may be for an earlier table, or from before a drain. Then nothing tells where it leads.
  if (isBusy(scene, led) && confMembers(conf).has(node)) return true
  const isMeta = group === metaGroup
  const wanted = isMeta ? chooseVoters(scene, led) : placed(scene.state.table, group).replicas
  const mayFillIn = isMeta
    ? memberAt(scene.state, node)?.state === 'active'
    : confMembers(conf).has(node)
  if (!wanted.includes(node) && !mayFillIn) return false
  const others = conf.voters.filter((it) => it !== node)
  const fewest = Math.min(wanted.length, others.length + 1)
  const promoted = conf.learners.filter((it) => it !== node && wanted.includes(it))
  const dead = [...others, ...promoted].filter((it) => !isUp(scene, led, it))
  return !isMajority(fewest - dead.length - 1, fewest)
}

/**
 * True if `node` may have left the group by a change that the others can still forget in a restart. They would then ask for
 * its vote again. Of a node that does not report, nobody knows which groups it has left. It waits only while a leader stores
 * a change: to wait for every seal would keep it as long as any partitions move.
 */
function mayStillNeed({ reports }: Scene, led: Led, node: NodeIndex): boolean {
  const { group, conf, pending, sealed } = led.group
  if (sealed || confMembers(conf).has(node)) return false
  return reports.get(node)?.holds.includes(group) ?? pending
}

function partitions({ state }: RemovalView): GroupId[] {
  return state.table.partitions.map((_, at) => at + 1)
}
