import type { FoundPage, MessagesPage } from '../../admin/people.ts'
import type {
  AccountFacts,
  FoundGroup,
  TopicFacts,
  WithUnfinished,
} from '../../chat/admin-views.ts'
import { sysTopic } from '../../ids/topic-name.ts'
import type { TopicName } from '../../ids/topic-name.ts'
import { someAtOnce } from '../../limits.ts'
import { AdminRefused } from '../cluster/admin-client.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { CommandFailed } from '../exit-codes.ts'
import { askPeople, lookAt } from './people-call.ts'

/** After so many pages a reading asks where the topic ends now, and stops there. People may write between any two of its requests. */
const pagesWithoutEnd = 8
/** Topics whose messages are read at the same time. A page may have 256 KiB, and they share the links between nodes. */
const readAtOnce = 4
/** Topics that get a request of a few bytes at the same time. */
export const smallRequestsAtOnce = 8

/** `done`: what the command has done all the same. */
export class TopicsUnreadable extends CommandFailed {
  constructor(topics: readonly string[], done = '') {
    const cure = 'The log of its owner says why. Delete or restore it, and repeat this command'
    super('failed', `${done}${topics.join(', ')} cannot be read. ${cure}`)
  }
}

/** The first message of a topic that was not looked at. */
export interface ReadingPlace {
  since: number
}

/** What a user has written in a topic from `place` on, page by page. It moves `place`. Throws TopicsUnreadable. */
export async function* writtenBy(
  uid: string,
  topic: string,
  where: Whereabouts,
  place: ReadingPlace = { since: 1 },
): AsyncGenerator<MessagesPage['messages']> {
  for (let pages = 1, last = Infinity; place.since <= last; pages++) {
    const query: Record<string, string> = { since: String(place.since), from: uid }
    const page: MessagesPage | null = await lookAt(where, ['topics', topic, 'messages'], query)
    if (page === null) throw new TopicsUnreadable([topic])
    yield page.messages
    if (page.next === null) return
    place.since = page.next
    if (pages === pagesWithoutEnd) last = (await topicIfAny(topic, where))?.seq ?? Infinity
  }
}

/** Null: it cannot be read. Undefined: there is none. */
export function topicIfAny(
  topic: string,
  where: Whereabouts,
): Promise<TopicFacts | null | undefined> {
  return askPeople(where, (it) =>
    it.people<TopicFacts>('GET', ['topics', topic]).catch((error: unknown) => {
      const code = error instanceof AdminRefused ? error.code : undefined
      if (code !== 'internal' && code !== 'no-such-topic') throw error
      return code === 'internal' ? null : undefined
    }),
  )
}

/** What a visit learns of the others. */
export interface OtherVisits {
  /** Resolves when those of all earlier topics have ended. */
  readonly turn: Promise<unknown>
  /** One of them has failed, and so will the command. */
  readonly ended: AbortSignal
}

/**
 * Calls `visit` for each topic in which the user may have written, for a few at a time. Returns those that cannot be read: they hold up
 * no others.
 */
export async function visitWrittenIn(
  account: AccountFacts,
  where: Whereabouts,
  visit: (topic: TopicName, others: OtherVisits) => Promise<void>,
): Promise<TopicName[]> {
  const unreadable: TopicName[] = []
  let turn: Promise<unknown> = Promise.resolve()
  for await (const topics of mayHaveWrittenIn(account, where)) {
    const failed = new Set<TopicName>()
    await someAtOnce(readAtOnce, topics, (topic, ended) => {
      const visited = visit(topic, { turn, ended }).catch((error: unknown) => {
        if (!(error instanceof TopicsUnreadable)) throw error
        failed.add(topic)
      })
      turn = Promise.allSettled([turn, visited]).then(() => undefined)
      return visited
    })
    unreadable.push(...topics.filter((topic) => failed.has(topic)))
  }
  return unreadable
}

/**
 * The topics in which a user may have written, each once: those of their list; reports and open groups, which no list knows. If the
 * list may have gaps, or a node does not say which groups are open, all groups.
 */
async function* mayHaveWrittenIn(
  { topics, leftTopics, isListWhole }: AccountFacts,
  where: Whereabouts,
): AsyncGenerator<TopicName[]> {
  const listed = new Set([...topics, ...leftTopics, sysTopic])
  yield [...listed]
  for await (const page of pagesOfGroups(where)) {
    yield page
      .filter(({ topic, seq }) => seq !== 0 && !listed.has(topic))
      .filter(({ open }) => isListWhole !== true || open !== false)
      .map(({ topic }) => topic)
  }
}

export async function* pagesOfGroups(
  where: Whereabouts,
  withUnfinished: WithUnfinished = false,
): AsyncGenerator<readonly FoundGroup[]> {
  const also = {
    ...(withUnfinished !== false && { unfinished: 'yes' }),
    ...(withUnfinished === 'chats too' && { chats: 'yes' }),
  }
  for (let after: string | null = ''; after !== null;) {
    const query: Record<string, string> = { after, ...also }
    const page: FoundPage = await askPeople(where, (it) => it.people('GET', ['topics'], { query }))
    yield page.found as readonly FoundGroup[]
    after = page.next
  }
}
