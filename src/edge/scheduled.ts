import type { AccountFacts } from '../chat/admin-views.ts'
import type { CtrlPart } from '../chat/replies.ts'
import type { OfSession, ScheduledMessage } from '../chat/scheduled.ts'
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
/** Such lists that a node or edge makes for clients at the same time. Above: they wait, and users take turns. */
export const maxScheduledLists = 8

type Listed = ScheduledMessage & { readonly topic: TopicName }

/** What a user has scheduled, the next message first. */
export interface ScheduledList {
  readonly messages: readonly Listed[]
  /** Others wait as well, in these or other topics. */
  readonly isCut: boolean
}

interface ListTerms extends OfSession {
  /** The last messages above this are left out. */
  readonly maxBytes?: number
  /** A topic has answered with so many bytes. */
  readonly onRead?: (bytes: number) => void
}

/**
 * Asks one topic, or all that the user is in or has left: there they learn what was not sent. Of all, one that cannot be read
 * is left out (P11). It holds `maxBytes`, and the answers of the topics that are asked at the same time.
 */
export async function scheduledOf(
  topics: Pick<Topics, 'order'>,
  uid: UserId,
  topic?: TopicName,
  { maxBytes = Infinity, onRead, ...login }: ListTerms = {},
): Promise<ScheduledList | Unanswered> {
  const names = topic === undefined ? await topicsOf(topics, uid) : [topic]
  if (names instanceof Unanswered) return names
  const found: Listed[] = []
  for (let at = 0; at < names.length; at += topicsAtOnce) {
    const some = names.slice(at, at + topicsAtOnce)
    const answers = await Promise.all(
      some.map((name) => topics.order(name, { kind: 'scheduled', uid, ...login })),
    )
    for (const [i, answer] of answers.entries()) {
      if (topic === undefined && nullIfUnreadable(answer) === null) continue
      if (answer instanceof Unanswered) return answer
      // Owners of an earlier version answer null: they keep none.
      const theirs = (answer ?? []) as readonly ScheduledMessage[] | CtrlPart
      // The login was revoked, and this node has not heard of it. It refuses in the same way when its lease is over.
      if ('code' in theirs) return new Unanswered('no-owner')
      onRead?.(theirs.reduce((sum, it) => sum + sizeOf(it), 0))
      for (const one of theirs) found.push({ ...one, topic: some[i] as TopicName })
    }
    found.sort((a, b) => a.at - b.at)
    // The first that does not fit stays, so that no later one takes its place.
    found.splice(countWithin(found, maxBytes) + 1)
  }
  const messages = found.slice(0, countWithin(found, maxBytes))
  return { messages, isCut: messages.length < found.length }
}

/** So many of the first messages fit. */
function countWithin(messages: readonly ScheduledMessage[], maxBytes: number): number {
  let bytes = 0
  const over = messages.findIndex((it) => (bytes += sizeOf(it)) > maxBytes)
  return over < 0 ? messages.length : over
}

function sizeOf({ head, content }: ScheduledMessage): number {
  return content.length + (head?.length ?? 0)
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
