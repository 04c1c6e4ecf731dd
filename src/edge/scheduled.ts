import type { AccountFacts } from '../chat/admin-views.ts'
import type { ScheduledMessage } from '../chat/scheduled.ts'
import { errors } from '../errors.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { timeText } from './times.ts'
import { nullIfUnreadable, Unanswered } from './topics.ts'
import type { Topics } from './topics.ts'

/** Topics that are asked at the same time. */
const topicsAtOnce = 16
/** Bytes of the messages in one answer to a client. Above: it says that there are more. */
export const maxListBytes = 1024 * 1024

/** What a user has scheduled, the next message first. */
export interface ScheduledList {
  readonly messages: readonly (ScheduledMessage & { readonly topic: TopicName })[]
  /** Others wait as well, in these or other topics. */
  readonly isCut: boolean
  /** So many topics were asked. */
  readonly asked: number
}

/**
 * Asks one topic, or all that the user is in or has left: there they learn what was not sent. Of all, one that cannot be read
 * is left out (P11). `maxBytes`: leave out the last ones above that.
 */
export async function scheduledOf(
  topics: Pick<Topics, 'order'>,
  uid: UserId,
  topic?: TopicName,
  maxBytes = Infinity,
): Promise<ScheduledList | Unanswered> {
  const names = topic === undefined ? await topicsOf(topics, uid) : [topic]
  if (names instanceof Unanswered) return names
  const found: ScheduledList['messages'][number][] = []
  for (let at = 0; at < names.length; at += topicsAtOnce) {
    const some = names.slice(at, at + topicsAtOnce)
    const answers = await Promise.all(
      some.map((name) => topics.order(name, { kind: 'scheduled', uid })),
    )
    for (const [i, answer] of answers.entries()) {
      if (topic === undefined && nullIfUnreadable(answer) === null) continue
      if (answer instanceof Unanswered) return answer
      // Owners of an earlier version answer null: they keep none.
      for (const one of (answer ?? []) as readonly ScheduledMessage[]) {
        found.push({ ...one, topic: some[i] as TopicName })
      }
    }
  }
  found.sort((a, b) => a.at - b.at)
  let bytes = 0
  const messages = found.filter(({ head, content }) => {
    bytes += content.length + (head?.length ?? 0)
    return bytes <= maxBytes
  })
  return { messages, isCut: messages.length < found.length, asked: names.length }
}

async function topicsOf(
  topics: Pick<Topics, 'order'>,
  uid: UserId,
): Promise<readonly TopicName[] | Unanswered> {
  const account = await topics.order(uid, { kind: 'account' })
  if (account instanceof Unanswered || account === null) return account ?? []
  const { topics: own, leftTopics } = account as AccountFacts
  return [...own, ...leftTopics]
}

/** As a client gets it, JSON text: head and content are as they were written. `topic`: by the reader's name. */
export function scheduledText(
  { id, at, head, content, unsent }: ScheduledMessage,
  topic: string,
): string {
  const why = unsent === undefined ? {} : { unsent: errors[unsent].text }
  const about = JSON.stringify({ id, topic, time: timeText(at), ...why }).slice(0, -1)
  return `${about}${head === null ? '' : `,"head":${head}`},"content":${content}}`
}
