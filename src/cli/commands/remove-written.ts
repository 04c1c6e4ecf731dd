import { AdminRefused } from '../cluster/admin-client.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { CommandFailed } from '../exit-codes.ts'
import { askPeople } from './people-call.ts'
import { topicIfAny, writtenBy } from './written-in.ts'
import type { ReadingPlace } from './written-in.ts'

/** Messages that one request deletes. */
const batchMessages = 500

/** Deletes for everybody what a user has written in a topic. Returns how many messages that were. */
export async function removeWritten(
  uid: string,
  topic: string,
  where: Whereabouts,
  place?: ReadingPlace,
): Promise<number> {
  const written: number[] = []
  for await (const page of writtenBy(uid, topic, where, place))
    written.push(...page.map(({ seq }) => seq))
  for (let at = 0; at < written.length; at += batchMessages) {
    const seqs = written.slice(at, at + batchMessages).join()
    const path = ['topics', topic, 'messages', seqs]
    const done = await askPeople(where, (it) => it.people('DELETE', path).catch(nullIfNoTopic))
    if (done === null) return at // it was deleted meanwhile, with the rest
  }
  return written.length
}

/** Removes a user's reactions and scheduled messages from a topic, unless that is deleted. */
export async function removeTraces(uid: string, topic: string, where: Whereabouts): Promise<void> {
  const path = ['topics', topic, 'traces', uid]
  // Each step is asked for by itself, so that a repetition does not begin with the first.
  const step = (query: Record<string, string>) =>
    askPeople(where, (it) =>
      it.people<number | true>('DELETE', path, { query }).catch(nullIfNoTopic),
    )
  let below = await step({})
  while (typeof below === 'number') below = await step({ below: String(below) })
  if (below === true || (await topicIfAny(topic, where)) === undefined) return
  // So answers an owner of 0.3.8, which does not know the request.
  const says =
    'reactions and scheduled messages are still there. Upgrade all nodes, and repeat this'
  throw new CommandFailed('refused', says)
}

function nullIfNoTopic(error: unknown): null {
  if (error instanceof AdminRefused && error.code === 'no-such-topic') return null
  throw error
}
