import { limits } from '../../src/limits.ts'
import type { Fault } from './chaos-faults.ts'
import type { ChaosRun } from './chaos-run.ts'
import { Dice } from './chaos-time.ts'
import { ampleBounds } from './chaos-world.ts'
import type { ChaosBounds } from './chaos-world.ts'

/** Each bound of memory is ample, or so small that a run reaches it often. */
export function drawBounds(dice: Dice): ChaosBounds {
  return {
    longAnswerBytes: dice.pick([2, 2, 100_000, 2_000_000]),
    entityBytes: dice.pick([1, 5_000, ampleBounds.entityBytes]),
    uncommittedBytes: dice.pick([2_000, 200_000, ampleBounds.uncommittedBytes]),
  }
}

/** More than all that may wait in a topic of a node without room (src/edge/large-events.ts). */
export const heavyPadding = '.'.repeat(66_000)

/** Makes some messages count as large, and a few heavy. */
export function drawPadding(dice: Dice): string {
  return dice.chance(10) ? heavyPadding : '.'.repeat(dice.pick([0, 0, 1_500]))
}

/** A node's links swing between empty and full: it refuses some reads and calls, and leaves some messages out of its streams. */
const crowdLinks: Fault = ({ world, note }, dice) => {
  const node = dice.pick(world.living)
  note(`crowd the links of ${node.index}`)
  const ms = dice.below(1_500)
  const swing = new Dice(ms)
  node.waitingBytes = () => swing.pick([0, 20, 36, 44, 44, 60, 60]) * 2 ** 20
  world.time.after(ms, () => (node.waitingBytes = () => 0))
}

const fillDisk: Fault = ({ world, note }, dice) => {
  const node = dice.pick(world.living)
  note(`fill the disk of ${node.index}`)
  node.mayGrow = false
  world.time.after(dice.below(500), () => (node.mayGrow = true))
}

/** Nothing breaks, but a link or a log stands still until requests have passed their deadline. */
const standStill: Fault = ({ world, note }, dice) => {
  const group = dice.pick(world.groups)
  const { index } = dice.pick(world.living)
  const ms = limits.requestDeadlineMs + dice.below(500)
  const what = dice.pick(['to', 'from', 'log'])
  note(`stand still: ${what} ${index}, group ${group.id} at ${group.lead}`)
  if (what === 'to') return world.links.clog(group.lead, index, ms)
  if (what === 'from') return world.links.clog(index, group.lead, ms)
  group.stalled = true
  world.time.after(ms, () => {
    group.stalled = false
    group.commit()
  })
}

export const shortages: readonly Fault[] = [crowdLinks, fillDisk, standStill]

/** Gauges of what waits. What they still count when all is quiet is lost for ever. */
const ofWaiting = /^(backlog|kept_page|long_answer|partition_uncommitted)_bytes$|_waiting$|_held$/

export function checkNothingIsHeld({ world, truth }: ChaosRun): void {
  for (const { index, gauges } of world.living) {
    for (const [name, value] of gauges)
      if (value !== 0 && ofWaiting.test(name)) truth.wrong(`node ${index}: ${name} is ${value}`)
  }
}
