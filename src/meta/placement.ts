import type { GroupId } from '../ids/group-id.ts'
import { metaGroup } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { majority } from '../majority.ts'
import { assign } from '../ring/assignment.ts'
import type { RingMember } from '../ring/assignment.ts'
import { placed } from '../ring/table.ts'
import type { Table } from '../ring/table.ts'
import type { MetaCommand } from './command.ts'
import {
  confMembers,
  isBusy,
  isCaughtUp,
  isCommitHeld,
  isHealthy,
  isMoving,
  sceneOf,
  takesCopies,
} from './group-scene.ts'
import type { Led, PlacementView, Scene } from './group-scene.ts'
import { metaSteps } from './meta-voters.ts'
import { dataMembers } from './meta-state.ts'
import type { MetaState } from './meta-state.ts'
import { MoveBudget } from './move-budget.ts'
import type { ConfStep, DropOrder, Order } from './node-report.ts'
import { intentOf, needsRepair } from './partition-move.ts'
import type { Intent } from './partition-move.ts'

export { defaultPlacementLimits } from './node-report.ts'
export type { PlacementView } from './group-scene.ts'
export type {
  ChangeOrder,
  DropOrder,
  LedGroup,
  LedMember,
  NodeReport,
  Order,
  PlacementLimits,
} from './node-report.ts'

export interface Decision {
  readonly commands: readonly MetaCommand[]
  readonly orders: readonly Order[]
}

/**
 * Decides what the leader of the meta group should order next. It depends on the view alone and
 * remembers nothing, so the next leader goes on where this one stopped. An order that comes twice,
 * late or never does no harm: each says what must still be true when it is carried out, and the
 * same view always leads to the same decision. `preferred`: preferredTable(state), if you have it
 * already.
 */
export function decide(
  view: PlacementView,
  preferred: Table = preferredTable(view.state),
): Decision {
  const scene = sceneOf(view)
  const edges = newEdges(scene)
  return {
    commands:
      edges.length > 0 ? edges : [...promotions(scene), ...newTables(view.state, preferred)],
    orders: [...metaChanges(scene), ...moves(scene), ...drops(scene)],
  }
}

/**
 * Records which members are edges. A joining node becomes active only after its first report, so
 * an edge is known before it could be given anything. This also puts right what a version that
 * knows no edges has stored.
 */
function newEdges({ state, reports }: Scene): MetaCommand[] {
  return dataMembers(state).flatMap((member): MetaCommand[] => {
    const { index, address, clientAddress, bootId, incarnation } = member
    if (reports.get(index)?.role !== 'edge') return []
    const known = { index, address, clientAddress, bootId, incarnation }
    return [{ kind: 'set-address', ...known, role: 'edge' }]
  })
}

/**
 * Computes which nodes should hold each partition. Active members hold partitions, draining ones
 * give theirs away, joining and removed ones and edges do not count. Returns the table in force itself if it
 * already says so. With 4,096 partitions this takes some tenths of a second (docs/internals/ring.md), so keep the
 * result: {@link PreferredTable}.
 */
export function preferredTable(state: MetaState): Table {
  const { partitions, replicationFactor, vnodes, table: previous } = state
  const members = ringMembers(state)
  if (members.every(({ weight }) => weight === 0)) return previous
  return assign({ members, partitions, replicationFactor, vnodes, previous })
}

function ringMembers(state: MetaState): RingMember[] {
  return dataMembers(state)
    .filter((member) => member.state !== 'joining')
    .map(({ index, zone, state: is }) => ({ index, zone, weight: is === 'active' ? 1 : 0 }))
}

/** Keeps {@link preferredTable} while its input stays the same. Restarts, tokens and edges do not change that. */
export class PreferredTable {
  #last: { readonly input: string; readonly previous: Table; readonly table: Table } | null = null

  of(state: MetaState): Table {
    const input = JSON.stringify([state.replicationFactor, state.vnodes, ringMembers(state)])
    if (this.#last?.input !== input || this.#last.previous !== state.table) {
      this.#last = { input, previous: state.table, table: preferredTable(state) }
    }
    return this.#last.table
  }
}

/**
 * A joining member that follows the meta group may hold something from now on. One at a time,
 * because each changes the table.
 */
function promotions(scene: Scene): MetaCommand[] {
  const meta = scene.leaders.get(metaGroup)
  if (meta === undefined) return []
  const { learners, voters } = meta.group.conf
  const ready = scene.state.members.find(({ index, state }) => {
    const version = scene.reports.get(index)?.tableVersion ?? 0
    const isMember = learners.includes(index) || voters.includes(index)
    const isAware = version >= scene.state.table.version
    const follows = state === 'joining' && isMember && isAware && isCaughtUp(scene, meta, index)
    return follows && isLinkedWithAll(scene, index)
  })
  if (ready === undefined) return []
  return [{ kind: 'set-state', index: ready.index, expect: 'joining', state: 'active' }]
}

/**
 * False while a firewall, or an address such as 127.0.0.1, lets only some nodes reach the new one. It would take the votes of
 * sound nodes, and could not give them. A member that is itself at fault can be stopped or drained.
 */
function isLinkedWithAll({ state, reports }: Scene, node: NodeIndex): boolean {
  const linked = reports.get(node)?.linked
  const living = dataMembers(state).filter((it) => it.state === 'active' && reports.has(it.index))
  return linked === undefined || living.every(({ index }) => linked.includes(index))
}

function newTables(state: MetaState, preferred: Table): MetaCommand[] {
  const base = state.table.version
  return preferred === state.table ? [] : [{ kind: 'set-table', base, table: preferred }]
}

function metaChanges(scene: Scene): Order[] {
  const led = scene.leaders.get(metaGroup)
  const steps = led === undefined ? null : metaSteps(scene, led)
  return led === undefined || steps === null ? [] : [change(scene, led, steps)]
}

/** Partitions that are moving already always come first. Then those wait that lose least by it. */
function moves(scene: Scene): Order[] {
  const intents: Wanted[] = []
  const budget = new MoveBudget(scene.limits)
  const leds = ofPartitions(scene)
  for (const led of leds) {
    const { conf } = led.group
    // A learner that has caught up takes no place of its node: it may wait for another one for ever.
    if (isMoving(conf)) budget.moves(conf.learners.filter((it) => !isCaughtUp(scene, led, it)))
  }
  for (const led of leds) {
    const { replicas } = placed(scene.state.table, led.group.group)
    const intent = intentOf(scene, led, replicas, budget)
    if (intent !== null) intents.push({ led, intent, isRepair: needsRepair(scene, led, replicas) })
  }
  intents.sort(
    (a, b) => urgency(scene, a) - urgency(scene, b) || a.led.group.group - b.led.group.group,
  )
  const orders: Order[] = []
  let waiting = 0
  for (const wanted of intents) {
    const steps = granted(budget, wanted)
    if (steps !== null) orders.push(change(scene, wanted.led, steps))
    else if (budget.isSpent) waiting++
  }
  return [...orders, ...turnBacks(scene, waiting, orders)]
}

interface Wanted {
  readonly led: Led
  readonly intent: Intent
  readonly isRepair: boolean
}

/**
 * Sorts partitions: moving ones first, then those whose live voters survive the fewest losses, then
 * the rest.
 */
function urgency(scene: Scene, { led, intent }: Wanted): number {
  const { conf } = led.group
  if (intent.kind === 'go on' || isMoving(conf)) return -conf.voters.length
  const living = conf.voters.filter((node) => scene.reports.has(node)).length
  return living - majority(conf.voters.length)
}

/** The steps for which there is room. Null: none. */
function granted(
  budget: MoveBudget,
  { led, intent, isRepair }: Wanted,
): readonly ConfStep[] | null {
  if (intent.kind === 'go on') return intent.steps
  const hasPlace = isMoving(led.group.conf) || !budget.isSpent
  const steps = intent.steps.filter(({ kind, id }) => {
    if (kind !== 'add-learner') return hasPlace
    return hasPlace ? budget.hasRoom(id) : budget.allowsExtra(id, isRepair)
  })
  if (steps.length === 0) return null
  const learners = steps.filter((step) => step.kind === 'add-learner').map((step) => step.id)
  if (isMoving(led.group.conf)) budget.joins(learners)
  else budget.moves(learners)
  return steps
}

/** Nodes that died or got full while they were catching up would hold up all others. They are turned back. */
function turnBacks(scene: Scene, waiting: number, orders: readonly Order[]): Order[] {
  const turned: Order[] = []
  const ordered = new Set(orders.map((order) => order.group))
  for (const led of ofPartitions(scene)) {
    if (turned.length >= waiting) break
    const { group, conf } = led.group
    const isStuck = conf.learners.length > 0 && !conf.learners.some((it) => takesCopies(scene, it))
    if (!isStuck || ordered.has(group) || conf.outgoing.length > 0 || isBusy(scene, led)) continue
    if (!isHealthy(scene, led, conf.voters)) continue
    turned.push(
      change(
        scene,
        led,
        conf.learners.map((id) => ({ kind: 'remove', id })),
      ),
    )
  }
  return turned
}

/**
 * Finds groups that nodes hold and should not. The leader of the group must have applied this
 * table, so that an older order to add the node comes too late. The group must be at rest without
 * the node: a majority of its voters holds everything that is committed, and a majority knows of
 * the change. Then nobody needs the vote of the node any more, not even after the loss of the
 * leader.
 */
function drops(scene: Scene): DropOrder[] {
  const { version } = scene.state.table
  const orders: DropOrder[] = []
  for (const { node, tableVersion, holds } of scene.reports.values()) {
    if (tableVersion !== version) continue
    const mayGo = holds.toSorted((a, b) => a - b).filter((group) => isForeign(scene, node, group))
    for (const group of mayGo.slice(0, scene.limits.maxMovesPerNode)) {
      const { term, commit } = scene.leaders.get(group)!.group
      orders.push({ kind: 'drop', to: node, group, term, commit, tableVersion })
    }
  }
  return orders
}

function isForeign(scene: Scene, node: NodeIndex, group: GroupId): boolean {
  const { table } = scene.state
  if (group === metaGroup || group > table.partitions.length) return false
  if (placed(table, group).replicas.includes(node)) return false
  const led = scene.leaders.get(group)
  if (led === undefined || isBusy(scene, led) || isMoving(led.group.conf)) return false
  return !confMembers(led.group.conf).has(node) && isCommitHeld(led) && led.group.sealed
}

function change(scene: Scene, led: Led, steps: readonly ConfStep[]): Order {
  const { group, term, conf } = led.group
  const tableVersion = scene.state.table.version
  return { kind: 'change', to: led.by.node, group, term, conf, tableVersion, steps }
}

/** The partitions of the table whose leader is known, in order. */
function ofPartitions(scene: Scene): Led[] {
  const leds = scene.state.table.partitions.map((_, at) => scene.leaders.get(at + 1))
  return leds.filter((led) => led !== undefined)
}
