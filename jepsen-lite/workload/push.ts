import { CouldNotRun } from '../could-not-run.ts'
import { sleep } from '../sleep.ts'
import type { ReceivedEvent, WorldReceiver } from '../world/world.ts'
import { preparePublish } from './publish.ts'
import { besideMoods, receiverOf } from './receiver-moods.ts'
import { insist, makeSeats, makeTopics, sitDown } from './seats.ts'
import type { Seat } from './seats.ts'
import type { Prepared, Workload, WorkloadContext } from './workload.ts'

/**
 * W15: members who are away have a device each, whose push service is away, fails, hangs or forgets to answer, while W1 and
 * the faults run. In the end each device must know of the last message of each topic.
 */
export const push: Workload = {
  name: 'push',
  says: 'W15: members who are away get notices by a push service that comes and goes, beside publish and subscribe.',
  mustSucceed: ['publish', 'attach', 'read-all'],
  needs: ['push'],
  prepare,
}

const awayUsers = 3
/** A message costs a notice for each of them. */
const perMessage = 4
const deviceDeadlineMs = 30_000
const pollMs = 200

/** Of the webhook's `push.notice`. */
interface Notice {
  readonly user: string
  readonly notice: { readonly topic: string; readonly seq: number }
}

async function prepare(context: WorkloadContext): Promise<Prepared> {
  const chat = await preparePublish({ ...context, rate: context.rate / perMessage }, false)
  const receiver = await hearNotices(context, chat.topics)
  // So that a notice which was refused must be sent again, also if no later one replaces it.
  return besideMoods(context, chat, receiver, 'reluctant')
}

/** The topics get members who are away. From now on the history has what their devices are told. */
export async function hearNotices(
  context: WorkloadContext,
  topics: readonly string[],
): Promise<WorldReceiver> {
  const { history } = context
  const receiver = receiverOf(context, 'notices')
  const seats = await makeSeats(context, awayUsers)
  await leaveDevices(context, receiver, seats, topics)
  for (const { user } of seats)
    history.record({ process: 'receiver', type: 'info', f: 'device', key: user })
  receiver.onEvent = ({ id, data }) => {
    const { user, notice } = data as unknown as Notice
    const { topic, seq } = notice
    if (!topics.includes(topic)) return
    const value = { notice: id, user, seq }
    history.record({ process: 'receiver', type: 'ok', f: 'notice', key: topic, value })
  }
  return receiver
}

/**
 * They become members, name their devices, and go. Nothing tells when a device is known, so a group of its own has messages
 * until everybody was told of one.
 */
async function leaveDevices(
  context: WorkloadContext,
  receiver: WorldReceiver,
  seats: readonly Seat[],
  topics: readonly string[],
): Promise<void> {
  const [owner] = await makeSeats(context, 1)
  const [trial] = owner ? await makeTopics({ ...context, topics: 1 }, owner) : []
  if (!owner || trial === undefined) throw new Error('there is no group to try devices in')
  const node = context.prng.pick(context.world.nodes)
  for (const seat of seats)
    await insist('name a device', async () => {
      const client = await sitDown(context, seat, { node, topics: [...topics, trial] })
      const told = await client?.tellDevice(`device of ${seat.user}`)
      client?.close()
      return told?.outcome === 'ok' ? true : undefined
    })
  const told = new Set<string>()
  receiver.onEvent = ({ data }: ReceivedEvent) => told.add((data as unknown as Notice).user)
  const writer = await insist('write to the group', () =>
    sitDown(context, owner, { node, topics: [trial] }),
  )
  const deadline = performance.now() + deviceDeadlineMs
  while (seats.some(({ user }) => !told.has(user))) {
    if (performance.now() > deadline) throw new CouldNotRun('no notices come on a healthy cluster')
    await writer.publish(trial, 'are you there?')
    await sleep(pollMs)
  }
  writer.close()
}
