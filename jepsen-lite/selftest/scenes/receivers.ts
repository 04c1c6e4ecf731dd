import { hearEvents } from '../../workload/hooks.ts'
import { hearNotices } from '../../workload/push.ts'
import { allTold } from '../../workload/receiver-moods.ts'
import type { WorldReceiver } from '../../world/world.ts'
import type { Scene } from '../scene.ts'
import { until } from '../stage.ts'
import type { Stage } from '../stage.ts'

/** The hook refuses an event. The owner stores how far it has got, and dies. Then the hook is well. */
export const killWhileTold: Scene = {
  name: 'kill-while-told',
  needs: ['hooks', 'processes'],
  async play(stage) {
    const { world, context, owner, others } = stage
    const receiver = hearEvents(context)
    const [second] = (await stage.topicOfEachPartition()).values()
    const writer = stage.actor(others[0])
    await stage.ownerLeads()
    await stage.store(writer)
    await nothingWaits(receiver)
    receiver.hold()
    await stage.store(writer)
    await until('the hook has refused an event', () => receiver.turnedAway > 0)
    const { last } = await stage.ownerLeads()
    // An event that only waits behind another one of its topic is no progress.
    await stage.store(writer, second)
    // Two more entries: the message, and the progress of the hook.
    await until('the progress is stored', async () => {
      const now = await stage.replica(owner)
      return now !== undefined && now.commit >= last + 2
    })
    await world.kill(owner)
    receiver.release()
    await stage.store(writer)
    await end(stage, receiver)
  },
}

/** The push service refuses a notice about the last message of a topic, so no later one replaces it. */
export const refusedNotice: Scene = {
  name: 'refused-notice',
  needs: ['push'],
  async play(stage) {
    const receiver = await hearNotices(stage.context, stage.topics)
    await nothingWaits(receiver)
    receiver.mood = 'reluctant'
    await stage.store(stage.actor(stage.owner))
    await until('a notice is refused', () => receiver.turnedAway > 0)
    await end(stage, receiver)
  },
}

function nothingWaits(receiver: WorldReceiver): Promise<boolean> {
  return until('nothing waits for the receiver', async () => (await receiver.waiting()) === 0)
}

async function end({ context }: Stage, receiver: WorldReceiver): Promise<void> {
  await nothingWaits(receiver)
  allTold(context)
}
