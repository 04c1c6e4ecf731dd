import type { NodeIndex } from '../ids/node-index.ts'
import {
  isBusy,
  isCaughtUp,
  isHealthy,
  isInJointPhase,
  isMoving,
  steps,
  takesCopies,
} from './group-scene.ts'
import type { Led, Scene } from './group-scene.ts'
import type { MoveBudget } from './move-budget.ts'
import type { ConfStep } from './node-report.ts'
import type { FirstConf } from './seed.ts'

/** What one partition should do next on its way to the nodes that the table gives it. */
export interface Intent {
  /**
   * `add`: begin to copy to these nodes, or to as many as there is room for. `begin`: enter a joint
   * phase. `go on`: end what is under way, or change one voter. That never waits.
   */
  readonly kind: 'add' | 'begin' | 'go on'
  readonly steps: readonly ConfStep[]
}

/**
 * Returns the next step, or null if there is nothing to do, or nothing that can be done now. In
 * this order: end a joint phase that does not end by itself; remove learners that the table no
 * longer names; add nodes that are missing; and when all live nodes of the table have caught up,
 * change the voters at once. A node that is dead, has a full disk or has not opened the group is not waited for. Nor is one
 * without room for another copy: those that fill it may be waiting for this partition's learners in turn.
 */
export function intentOf(
  scene: Scene,
  led: Led,
  assigned: readonly NodeIndex[],
  budget: Pick<MoveBudget, 'hasRoom'>,
): Intent | null {
  if (isBusy(scene, led)) return null
  const { conf } = led.group
  if (isSettled(conf, assigned) || !isHealthy(scene, led, conf.voters)) return null
  if (isInJointPhase(conf)) {
    // The old voters must agree to the end of the joint phase.
    if (conf.autoLeave || !isHealthy(scene, led, conf.outgoing)) return null
    return { kind: 'go on', steps: [] }
  }
  const stray = conf.learners.filter((node) => !assigned.includes(node))
  if (stray.length > 0) return { kind: 'go on', steps: steps('remove', stray) }
  const coming = assigned.filter(
    (node) =>
      !conf.voters.includes(node) &&
      (takesCopies(scene, node) || isReady(scene, led, node)) &&
      (conf.learners.includes(node) || (budget.hasRoom(node) && mayAdd(scene, led, node))),
  )
  const missing = coming.filter((node) => !conf.learners.includes(node))
  if (missing.length > 0) return { kind: 'add', steps: steps('add-learner', missing) }
  return voterChange(scene, led, assigned, coming)
}

/** True if a new voter would take the place of a dead one, or an empty place. */
export function needsRepair(
  { reports }: Scene,
  { group }: Led,
  assigned: readonly NodeIndex[],
): boolean {
  const left = group.conf.voters.filter((node) => assigned.includes(node) || reports.has(node))
  return left.length < assigned.length
}

/** True for nearly all partitions nearly all the time. */
function isSettled(conf: FirstConf, assigned: readonly NodeIndex[]): boolean {
  const { voters } = conf
  return (
    !isMoving(conf) &&
    voters.length === assigned.length &&
    assigned.every((it) => voters.includes(it))
  )
}

/**
 * A node is added only when it has the group open and has applied this table or a later one. Then
 * it refuses an order to forget the group that belongs to an earlier table, and what it
 * acknowledges from now on stays.
 */
function mayAdd({ state, reports }: Scene, { group }: Led, node: NodeIndex): boolean {
  const report = reports.get(node)
  if (report === undefined || report.tableVersion < state.table.version) return false
  return report.holds.includes(group.group)
}

function voterChange(
  scene: Scene,
  led: Led,
  assigned: readonly NodeIndex[],
  coming: readonly NodeIndex[],
): Intent | null {
  const { conf } = led.group
  const target = nextVoters(scene, led, assigned, coming)
  const added = target.filter((node) => !conf.voters.includes(node))
  const removed = conf.voters.filter((node) => !target.includes(node))
  const all = [...steps('add-voter', added), ...steps('remove', removed)]
  if (all.length === 0 || !isHealthy(scene, led, target)) return null
  // One voter more or less always shares a majority with the voters before. More than one need a
  // joint phase.
  return { kind: all.length === 1 || isMoving(conf) ? 'go on' : 'begin', steps: all }
}

/**
 * The voters to have next: nodes of the table that vote or could vote, and as many others as are
 * needed for the full number. So a lost voter is replaced and not just removed: two voters alone
 * survive no more than three of which one is dead. While one of `coming` is behind, nobody is
 * promoted, so that all change at once. But a repair does not wait: that node may never catch up. Other
 * new nodes delay only themselves.
 */
function nextVoters(
  scene: Scene,
  led: Led,
  assigned: readonly NodeIndex[],
  coming: readonly NodeIndex[],
): NodeIndex[] {
  const { conf } = led.group
  const kept = assigned.filter((node) => conf.voters.includes(node))
  const ready = coming.filter((node) => isReady(scene, led, node))
  const isTime = ready.length === coming.length || needsRepair(scene, led, assigned)
  const target = [...kept, ...(isTime ? ready : [])]
  const rest = conf.voters.filter((node) => !assigned.includes(node))
  rest.sort((a, b) => worth(scene, led, target, b) - worth(scene, led, target, a) || a - b)
  target.push(...rest.slice(0, Math.max(assigned.length - target.length, 0)))
  const self = led.by.node
  if (!target.includes(self) && awaitsHandover(scene, led, target, assigned)) target.push(self)
  return target
}

function isReady(scene: Scene, led: Led, node: NodeIndex): boolean {
  return led.group.conf.learners.includes(node) && isCaughtUp(scene, led, node)
}

/**
 * Which voter outside the table stays longest: one that has caught up in a zone that the `others`
 * lack, then the leader, then those that are alive. A node without a zone is in one of its own.
 */
function worth(scene: Scene, led: Led, others: readonly NodeIndex[], node: NodeIndex): number {
  const zoneOf = (index: NodeIndex) => scene.state.members.find((it) => it.index === index)?.zone
  const addsZone = zoneOf(node) === '' || !others.some((it) => zoneOf(it) === zoneOf(node))
  const rank = node === led.by.node ? 2 : Number(scene.reports.has(node))
  return addsZone && isCaughtUp(scene, led, node) ? rank + 2 : rank
}

/**
 * A leader outside the table stays as one voter too many for as long as the preferred owner votes,
 * or is about to, and can take over. So the leadership moves once, to where it belongs. Otherwise
 * the leader is removed like any other voter, and passes on the leadership when that is committed.
 */
function awaitsHandover(
  scene: Scene,
  led: Led,
  target: readonly NodeIndex[],
  assigned: readonly NodeIndex[],
): boolean {
  const preferred = assigned[0]
  if (preferred === undefined || !target.includes(preferred)) return false
  // A node with a full or slow disk gets no leadership (placement/handover.ts), and may stay so for days.
  if (scene.reports.get(preferred)?.behind === true) return false
  return takesCopies(scene, preferred) && isCaughtUp(scene, led, preferred)
}
