import { allReady } from '../world/all-ready.ts'
import type { Need, World } from '../world/world.ts'
import { usable } from './nemesis.ts'
import type { Fault, Nemesis } from './nemesis.ts'

/** A node that was restarted serves again by then, or the next one is restarted anyway, ms. */
const readyMs = 30_000
/** For each node: a stop in order, a start, and its groups. */
const restartMs = 8_000

/** Faults of edges, and of what is behind them. Clients sit at edges while there are any. */
export const edgeNemeses: readonly Nemesis[] = [
  edge('edge-kill', 'E1: SIGKILL of one edge; its clients go on at another.', 'processes', {
    begin: (world, target) => world.kill(target),
    end: (world, target) => world.restart(target),
  }),
  edge(
    'edge-drain',
    'E2: SIGTERM of one edge; it sends its clients elsewhere and leaves.',
    'stops',
    {
      begin: (world, target) => world.terminate(target),
      end: (world, target) => world.restart(target),
    },
  ),
  edge('edge-pause', 'E3: SIGSTOP of one edge; its clients notice and go.', 'pauses', {
    begin: (world, target) => world.pause(target),
    end: (world, target) => world.resume(target),
  }),
  {
    name: 'restart-nodes',
    says: 'E4: all nodes that hold data are stopped in order and started again, one after the other; clients of edges keep their connections.',
    needs: ['edges', 'stops'],
    lastsMs: 3 * restartMs,
    async start({ world }): Promise<Fault> {
      const targets = usable(world)
      return {
        targets,
        scope: 'minority',
        how: { keeps: world.edges },
        async carryOut() {
          for (const node of targets) {
            await world.terminate(node)
            await world.restart(node)
            await allReady(world, performance.now() + readyMs)
          }
        },
        effect: async () => `${targets.join(', ')} restarted`,
        async stop() {},
      }
    },
  },
]

function edge(
  name: string,
  says: string,
  need: Need,
  doing: {
    begin(world: World, target: string): Promise<void>
    end(world: World, target: string): Promise<void>
  },
): Nemesis {
  return {
    name,
    says,
    needs: ['edges', need],
    async start({ world, prng }) {
      const target = prng.pick(world.edges ?? [])
      await doing.begin(world, target)
      return {
        targets: [target],
        scope: 'client',
        effect: async () => ((await world.isReady(target)) ? undefined : `${target} mute`),
        stop: () => doing.end(world, target),
      }
    },
  }
}
