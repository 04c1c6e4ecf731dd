import type { MemberProgress } from '../../admin/facts.ts'
import { metaGroup } from '../../ids/group-id.ts'
import { isMajority } from '../../majority.ts'
import type { Examined, Found } from './examined.ts'

/** The zones of the nodes that hold data, in order. Empty: the cluster uses none. */
export function zonesOf(nodes: readonly MemberProgress[]): string[] {
  return [...new Set(holders(nodes).flatMap(({ zone }) => zone || []))].toSorted()
}

/** What a command to join must end with. A node takes the zone of the one that is `leaving` for it. */
export function zoneFlag(nodes: readonly MemberProgress[], leaving?: string): string {
  if (zonesOf(nodes).length === 0) return ''
  return ` --zone ${nodes.find(({ name }) => name === leaving)?.zone || 'ZONE'}`
}

/** Why the loss of one site might stop something. Empty: it would not. */
export function zoneRisks(witness: Found): string[] {
  const { nodes } = witness.nodes
  const unplaced = holders(nodes).filter(({ zone }) => zone === '')
  return [
    ...zonesOf(nodes).flatMap((zone) => {
      const lost = lostWith(zone, witness).join(' and ')
      return lost === '' ? [] : `without zone ${zone} there is no majority for ${lost}`
    }),
    ...unplaced.map(
      ({ name }) => `${name} has no zone, so it may share a site with other replicas`,
    ),
  ]
}

/** A node keeps the zone of its first start. Who has written another one into its file may rely on that. */
export function ignoredZones(examined: readonly Examined[], witness: Found): string[] {
  return holders(witness.nodes.nodes).flatMap(({ name, zone }) => {
    const inFile = examined.find((it) => it.name === name)?.zoneInFile ?? zone
    const kept = zone === '' ? 'none' : `zone ${zone}`
    return inFile === zone ? [] : [`${name} has ${kept}; zone ${inFile} in its file is ignored`]
  })
}

function lostWith(zone: string, { nodes, ring, status }: Found): string[] {
  const inZone = nodes.nodes.filter((it) => it.zone === zone)
  const isLost = (voters: readonly (number | string)[]): boolean => {
    const gone = inZone.filter(({ index, name }) => voters.includes(index) || voters.includes(name))
    return gone.length > 0 && !isMajority(voters.length - gone.length, voters.length)
  }
  const meta = status.groups.find(({ group }) => group === metaGroup)
  const count = ring.partitions.filter(({ replicas }) => isLost(replicas)).length
  return [
    ...(isLost(meta?.voters ?? []) ? ['meta'] : []),
    ...(count > 0 ? [`${count} of ${ring.partitions.length} partitions`] : []),
  ]
}

/** Who joins may turn out to be an edge. */
function holders(nodes: readonly MemberProgress[]): MemberProgress[] {
  return nodes.filter(({ role, state }) => role !== 'edge' && state !== 'joining')
}
