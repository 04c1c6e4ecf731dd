import { pickTarget, scopeOf } from '../nemesis/nemesis.ts'
import type { Fault, NemesisContext } from '../nemesis/nemesis.ts'
import { sleep } from '../sleep.ts'
import type { FaultPoint } from './fault-points.ts'

/**
 * How many passages of each point may go by first: between any two points something has been promised,
 * or has not.
 */
const points = {
  'before-append': 100,
  'before-fsync': 100,
  'after-fsync': 100,
  'after-append': 100,
  'before-send': 300,
  'before-apply': 100,
  'after-apply': 100,
  'before-log-cut': 3,
  'after-staging': 1,
  'during-install': 1,
  'config-apply': 3,
  'before-ack': 50,
  'after-ack': 50,
} as const satisfies Partial<Record<FaultPoint, number>>

/** One node dies at one of the points; one that is never passed has no effect. */
export async function crashAtPoint(context: NemesisContext): Promise<Fault> {
  const { world, prng } = context
  const [point, most] = prng.pick(Object.entries(points) as [FaultPoint, number][])
  // Counted from the start of the process: the node may be dead before it serves.
  const passage = 1 + prng.below(most)
  const node = await pickTarget(context)
  return {
    targets: [node],
    scope: scopeOf(1, world),
    how: { point, passage },
    optional: true,
    async carryOut() {
      await world.kill(node)
      world.allowEnd(node, anyWords)
      await world.restart(node, { FLOTILLA_FAULTS: `crash:${point}:${passage}` })
      const deadline = performance.now() + crashDeadlineMs
      while (!world.endOf(node) && performance.now() < deadline) {
        if (await world.isReady(node)) return
        await sleep(100)
      }
    },
    async effect() {
      const end = world.endOf(node)
      return end && `${node} died at passage ${passage} of ${point} (${end.how})`
    },
    async stop() {
      await world.kill(node)
      world.allowEnd(node, undefined)
      await world.restart(node)
    },
  }
}

const crashDeadlineMs = 20_000

/** A process that is killed has no last words; whatever it said before does not matter. */
export const anyWords = /(?:)/
