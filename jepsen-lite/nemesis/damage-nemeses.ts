import { sleep } from '../sleep.ts'
import type { DamageKind, World } from '../world/world.ts'
import { diskWords, lostEntryWords } from './disk-nemeses.ts'
import { scopeOf, spare, usable } from './nemesis.ts'
import type { Fault, Nemesis, NemesisContext } from './nemesis.ts'

/** A damaged node serves again by then, with everything that it had, ms. */
const healDeadlineMs = 60_000

/**
 * Files of one stopped node are damaged. It starts as a supervisor starts it, and nobody helps: it sets aside what it
 * cannot read, and the others refill it while they serve.
 */
export const damageNemeses: readonly Nemesis[] = [
  damaging('flip-bit', 'D7: a bit of one stopped node’s data flips.', ['flip'], 1),
  damaging('zero-sector', 'D7: a sector of one stopped node’s data is zeroed.', ['zero'], 1),
  damaging('cut-file', 'D8: a file of one stopped node loses its end.', ['truncate'], 1),
  damaging('lost-file', 'D8: a file of one stopped node is gone.', ['remove'], 1),
  damaging(
    'damage',
    'D7, D8: of one stopped node bits flip, and files are cut and gone, four times in all.',
    ['flip', 'truncate', 'remove'],
    4,
  ),
]

function damaging(
  name: string,
  says: string,
  kinds: readonly DamageKind[],
  times: number,
): Nemesis {
  return {
    name,
    says,
    needs: ['disk', 'processes'],
    costsNode: true,
    start: (context) => damaged(context, kinds, times),
  }
}

async function damaged(
  { world, prng }: NemesisContext,
  kinds: readonly DamageKind[],
  times: number,
): Promise<Fault | undefined> {
  if (spare(world) < 1) return undefined
  const node = prng.pick(usable(world))
  const disk = world.disk(node)
  if (!disk) return undefined
  let effect: string | undefined
  let isHealed = false
  return {
    targets: [node],
    scope: scopeOf(1, world),
    // The others must be there to refill it.
    needsTheRest: true,
    async carryOut() {
      await world.kill(node)
      const before = new Set(disk.setAside)
      const done: string[] = []
      for (let i = 0; i < times; i++) done.push(await disk.damage(prng, prng.pick(kinds)))
      // Some damage shows only when it is read.
      world.allowEnd(node, diskWords, 'again')
      // The damage may have taken its last entries without a trace.
      world.allowEnd(node, lostEntryWords, 'again')
      const from = performance.now()
      await world.restart(node)
      isHealed = await servesBy(world, node, from + healDeadlineMs)
      if (isHealed) world.forbidEnd(node, lostEntryWords)
      const aside = disk.setAside.filter((it) => !before.has(it))
      effect = [
        `${node}: ${done.join(', ')}`,
        aside.length === 0 ? 'it set nothing aside' : `it set aside ${aside.join(', ')}`,
        isHealed
          ? `it serves again after ${Math.round(performance.now() - from)} ms`
          : 'it does not serve',
      ].join('; ')
    },
    effect: async () => effect,
    async complaint() {
      if (isHealed) return undefined
      return { node, says: `${effect}: it had to heal within ${healDeadlineMs} ms` }
    },
    stop: async () => undefined,
  }
}

async function servesBy(world: World, node: string, deadline: number): Promise<boolean> {
  // Another fault may have ended it, and starts it again only when that fault is over.
  while (performance.now() < deadline && world.endOf(node) === undefined) {
    if (await world.isReady(node)) return true
    await sleep(100)
  }
  return false
}
