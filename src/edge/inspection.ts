import type { FoundAccount, FoundGroup, AdminLists, WithUnfinished } from '../chat/admin-views.ts'
import { fileIdBytes, fileIdFromBytes } from '../ids/file-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { parseTopicName } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { limits } from '../limits.ts'
import type { PageMessage, TopicMessage } from '../wire/topic-messages.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { Calls } from './calls.ts'
import type { Distance } from './distance.ts'
import { Unanswered } from './topics.ts'

/** A place in a list of all users, groups or files: behind `name` in a partition. '': at its beginning. */
export interface ListPlace {
  readonly partition: GroupId
  readonly name: string
}

export const listBeginning: ListPlace = { partition: 1, name: '' }

export interface ListPage<T> {
  readonly found: readonly T[]
  /** Where to go on. Null: there are no more. */
  readonly next: ListPlace | null
}

/** Some of one partition, and the last that was looked at; null: there are no more. */
type EntityPage = [readonly AdminLists[keyof AdminLists][], string | null]

/** Users, groups or files that one page looks at when few of them are wanted. */
const maxLookedAt = 2_000
/** Partitions that one page looks at. Each takes a round trip, also an empty one, and a command waits only for seconds. */
const partitionsPerPage = 64
const lastFileId = fileIdFromBytes(new Uint8Array(fileIdBytes).fill(255))

/** What administrators may read without being anybody's session: nobody is told, nothing is marked as read. */
export class Inspection {
  readonly partitions: number
  readonly #calls: Calls
  readonly #distance: Distance

  constructor(partitions: number, calls: Calls, distance: Distance) {
    this.#distance = distance
    this.partitions = partitions
    this.#calls = calls
  }

  /** Messages of [low, high) that are not gone for everybody, in rising order, as many as one page holds. */
  async messages(
    topic: TopicName,
    low: number,
    high: number,
  ): Promise<readonly PageMessage[] | Unanswered> {
    const answer = await this.#call(partitionOf(topic, this.partitions), (call) => [
      topicKinds.catchUp,
      call,
      topic,
      low,
      high,
      limits.historyPageBytes,
    ])
    if (answer instanceof Unanswered) return answer
    return answer[0] === topicKinds.page ? answer[2] : new Unanswered('no-answer')
  }

  /**
   * At most `most` users, groups or files behind a place, in the order of partitions and ids: so whoever is there all the time is
   * listed once, whatever comes and goes meanwhile. A page may have fewer, or none, and yet not be the last. Undefined: no answer in time,
   * or an owner does not know this list.
   */
  async list<W extends keyof AdminLists>(
    what: W,
    { partition, name }: ListPlace,
    isWanted: (one: AdminLists[W]) => boolean,
    most: number,
    withUnfinished: WithUnfinished = false,
  ): Promise<ListPage<AdminLists[W]> | undefined> {
    const found: AdminLists[W][] = []
    const end = partition + partitionsPerPage
    let lookedAt = 0
    /** The pages that come next: that of this place, and the first ones of the partitions behind it. */
    const pages = new Map<GroupId, EntityPage | undefined>()
    const batches = this.#distance.batches(1)
    while (partition <= this.partitions) {
      if (lookedAt >= maxLookedAt || partition === end) return { found, next: { partition, name } }
      if (!pages.has(partition)) {
        const count = Math.min(batches.size, end - partition, this.partitions + 1 - partition)
        const ask = async (id: GroupId, after: string): Promise<unknown> =>
          pages.set(id, await this.#entities(id, what, after, withUnfinished))
        const ids = Array.from({ length: count }, (_, i) => partition + i)
        await batches.run(() => Promise.all(ids.map((id, i) => ask(id, i === 0 ? name : ''))))
      }
      const page = pages.get(partition)
      pages.delete(partition)
      if (page === undefined) return undefined
      const [some, last] = page
      for (const one of some as readonly AdminLists[W][]) {
        if (!isWanted(one)) continue
        found.push(one)
        if (found.length === most) return { found, next: { partition, name: nameOf(one) } }
      }
      lookedAt += Math.max(some.length, last === null ? 0 : limits.maxHistoryPage)
      if (last === null) partition++
      name = last ?? ''
    }
    return { found, next: null }
  }

  /** True if the partition has an owner whose answers reach this node. It lists the files behind the last id, which are none. */
  async isAnswering(partition: GroupId): Promise<boolean> {
    return (await this.#entities(partition, 'files', lastFileId)) !== undefined
  }

  async #entities(
    partition: GroupId,
    what: keyof AdminLists,
    after: string,
    withUnfinished: WithUnfinished = false,
  ): Promise<EntityPage | undefined> {
    const answer = await this.#call(partition, (call) => [
      topicKinds.list,
      call,
      partition,
      what,
      after,
      what === 'files' ? 0 : limits.maxHistoryPage,
      withUnfinished,
    ])
    if (answer instanceof Unanswered) return undefined
    return answer[0] === topicKinds.listed && answer[3] !== '' ? [answer[2], answer[3]] : undefined
  }

  #call(
    partition: GroupId,
    make: (call: number) => TopicMessage,
  ): Promise<TopicMessage | Unanswered> {
    return new Promise((resolve) => {
      this.#calls.begin(partition, {
        make,
        answered: (message) => {
          resolve(message)
          return 'done'
        },
        failed: (why) => resolve(new Unanswered(why)),
      })
    })
  }
}

function nameOf(one: AdminLists[keyof AdminLists]): string {
  if ('file' in one) return one.file
  return 'uid' in one ? one.uid : one.topic
}

/**
 * True if a text is part of the id, login, external id or name of a user, or of the id or name of a group. A whole id is not looked
 * for inside of these: whoever is reported could hide among thousands of groups or accounts that are called so.
 */
export function hasText(one: FoundAccount | FoundGroup, text: string): boolean {
  const login = 'uid' in one ? [one.login, one.externalId ?? ''] : []
  const id = /^(usr|grp|chn)/.test(text) ? parseTopicName(text.replace(/^chn/, 'grp')) : null
  if (id !== null) return nameOf(one) === id || login.includes(text)
  const wanted = text.toLowerCase()
  return [nameOf(one), one.name, ...login].some((it) => it.toLowerCase().includes(wanted))
}
