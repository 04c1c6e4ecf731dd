import { readBody } from '../client/message-body.ts'
import type { DataFrame } from '../client/server-message.ts'
import type { WorldReceiver } from '../world/world.ts'
import { messageRow } from './message-row.ts'
import { preparePublish } from './publish.ts'
import { besideMoods, receiverOf } from './receiver-moods.ts'
import type { Prepared, Workload, WorkloadContext } from './workload.ts'

/**
 * W14: a program of the operator hears of every message, and is away, fails, hangs or forgets to answer, while W1 and the
 * faults run. Each message must be told, in the order of its topic.
 */
export const hooks: Workload = {
  name: 'hooks',
  says: 'W14: a hook that comes and goes hears of every message, beside publish and subscribe.',
  mustSucceed: ['publish', 'attach', 'read-all'],
  needs: ['hooks'],
  prepare,
}

/** Events of a topic go one after the other, each by a request of its own, so a message costs more than elsewhere. */
const perMessage = 4

async function prepare(context: WorkloadContext): Promise<Prepared> {
  const receiver = hearEvents(context)
  const chat = await preparePublish({ ...context, rate: context.rate / perMessage }, false)
  return besideMoods(context, chat, receiver, 'well')
}

/** From now on the history has what the hook is told. */
export function hearEvents(context: WorkloadContext): WorldReceiver {
  const { history } = context
  const receiver = receiverOf(context, 'events')
  receiver.onEvent = ({ id, type, data }) => {
    const told = { process: 'receiver', type: 'ok' } as const
    if (type === 'deliveries.lost') history.record({ ...told, f: 'loss', value: data })
    if (type !== 'message.created') return
    const frame = data as unknown as DataFrame
    const message = messageRow({ seq: frame.seq, ...readBody(frame) })
    history.record({ ...told, f: 'event', key: frame.topic, value: { event: id, ...message } })
  }
  return receiver
}
