import { makeSeats, makeTopics, sitDown } from '../../workload/seats.ts'
import type { Seat } from '../../workload/seats.ts'
import type { Scene } from '../scene.ts'
import { until } from '../stage.ts'

/** The checker `fairness` leaves out a part of a run with fewer than ten operations. */
const victims = 12
/** So that one slow moment of the machine does not accuse a server without the bug. */
const rounds = 3
const longMessage = 'x'.repeat(100_000)
/** `fairness` knows attacks by the beginning of their name. */
const attack = 'hostile-writer'

/** Clients of one node publish in the quiet, and again when another user has just sent a long message there. */
export const debtor: Scene = {
  name: 'debtor',
  needs: ['processes'],
  logsItsFaults: true,
  async play(stage) {
    const { world, context } = stage
    const [node] = stage.others
    const [seat] = (await makeSeats(context, 1)) as [Seat]
    const [topic] = (await makeTopics({ ...context, topics: 1 }, seat)) as [string]
    const actors = Array.from({ length: victims }, () => stage.actor(node))
    const allPublish = () => Promise.all(actors.map((actor) => actor.publish(stage.topic)))
    for (let round = 0; round < rounds; round++) {
      for (const actor of actors) await until('a client is attached', () => actor.connect())
      const writer = await until('the writer is attached', () =>
        sitDown(context, seat, { node, topics: [topic] }),
      )
      await allPublish()
      stage.log('start', attack, { targets: ['clients'], scope: 'client' })
      await writer.publish(topic, longMessage)
      stage.log('effect', attack, { what: 'a long message was sent' })
      await allPublish()
      stage.log('stop', attack)
      // A node that starts knows of no debts.
      writer.close()
      stage.closeActors()
      await stage.restartWith(node, {})
      await until(`${node} serves`, () => world.isReady(node))
    }
  },
}
