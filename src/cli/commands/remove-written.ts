import type { Whereabouts } from '../cluster/find-cluster.ts'
import { askPeople } from './people-call.ts'
import { writtenBy } from './written-in.ts'

/** Messages that one request deletes. */
const batchMessages = 500

/** Deletes for everybody what a user has written in a topic. Returns how many messages that were. */
export async function removeWritten(
  uid: string,
  topic: string,
  where: Whereabouts,
): Promise<number> {
  const written: number[] = []
  for await (const page of writtenBy(uid, topic, where)) written.push(...page.map(({ seq }) => seq))
  for (let at = 0; at < written.length; at += batchMessages) {
    const seqs = written.slice(at, at + batchMessages).join()
    await askPeople(where, (it) => it.people('DELETE', ['topics', topic, 'messages', seqs]))
  }
  return written.length
}
