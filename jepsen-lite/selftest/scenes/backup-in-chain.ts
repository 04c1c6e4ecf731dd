import { BackupLane } from '../../workload/backups.ts'
import { makeTopics } from '../../workload/seats.ts'
import type { Scene } from '../scene.ts'
import { until } from '../stage.ts'
import type { Stage } from '../stage.ts'

/**
 * One client writes to a topic of each partition in turn, through all of a backup. So each message follows
 * from the one before, and views of different moments cannot fit together.
 */
export const backupInChain: Scene = {
  name: 'backup-in-chain',
  needs: [],
  async play(stage) {
    const { world, context, seat } = stage
    const chain = await topicOfEachPartition(stage)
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

async function topicOfEachPartition({ world, context, seat, topics }: Stage): Promise<string[]> {
  const { partitions } = await until('the table is known', () => world.view(world.nodes[0]!).ring())
  const byGroup = new Map<string, string>()
  await until('each partition has a topic', async () => {
    for (const topic of await makeTopics({ ...context, topics: partitions.length }, seat)) {
      const group = await world.locate(topic)
      if (group !== undefined) byGroup.set(group, topic)
    }
    return byGroup.size === partitions.length
  })
  topics.push(...byGroup.values())
  return [...byGroup.values()]
}
