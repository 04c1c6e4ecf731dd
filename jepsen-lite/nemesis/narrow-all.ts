import { sleep } from '../sleep.ts'
import type { World } from '../world/world.ts'
import { healLinks, linksOf, usable } from './nemesis.ts'
import type { Nemesis } from './nemesis.ts'

/** Of the line over which a node sends to all others: 4 Mbit/s. */
const bytesPerSecond = 500_000
/** The links stay narrow until the crowd has all, and at most so many times as long as its bytes need on one line. */
const patienceTimes = 4
const lookMs = 100

/**
 * Narrow links, and a crowd of readers who need them at once. No node is lost, so all have to serve. The checker `crowd` judges
 * what becomes of the readers, and of everybody else meanwhile.
 */
export const narrowAll: Nemesis = {
  name: 'narrow-all',
  says: 'N12: each node sends to the others with 4 Mbit/s, and a crowd comes back for its backlog; all must be served.',
  needs: ['links'],
  load: 'crowd',
  lastsMs: 30_000,
  async start({ world, load }) {
    const crowd = load?.crowd
    const links = linksOf(world)
    if (!crowd || links.length === 0) return undefined
    const held = (): number => links.reduce((sum, link) => sum + link.effects, 0)
    const passed = (): number => links.reduce((sum, { stats }) => sum + stats.passedBytes, 0)
    const before = { held: held(), passed: passed() }
    const patienceMs = (patienceTimes * 1000 * crowd.bytes) / bytesPerSecond
    narrow(world)
    return {
      targets: usable(world),
      scope: 'minority',
      how: { bytesPerSecond, crowdBytes: crowd.bytes, patienceMs },
      async carryOut() {
        await crowd.comeBack()
        const until = performance.now() + patienceMs
        while (crowd.behind > 0 && performance.now() < until) await sleep(lookMs, until)
      },
      effect: async () =>
        held() > before.held
          ? `${megabytes(passed() - before.passed)} crossed the links, and the crowd had missed ${megabytes(crowd.bytes)}`
          : undefined,
      stop: async () => healLinks(world),
    }
  },
}

/** All that a node sends waits in one queue, whoever has opened the connection. */
function narrow(world: World): void {
  for (const node of world.nodes) {
    const fault = { kind: 'bandwidth', bytesPerSecond, line: { freeAt: 0 } } as const
    for (const other of world.nodes) {
      world.link(node, other)?.setFault(fault, 'forward')
      world.link(other, node)?.setFault(fault, 'backward')
    }
  }
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`
}
