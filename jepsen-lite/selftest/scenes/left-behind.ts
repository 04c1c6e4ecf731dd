import { producerId } from '../../client/producer-id.ts'
import type { Scene } from '../scene.ts'
import { until } from '../stage.ts'

/** The fewest entries that `compact-every-entries` allows: it cuts a log as often as can be. */
export const compactEvery = 100
/** A leader waits for a follower that lags by up to four times as many; then comes the next cut. */
const enoughEntries = (4 + 2) * compactEvery

/**
 * A producer sends one message, and falls silent, so that its window is not written again. The owner is down
 * until only a snapshot can bring it back. When it leads again, the producer repeats its message.
 */
export const leftBehind: Scene = {
  name: 'left-behind',
  needs: ['processes'],
  async play(stage) {
    const { world, owner, others, topic } = stage
    const [producer, writer] = [stage.actor(others[0]), stage.actor(others[0])]
    const key = { producer: producerId(Date.now(), 1), n: 1 }
    await until('the message is acknowledged', () => producer.publish(topic, key))
    await until(`${owner} has taken a snapshot in`, async () => {
      const { term } = await stage.ownerLeads()
      await world.kill(owner)
      for (let i = 0; i < enoughEntries; i++) await stage.store(writer)
      await world.restart(owner)
      await stage.ownerLeads(term)
      const view = world.view(owner)
      const count = () => view.counter('group_snapshots_installed_total')
      return (await until('its snapshots are counted', count)) > 0
    })
    await until('it is acknowledged again', () => producer.publish(topic, key))
  },
}
