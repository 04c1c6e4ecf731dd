import { sleep } from '../sleep.ts'
import { healLinks, linksOf, usable } from './nemesis.ts'
import type { Nemesis } from './nemesis.ts'

/** Such a fault stays so many steps longer than others, so that a whole window of the checker `availability` lies inside. */
const steps = 4

/**
 * All nodes are slow at once, so no other leader would do better. None is lost: the scope is `minority`, and the checker
 * `availability` convicts a cluster that stands still instead of getting slower.
 */
export const slowEverywhere: readonly Nemesis[] = [
  {
    name: 'slow-fsync-all',
    says: 'D5: syncs of all nodes take 500 to 700 ms longer; clients must still be served.',
    needs: ['disk'],
    lastsMs: 13_000,
    async start({ world, prng, stepMs }) {
      const disks = usable(world).flatMap((node) => world.disk(node) ?? [])
      if (disks.length === 0) return undefined
      const slowed = (): number => disks.reduce((sum, disk) => sum + disk.counts.slowedSyncs, 0)
      const before = slowed()
      const orders = { syncDelayMs: 500 + prng.below(200) }
      for (const disk of disks) disk.order(orders)
      return {
        targets: usable(world),
        scope: 'minority',
        how: orders,
        carryOut: () => sleep(steps * stepMs),
        effect: async () => (slowed() > before ? `${slowed() - before} slow syncs` : undefined),
        async stop() {
          for (const disk of disks) disk.order({})
        },
      }
    },
  },
  {
    name: 'delay-all',
    says: 'N9: a round trip between any two nodes takes 100 to 300 ms; clients must still be served.',
    needs: ['links'],
    lastsMs: 13_000,
    async start({ world, prng, stepMs }) {
      const links = linksOf(world)
      if (links.length === 0) return undefined
      const held = (): number => links.reduce((sum, link) => sum + link.effects, 0)
      const before = held()
      const fault = { kind: 'delay', ms: 50 + prng.below(80), jitterMs: 20 } as const
      for (const link of links) link.setFault(fault)
      return {
        targets: usable(world),
        scope: 'minority',
        how: fault,
        carryOut: () => sleep(steps * stepMs),
        effect: async () => (held() > before ? `delay hit ${held() - before}` : undefined),
        stop: async () => healLinks(world),
      }
    },
  },
]
