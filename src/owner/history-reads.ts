import type { EntityRequest, EntityResponse } from '../chat/ask.ts'
import type { AuditQuery } from '../chat/audit.ts'
import type { Actor } from '../chat/command.ts'
import type { Shown } from '../chat/oldest-shown.ts'
import type { Span } from '../chat/seq-ranges.ts'
import type { HistoryPart } from '../chat/outcome.ts'
import type { FoundInMessages, MessageLookUp } from '../chat/message-look-up.ts'
import { lookUpMessages } from '../partition/look-up.ts'
import type { OwnerError } from '../errors.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { FairQueue, limits } from '../limits.ts'
import { listAudit, listEntities, listStored, listUploads } from '../partition/listing.ts'
import type { Listing } from '../partition/listing.ts'
import type { Partition } from '../partition/partition.ts'
import type { PartitionRows, PastMessage, PastPage } from '../partition/partition-rows.ts'
import { entityKey } from '../partition/rows.ts'
import type { Clock, Gauge, Logger } from '../ports.ts'
import type { CatchUp, ListEntities, Page, PageMessage, Post } from '../wire/topic-messages.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { LargeAnswers } from './large-answers.ts'
import { PageWindows } from './page-windows.ts'
import type { PageWindowsDeps } from './page-windows.ts'

/**
 * Reads a row that nobody has: only the confirmation that this node still owns the partition
 * counts.
 */
const confirmation: EntityRequest = { kind: 'row', uid: '' as UserId }

/** Asked for the confirmation where it is not about one topic. Any name does; this is the user with the number 1. */
const anybody = 'usrAQAAAAAAAAA'

/**
 * Pages of history that are read at the same time. Above: they wait, and topics take turns. The store may deliver all of them in
 * one turn, and each may take a few ms.
 */
export const maxPages = 16
/** The same for pages that are searched for words, which may take tens of ms. */
export const maxSearches = 2

/** Something that is being read for a call. */
interface OpenRead {
  readonly from: NodeIndex
  readonly call: number
  readonly partition: Partition
}

export interface OwnerReadsDeps extends PageWindowsDeps {
  readonly post: Post
  readonly logger: Logger
}

/** What the edge has said about the page that it wants (see `Request`). */
export interface PageTerms {
  readonly pageBytes: number | undefined
  readonly isWhole: boolean
}

type Find<T> = (rows: PartitionRows) => Promise<T>

/** Tells an edge that this node did not carry out a call to a partition. */
type RefuseRead = (from: NodeIndex, call: number, partition: GroupId, why: OwnerError) => void

/**
 * Reads pages of history, and lists of users and groups, from the owner's store. When the partition moves away its
 * rows are removed, so all pages under way are refused then, and the edge asks the next owner.
 */
export class OwnerReads {
  readonly #post: Post
  readonly #large: LargeAnswers
  readonly #windows: PageWindows
  readonly #refuse: RefuseRead
  readonly #logger: Logger
  readonly #clock: Clock
  readonly #pages: FairQueue<TopicName>
  readonly #searches: FairQueue<TopicName>
  readonly #open = new Set<OpenRead>()

  constructor(deps: OwnerReadsDeps, large: LargeAnswers, refuse: RefuseRead) {
    this.#large = large
    this.#windows = new PageWindows(deps)
    this.#post = deps.post
    this.#refuse = refuse
    this.#logger = deps.logger
    this.#clock = deps.clock
    const gauge = (name: string, until: string): Gauge =>
      deps.metrics.gauge(name, `Pages of history that wait until they may be ${until}`)
    this.#pages = new FairQueue(maxPages, gauge('history_pages_waiting', 'read'))
    this.#searches = new FairQueue(maxSearches, gauge('searches_waiting', 'searched for words'))
  }

  /**
   * Reads a page that belongs to an answer. `after`: the index that the store must have applied
   * first.
   */
  history(
    { node: from, uid }: Actor,
    call: number,
    topic: TopicName,
    partition: Partition,
    part: HistoryPart,
    after: number,
    { pageBytes, isWhole }: PageTerms,
  ): void {
    const read: OpenRead = { from, call, partition }
    // The bytes of a search are those that it reads, and few of them are sent.
    const mayShrink = pageBytes !== undefined && !isWhole && part.search === undefined
    const find = async (rows: PartitionRows): Promise<PastPage> => {
      const most = mayShrink ? Math.min(pageBytes, this.#windows.pageBytes(from)) : pageBytes
      const page = await rows.history(entityKey(topic), part, most)
      return isWhole && page.cutAt !== null ? { ...page, messages: [] } : page
    }
    const line = part.search === undefined ? this.#pages : this.#searches
    this.#read(read, after, this.#inTurn(line, topic, find), (page) => {
      if (page === null) this.#refuse(from, call, partition.id, 'queue-full')
      else this.#send(read, uid, page, pageBytes, mayShrink ? part : undefined)
    })
  }

  /** The same read, when it is its turn. Null: that took so long that the edge is about to give up. */
  #inTurn(
    line: FairQueue<TopicName>,
    topic: TopicName,
    find: Find<PastPage>,
  ): Find<PastPage | null> {
    const until = this.#clock.monotonic() + limits.maxWaitAtOwnerMs
    return (rows) =>
      line.run(topic, async () => (this.#clock.monotonic() > until ? null : await find(rows)))
  }

  /** Finds what the rule for a command of `actor` must know of messages. */
  lookUp(
    { node: from, uid }: Actor,
    call: number,
    topic: TopicName,
    partition: Partition,
    wanted: MessageLookUp,
    after: number,
    then: (found: FoundInMessages) => void,
  ): void {
    const find = (rows: PartitionRows): Promise<FoundInMessages> =>
      lookUpMessages(rows, entityKey(topic), uid, wanted)
    this.#read({ from, call, partition }, after, find, then)
  }

  catchUp(from: NodeIndex, m: CatchUp, partition: Partition | null): void {
    if (partition === null) return
    const [kind, call, topic, low, high, ...rest] = m
    const [pageBytes] = rest
    // The edge may have heard of these messages from a later owner. Only a confirmed owner has all
    // of them.
    const ask = { kind: 'shown', low, high } as const
    partition.ask(topic, ask, {
      released: ({ response }, _receipts, after) => {
        const read: OpenRead = { from, call, partition }
        // Rows of messages that are gone stay until a sweep comes by.
        const spans = (response as Shown | null)?.spans ?? []
        const find = (rows: PartitionRows): Promise<PastPage> =>
          pageOf(rows, entityKey(topic), spans, high, pageBytes)
        this.#read(read, after, find, (page) => {
          const end = spans.at(-1)?.[1] ?? high
          if (page.messages.length > 0 || end >= high)
            return this.#send(read, topic, page, pageBytes)
          // They were removed before they were read. An empty page would say that none follow.
          this.catchUp(from, [kind, call, topic, end, high, ...rest], partition)
        })
      },
      refused: (why) => this.#refuse(from, call, partition.id, why),
    })
  }

  /** Users or groups, with everything that was committed before the call. */
  list(from: NodeIndex, m: ListEntities, partition: Partition): void {
    const [, call, , what, after, limit, withUnfinished] = m
    partition.ask(anybody, confirmation, {
      released: (_result, _receipts, index) => {
        const find = (rows: PartitionRows): Promise<Listing> =>
          what === 'files'
            ? listUploads(rows, after)
            : listEntities(
                rows,
                what,
                after,
                Math.min(limit, limits.maxHistoryPage),
                withUnfinished,
              )
        this.#read({ from, call, partition }, index, find, ({ found, last }) =>
          this.#post(from, [topicKinds.listed, call, found, last]),
        )
      },
      refused: (why) => this.#refuse(from, call, partition.id, why),
    })
  }

  /** A page of the audit log `name`. */
  audit(read: OpenRead, name: string, query: AuditQuery): void {
    const { from, call, partition } = read
    partition.ask(name, query, {
      released: ({ response: count }, _receipts, after) =>
        this.#read(
          read,
          after,
          (rows) => listAudit(rows, name, query, count as number),
          (page) => this.#post(from, [topicKinds.entityResponse, call, page]),
        ),
      refused: (why) => this.#refuse(from, call, partition.id, why),
    })
  }

  /** Some of the messages that a restore has written of a topic that is not there. */
  hiddenMessages(read: OpenRead, topic: string): void {
    const { from, call, partition } = read
    const answer = (response: EntityResponse): void =>
      void this.#post(from, [topicKinds.entityResponse, call, response])
    partition.ask(
      topic,
      { kind: 'hidden-messages' },
      {
        released: ({ response: life }, _receipts, after) => {
          if (typeof life !== 'number') return answer(life)
          this.#read(
            read,
            after,
            (rows) => listStored(rows, topic),
            (seqs) => answer({ life, seqs }),
          )
        },
        refused: (why) => this.#refuse(from, call, partition.id, why),
      },
    )
  }

  /** The partition has left this node. */
  end(partition: Partition): void {
    for (const read of this.#open) {
      if (read.partition !== partition) continue
      this.#open.delete(read)
      this.#refuse(read.from, read.call, partition.id, 'not-owner')
    }
  }

  /** `pageBytes`: undefined if the node that asks knows only complete pages. `part`: its reader goes on wherever the page is cut. */
  #send(
    read: OpenRead,
    reader: string,
    found: PastPage,
    pageBytes: number | undefined,
    part?: HistoryPart,
  ): void {
    const { from, call } = read
    const { messages, cutAt, bytes } = found
    const page = messages.map(pageMessage)
    const answer: Page =
      pageBytes === undefined
        ? [topicKinds.page, call, page]
        : [topicKinds.page, call, page, cutAt, bytes]
    this.#windows.offer(from, reader, {
      bytes: messages.reduce((sum, it) => sum + it.bytes, 0),
      send: () => void (this.#large.send(from, reader, answer) || this.#withoutRoom(read)()),
      refuse: this.#withoutRoom(read, part),
    })
  }

  /**
   * What tells the edge that its page had no room. An error would end an answer of history, and stock apps do not ask again. So that
   * gets a page that is cut at its beginning, unless one message was wanted: its reader would take it for removed.
   */
  #withoutRoom({ from, call, partition }: OpenRead, part?: HistoryPart): () => void {
    const top = part?.limit === 1 ? undefined : part?.ranges.at(-1)?.[1]
    if (top === undefined) return () => this.#refuse(from, call, partition.id, 'queue-full')
    return () => void this.#post(from, [topicKinds.page, call, [], top, 0])
  }

  #read<T>(read: OpenRead, after: number, find: Find<T>, then: (found: T) => void): void {
    const { from, call, partition } = read
    // Its answer may have waited behind others, and the rows may be gone since.
    if (!partition.isOwner) return this.#refuse(from, call, partition.id, 'not-owner')
    this.#open.add(read)
    partition.rows.whenApplied(after, () => {
      if (!this.#open.has(read)) return
      find(partition.rows).then(
        (found) => {
          if (this.#open.delete(read)) then(found)
        },
        (error: unknown) => {
          if (!this.#open.delete(read)) return
          this.#logger.error({ error: String(error) }, 'the store cannot be read')
          this.#refuse(from, call, partition.id, 'internal')
        },
      )
    })
  }
}

/** The messages of `spans`, up to the one that brings them to `maxBytes`. More may follow below `high`. */
async function pageOf(
  rows: PartitionRows,
  entity: Uint8Array,
  spans: readonly Span[],
  high: number,
  maxBytes = Infinity,
): Promise<PastPage> {
  const messages: PastMessage[] = []
  let bytes = 0
  for (const [from, to] of spans) {
    if (bytes >= maxBytes) break
    const most = { limit: to - from, maxBytes: maxBytes - bytes }
    const page = await rows.ascending(entity, from, to, most)
    messages.push(...page.messages)
    bytes += page.bytes
  }
  const last = messages.at(-1)?.seq ?? high
  return { messages, cutAt: last + 1 < high ? last : null, bytes }
}

function pageMessage({ seq, message }: PastMessage): PageMessage {
  const skipSid = message.noecho === true ? (message.producer ?? '') : ''
  return [seq, message.from, message.ts, message.head, message.content, skipSid]
}
