import { sleep } from '../sleep.ts'
import type { World } from '../world/world.ts'
import { lasting, pickTarget, usable } from './nemesis.ts'
import type { Fault, Nemesis, NemesisContext } from './nemesis.ts'

/** The longest election timeout that there is: 50 s of the node's own ticks. So long it leads on, whatever is wrong with it. */
export const slowToNotice = { FLOTILLA_ELECTION_TICKS: '1000' }

/** How long a step waits for a node, ms. Above: the fault goes on, and may have no effect. */
const stepDeadlineMs = 20_000

/**
 * An owner answers when its disk goes on, over the link that it has then: to a run of the node that never asked. Both runs are
 * short and have all clients, so they make about the same calls. A usual owner would give up its partitions before a node has started.
 */
export const restartInStall: Nemesis = {
  name: 'restart-in-stall',
  says: 'X11: the disk of an owner hangs and it leads on, while the node that has all clients dies and comes back.',
  needs: ['processes', 'disk', 'links'],
  lastsMs: 15_000,
  start,
}

async function start(context: NemesisContext): Promise<Fault | undefined> {
  const { world, prng, stepMs } = context
  const owner = await pickTarget(context)
  const disk = world.disk(owner)
  if (!disk || usable(world).length < 3) return undefined
  const door = prng.pick(usable(world).filter((node) => node !== owner))
  const otherDoors = world.nodes.flatMap((node) => (node !== door && world.clientLink(node)) || [])
  const led = async (): Promise<number> => (await world.roles()).led.get(owner) ?? 0
  const serveAMoment = async (): Promise<void> => {
    await startAnew(world, door)
    await sleep(stepMs * prng.between(0.1, 0.5))
  }
  let seen: string | undefined
  return {
    targets: [owner, door],
    scope: 'majority',
    how: { owner, door },
    async carryOut() {
      await startAnew(world, owner, slowToNotice)
      await lasting(async () => (await led()) === 0 || undefined, stepDeadlineMs)
      for (const link of otherDoors) link.setFault({ kind: 'cut' })
      await serveAMoment()
      const before = disk.counts.hungSyncs
      disk.order({ hangSync: true })
      await sleep(stepMs / 2)
      await serveAMoment()
      const stalled = disk.counts.hungSyncs > before ? await led() : 0
      disk.order({})
      if (stalled > 0) seen = `${door} started anew while ${stalled} groups of ${owner} stood still`
    },
    effect: async () => seen,
    async stop() {
      for (const link of otherDoors) link.heal()
      await world.kill(owner)
      await world.restart(owner)
    },
  }
}

async function startAnew(world: World, node: string, environment = {}): Promise<void> {
  await world.kill(node)
  await world.restart(node, environment)
  await lasting(async () => !(await world.isReady(node)) || undefined, stepDeadlineMs)
}
