import { diskWords, wentOn } from '../../nemesis/disk-nemeses.ts'
import { recordComplaint } from '../../nemesis/schedule.ts'
import type { Scene } from '../scene.ts'
import { until } from '../stage.ts'

/** A message is acknowledged, and all nodes lose power. Then another one is given a number. */
export const blackout: Scene = {
  name: 'blackout',
  needs: ['disk', 'processes'],
  async play(stage) {
    const { world, context, owner } = stage
    const killAll = () => Promise.all(world.nodes.map((node) => world.kill(node)))
    const startAll = () => Promise.all(world.nodes.map((node) => world.restart(node)))
    const writer = stage.actor(owner)
    await stage.store(writer)
    await stage.allAgree()
    // A start syncs the log that it finds. So account and topic stay, whatever becomes of later writes.
    await killAll()
    await startAll()
    await stage.store(writer)
    await killAll()
    for (const node of world.nodes) await world.disk(node)?.losePower(context.prng, false)
    await startAll()
    await stage.store(writer)
  },
}

/** The cluster is at rest, so the next sync of the owner is that of a message in its log. It fails. */
export const failedSync: Scene = {
  name: 'failed-sync',
  needs: ['disk', 'processes'],
  async play(stage) {
    const { world, context, owner, others } = stage
    const disk = await until(`${owner} has a disk that can fail`, () => world.disk(owner))
    const writer = stage.actor(others[0])
    await stage.ownerLeads()
    await stage.store(writer)
    await stage.allAgree()
    world.allowEnd(owner, diskWords)
    disk.order({ failSyncIn: 1 })
    await stage.store(writer)
    const hits = (): number => disk.counts.failedSyncs
    await until('a sync has failed', () => hits() > 0)
    const complaint = await wentOn(world, owner, hits)
    if (complaint) recordComplaint(context.history, 'failed-sync', complaint)
    disk.order({})
    await world.kill(owner)
    world.allowEnd(owner, undefined)
  },
}
