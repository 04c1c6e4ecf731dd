import { CouldNotRun } from '../could-not-run.ts'
import { sleep } from '../sleep.ts'
import type { ReceiverMood, WorldReceiver } from '../world/world.ts'
import type { PreparedChat } from './publish.ts'
import type { Deadline, Prepared, WorkloadContext } from './workload.ts'

const moods: readonly ReceiverMood[] = ['away', 'failing', 'hanging', 'forgetful']
/** Of each mood, and of the good time between two. Pauses of the nodes grow with it, so it is short. ms */
const moodMs = [500, 3_000] as const
/** The last messages are published while the receiver has its last mood. ms */
const lastMs = 2_000
/** So long a receiver stays reluctant after the chat, ms. A node that has failed for long pauses twice as long after each further refusal. */
const reluctantMs = 3_000
const pollMs = 250

/** The receiver of the world, which a workload has asked for. `hears`: of what, for the history. */
export function receiverOf(
  { world, history }: WorkloadContext,
  hears: 'events' | 'notices',
): WorldReceiver {
  if (!world.receiver)
    throw new CouldNotRun('the nodes of this world tell no program of ours what happens')
  history.record({ process: 'receiver', type: 'info', f: 'hears', value: hears })
  return world.receiver
}

/** The nodes keep nothing more for the receiver: what it has not heard of by now is lost. */
export function allTold({ history }: WorkloadContext): void {
  history.record({ process: 'receiver', type: 'ok', f: 'all-told' })
}

/** A chat beside which the receiver comes and goes. In its last mood it gets all that is still kept for it. */
export function besideMoods(
  context: WorkloadContext,
  chat: PreparedChat,
  receiver: WorldReceiver,
  lastMood: 'well' | 'reluctant',
): Prepared {
  const prng = context.prng.split('receiver')
  const comeAndGo = async (until: Deadline): Promise<void> => {
    while (performance.now() < until.at - lastMs) {
      await sleep(prng.between(...moodMs), until.at - lastMs)
      const value = prng.pick(moods)
      receiver.mood = value
      context.history.record({ process: 'receiver', type: 'info', f: 'mood', value })
      await sleep(prng.between(...moodMs), until.at - lastMs)
      receiver.mood = 'well'
    }
    receiver.mood = lastMood
  }
  return {
    async run(until) {
      await Promise.all([chat.run(until), comeAndGo(until)])
    },
    async finish(deadlineMs) {
      const until = performance.now() + deadlineMs
      await chat.finish(deadlineMs / 2)
      let wellAt = lastMood === 'well' ? Infinity : performance.now() + reluctantMs
      while ((await receiver.waiting()) !== 0) {
        if (performance.now() > until) return
        if (performance.now() > wellAt) {
          receiver.mood = 'well'
          wellAt = Infinity
        }
        await sleep(pollMs)
      }
      allTold(context)
    },
  }
}
