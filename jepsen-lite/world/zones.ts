import type { AdminView } from './admin-view.ts'
import type { LocalOptions } from './local-options.ts'
import type { Zones } from './world.ts'

/**
 * The zone of each founder; empty: they have none. If a fault needs zones and none are named, all nodes but two are in one:
 * the largest zone that a cluster promises to do without.
 */
export function foundingZones({
  nodes,
  zones,
  uses,
}: Pick<LocalOptions, 'nodes' | 'zones' | 'uses'>): string[] {
  if (zones) return Array.from({ length: nodes }, (_, i) => zones[i % zones.length] ?? '')
  if (!uses?.has('zones')) return []
  return [...Array.from({ length: Math.max(0, nodes - 2) }, () => 'a'), 'b', 'c'].slice(-nodes)
}

/** The zone that has lost most nodes since the founding, or gained fewest. Both lists have a zone for each node. */
export function zoneToJoin(
  founded: readonly string[],
  present: readonly string[],
): string | undefined {
  const size = (all: readonly string[], zone: string): number =>
    all.filter((it) => it === zone).length
  const gain = (zone: string): number => size(present, zone) - size(founded, zone)
  return founded.toSorted((a, b) => gain(a) - gain(b))[0]
}

/** The first node that answers is believed, for a member never changes its zone. Edges hold nothing, and are left out. */
export async function zonesBy(nodes: readonly { readonly view: AdminView }[]): Promise<Zones> {
  const zones = new Map<string, string[]>()
  for (const { view } of nodes) {
    const members = await view.members()
    if (members === undefined) continue
    for (const { name, zone, role } of members)
      if (zone !== '' && role !== 'edge') zones.getOrInsert(zone, []).push(name)
    break
  }
  return zones
}
