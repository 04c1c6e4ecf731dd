import type { NodeIndex } from '../ids/node-index.ts'
import { confMembers, isBusy, isCaughtUp, isHealthy, isInJointPhase, steps } from './group-scene.ts'
import type { Led, Scene } from './group-scene.ts'
import { dataMembers, liveMembers } from './meta-state.ts'
import type { ClusterMember } from './meta-state.ts'
import type { ConfStep } from './node-report.ts'
import { maxMetaVoters, metaVoterCount } from './seed.ts'

/** The fewest that survive a loss. */
const fewVoters = 3

/**
 * The next change to the members of the meta group itself. Some members vote in it, all others are
 * learners.
 */
export function metaSteps(scene: Scene, led: Led): readonly ConfStep[] | null {
  if (isBusy(scene, led)) return null
  const { conf } = led.group
  if (!isHealthy(scene, led, conf.voters)) return null
  if (isInJointPhase(conf))
    return conf.autoLeave || !isHealthy(scene, led, conf.outgoing) ? null : []
  const members = liveMembers(scene.state).map((member) => member.index)
  const chosen = chooseVoters(scene, led)
  // While the voters cannot change, new members must still learn: the change may be waiting for them.
  const target = new Set(isHealthy(scene, led, chosen) ? chosen : conf.voters)
  const added = [...target].filter((node) => !conf.voters.includes(node))
  const learning = members.filter((node) => !target.has(node) && !conf.learners.includes(node))
  const gone = [...confMembers(conf)].filter((node) => !members.includes(node) && !target.has(node))
  const all = [
    ...steps('add-voter', added),
    ...steps('add-learner', learning),
    ...steps('remove', gone),
  ]
  return all.length === 0 ? null : all
}

/**
 * Chooses the voters of meta: metaVoterCount of the members that can vote, which edges cannot. Active voters stay, dead
 * or alive, so that a restart moves nothing. Free places go to live learners that have caught up,
 * first in zones that have few voters. A draining voter stays until its successor has caught up.
 */
export function chooseVoters(scene: Scene, led: Led): NodeIndex[] {
  const { voters } = led.group.conf
  const able = dataMembers(scene.state)
  const active = able.filter((member) => member.state === 'active')
  const staying = active.filter((member) => voters.includes(member.index))
  const coming = active.filter(({ index }) => !voters.includes(index) && scene.reports.has(index))
  const fit = coming.filter((member) => isCaughtUp(scene, led, member.index))
  const leaving = able.filter(({ index, state }) => state === 'draining' && voters.includes(index))
  const chosen = [...staying]
  const most = mostVoters(active, scene.state.replicationFactor)
  while (chosen.length > most) shed(scene, led, chosen)
  fill(chosen, fit, most)
  fill(chosen, leaving, Math.min(chosen.length + coming.length - fit.length, most))
  if (chosen.length > metaVoterCount(chosen.length)) {
    // Those that were chosen last go first: draining ones, then new ones, then a current voter.
    if (chosen.length > staying.length) chosen.pop()
    else shed(scene, led, chosen)
  }
  spread(scene, led, chosen, fit)
  // No active member can vote. A voter that is about to go is better than none.
  return (chosen.length > 0 ? chosen : leaving).map((member) => member.index)
}

/**
 * If all nodes but two are in one zone, it would have three of five votes, and meta would be lost with it. Then three
 * vote, one in each zone. They survive only one loss, so five stay where partitions have more replicas than that.
 */
function mostVoters(active: readonly ClusterMember[], replicationFactor: number): number {
  const alone = active.filter((member) => inZone(active, member) === 1)
  const others = new Set(active.filter((it) => !alone.includes(it)).map(({ zone }) => zone))
  const isLopsided = alone.length === 2 && others.size === 1
  return isLopsided && replicationFactor <= fewVoters ? fewVoters : maxMetaVoters
}

/**
 * Adds members from `pool` until there are `count`, each time from the zone that has the fewest.
 */
function fill(chosen: ClusterMember[], pool: readonly ClusterMember[], count: number): void {
  const left = [...pool]
  while (chosen.length < count && left.length > 0) {
    left.sort((a, b) => inZone(chosen, a) - inZone(chosen, b) || a.index - b.index)
    chosen.push(left.shift()!)
  }
}

/**
 * Removes the voter that is missed least: a dead one, then one from the fullest zone, then the
 * highest index.
 */
function shed(scene: Scene, led: Led, chosen: ClusterMember[]): void {
  const cost = ({ index }: ClusterMember): number => {
    if (index === led.by.node) return 2
    return scene.reports.has(index) ? 1 : 0
  }
  const worst = chosen.toSorted(
    (a, b) => cost(a) - cost(b) || inZone(chosen, b) - inZone(chosen, a) || b.index - a.index,
  )[0]
  if (worst !== undefined) chosen.splice(chosen.indexOf(worst), 1)
}

/**
 * Exchanges a voter while its zone has two more than another zone could have. Each exchange makes
 * the zones more even, so this ends, and no voter is exchanged back.
 */
function spread(
  scene: Scene,
  led: Led,
  chosen: ClusterMember[],
  fit: readonly ClusterMember[],
): void {
  for (let swaps = 0; swaps < maxMetaVoters; swaps++) {
    const fresh = fit
      .filter((member) => !chosen.includes(member))
      .toSorted((a, b) => inZone(chosen, a) - inZone(chosen, b) || a.index - b.index)[0]
    const crowded = chosen
      .filter((member) => member.index !== led.by.node)
      .toSorted((a, b) => inZone(chosen, b) - inZone(chosen, a) || b.index - a.index)[0]
    if (fresh === undefined || crowded === undefined) return
    if (inZone(chosen, crowded) < inZone(chosen, fresh) + 2) return
    chosen[chosen.indexOf(crowded)] = fresh
  }
}

function inZone(chosen: readonly ClusterMember[], { zone, index }: ClusterMember): number {
  return chosen.filter((it) => (zone === '' ? it.index === index : it.zone === zone)).length
}
