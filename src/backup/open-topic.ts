import { lastWrites } from '../chat/bring-back.ts'
import { ifReadable } from '../chat/row-bytes.ts'
import { shownFiles } from '../chat/shown-files.ts'
import { tables } from '../chat/tables.ts'
import { TopicState } from '../chat/topic-state.ts'
import type { FileId } from '../ids/file-id.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { limits } from '../limits.ts'
import { effectBytes, encodeEffects } from '../partition/effect.ts'
import type { Effect } from '../partition/effect.ts'
import { entityKey, rowKey } from '../partition/rows.ts'
import type { TopicRow } from './row-facts.ts'
import { BackupUnusable } from './seal.ts'

/** Takes the rows of a topic, as they are in a Raft entry. */
export interface TopicTaker {
  /** Rows that should go into the next part, bytes. Missing: as many as any part may have. */
  readonly partBytes?: number
  /** `life`: 0 at first, and then what the last call returned. */
  messages(topic: TopicName, rows: Uint8Array, life: number): Promise<number>
  /** Rejects if the topic is there, or has been since its first messages came. */
  topic(topic: TopicName, rows: Uint8Array, life: number): Promise<void>
}

/** Rows that travel together at most, bytes. */
const maxPartBytes = 512 * 1024
/** What the fact for the list of one member takes in an entry at least, bytes. */
const listFactBytes = 140
/** The same, of the fact for a file that a message lists. */
const fileFactBytes = 80

/** All of a topic but its messages comes back in one entry of the log, and that of this one would not fit. */
export class TopicTooLarge extends BackupUnusable {
  constructor(topic: TopicName) {
    super(
      `${topic} is too large to come back into a running cluster: its members, reactions, lists of files and the like take more than ${limits.maxEntryBytes / 2 ** 20} MiB. Nothing of it was stored. A restore of the whole backup into a new cluster has no such bound. To read it: flotilla backup show`,
    )
  }
}

export function parsed<T>(name: string, parse: () => T): T {
  const found = ifReadable(parse)
  if (found !== undefined) return found
  throw new BackupUnusable(
    `in this backup a row of ${name} cannot be parsed. Name one from before that fault: flotilla backup list`,
  )
}

export interface Choice {
  /** Is asked before anything is sent. What it changes in `state` comes back so. */
  isWanted(state: TopicState): Promise<boolean>
  /** Rejects, unless the others shall go on without this topic. */
  failed(topic: TopicName, error: unknown): Promise<void>
}

interface OpenTopicDeps extends Choice {
  readonly to: TopicTaker
  files(files: Iterable<FileId>): Promise<void>
  sent(messages: number): void
}

/** A topic on its way: its messages go first, and it appears as a whole. */
export class OpenTopic {
  readonly name: TopicName
  readonly #deps: OpenTopicDeps
  readonly #small: TopicRow[] = []
  #state: TopicState | null = null
  #isWanted = false
  /** All but the messages, as they come back. */
  #rows: Uint8Array = new Uint8Array(0)
  #messages: Effect[] = []
  #bytes = 0
  #life = 0

  constructor(name: TopicName, deps: OpenTopicDeps) {
    this.name = name
    this.#deps = deps
  }

  async take(found: TopicRow, row: Effect): Promise<void> {
    if (found.table < tables.messages) return void this.#small.push(found)
    if (this.#state === null) await this.#open()
    if (!this.#isWanted) return
    this.#messages.push(row)
    this.#bytes += effectBytes(row)
    const partBytes = Math.min(maxPartBytes, this.#deps.to.partBytes ?? Infinity)
    if (this.#bytes >= partBytes) await this.#attempt(() => this.#send())
  }

  /** False: it stays away. */
  async end(): Promise<boolean> {
    const state = this.#state ?? (await this.#open())
    if (this.#isWanted) await this.#attempt(() => this.#finish(state))
    return this.#isWanted
  }

  async #attempt(step: () => Promise<void>): Promise<void> {
    try {
      await step()
    } catch (error) {
      this.#isWanted = false
      await this.#deps.failed(this.name, error)
    }
  }

  async #finish(state: TopicState): Promise<void> {
    await this.#send()
    const { files = [], public: card } = state.description
    const { attachments, scheduled } = state.rare
    await this.#deps.files([
      ...files,
      ...shownFiles(card),
      ...attachments.all(),
      ...scheduled.files(),
    ])
    await this.#deps.to.topic(this.name, this.#rows, this.#life)
  }

  async #open(): Promise<TopicState> {
    const state = parsed(this.name, () => new TopicState(this.name, this.#small))
    this.#state = state
    this.#isWanted = state.live && (await this.#deps.isWanted(state))
    if (this.#isWanted) await this.#attempt(async () => this.#pack(state))
    return state
  }

  /** Before any message is sent: no sweep would remove those again. */
  #pack(state: TopicState): void {
    const entity = entityKey(this.name)
    const rows = lastWrites([...this.#small, ...state.takeWrites(false)]).map(
      ({ table, key, value }) => ({ key: rowKey(entity, table, key), value }),
    )
    this.#rows = encodeEffects(rows)
    const { members, rare } = state
    const facts = members.count * listFactBytes + rare.attachments.all().length * fileFactBytes
    if (this.#rows.length + facts > limits.maxEntryBytes) throw new TopicTooLarge(this.name)
  }

  /** Also an empty part: it says whether the topic may come back. */
  async #send(): Promise<void> {
    this.#life = await this.#deps.to.messages(this.name, encodeEffects(this.#messages), this.#life)
    this.#deps.sent(this.#messages.length)
    this.#messages = []
    this.#bytes = 0
  }
}
