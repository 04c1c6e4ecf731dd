import { BackupLane } from '../../workload/backups.ts'
import type { Scene } from '../scene.ts'
import { until } from '../stage.ts'

/**
 * One client writes to a topic of each partition in turn, through all of a backup. So each message follows
 * from the one before, and views of different moments cannot fit together.
 */
export const backupInChain: Scene = {
  name: 'backup-in-chain',
  needs: [],
  async play(stage) {
    const { world, context, seat } = stage
    const chain = [...(await stage.topicOfEachPartition()).values()]
    await until('several nodes lead', async () => {
      const { led } = await world.roles()
      return [...led.values()].filter((count) => count > 0).length > 1
    })
    const writer = stage.actor(stage.owner, chain)
    const lane = new BackupLane(context, world.backups)
    let isOver = false
    const write = async (): Promise<void> => {
      while (!isOver) for (const topic of chain) await stage.store(writer, topic)
    }
    const taking = until('a backup is taken', () => lane.create()).finally(() => (isOver = true))
    const [id] = await Promise.all([taking, write()])
    await lane.restore(id, seat, chain)
  },
}
