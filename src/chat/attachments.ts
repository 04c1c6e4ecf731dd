import type { FileId } from '../ids/file-id.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Row } from './entity.ts'
import type { Fact } from './fact.ts'
import { MessagePages } from './message-pages.ts'
import type { OutboxItem, Write } from './outcome.ts'
import { joinSpans, withoutSpans } from './seq-ranges.ts'
import type { Span } from './seq-ranges.ts'
import { tables } from './tables.ts'

/**
 * So many files hear at once that a message with them is gone. For the others the topic sends
 * itself a message.
 */
export const maxReleased = 256
/** So many spans of messages are looked up at once, likewise: each may cost two pages that list 2,048 files of other messages. */
export const maxReleasedSpans = 64

/**
 * Records which messages of a topic list which files, so that a file learns when the last of them
 * is gone.
 */
export class Attachments {
  readonly #pages: MessagePages<readonly FileId[]>
  /** Files that the next outbox must tell. */
  #named: FileId[] = []
  /** The same, of messages that are not sent yet. */
  #held: OutboxItem[] = []
  /** Messages that are gone, and whose files have not all been told. */
  #gone: readonly Span[] = []

  constructor(rows: readonly Row[]) {
    this.#pages = new MessagePages(tables.attachment, rows)
  }

  read(rows: readonly Row[]): void {
    this.#pages.read(rows)
  }

  get weight(): number {
    return this.#pages.weight
  }

  /** True if `takeOutbox` would return nothing. */
  get isQuiet(): boolean {
    return this.#named.length === 0 && this.#gone.length === 0 && this.#held.length === 0
  }

  /** The newest message, `seq`, lists these files, each once. */
  add(seq: number, files: readonly FileId[]): void {
    this.#pages.add(seq, files)
    this.#named.push(...files)
  }

  /** A message that waits lists these files now (1), or does so no longer (-1). */
  hold(files: readonly FileId[], by: 1 | -1): void {
    for (const file of files) this.#held.push(fileNamed(file, by, false))
  }

  /** Every file that a message lists, once for each message. */
  all(): FileId[] {
    return [...this.#pages.in([[0, Infinity]])].flatMap(([, files]) => files)
  }

  /** These messages are gone, and somebody else tells their files, or has. Returns those, once for each message. */
  forget(spans: readonly Span[]): FileId[] {
    this.#gone = withoutSpans(this.#gone, spans)
    return this.#pages.take(spans).taken.flat()
  }

  /** The messages in `spans` are gone for everybody. */
  release(spans: readonly Span[]): void {
    if (!this.#pages.isEmpty) this.#gone = joinSpans([...this.#gone, ...spans])
  }

  /**
   * Returns what files must hear: a bounded number of messages, and for the rest one to `topic`
   * itself.
   */
  takeOutbox(topic: TopicName): OutboxItem[] {
    // A message that has been sent names its files before they hear that it waits no longer.
    const items = [...this.#named.map((file) => fileNamed(file, 1, false)), ...this.#held]
    this.#named = []
    this.#held = []
    const spans = this.#gone
    this.#gone = []
    const isEnough = (taken: readonly (readonly FileId[])[]): boolean =>
      taken.reduce((sum, files) => sum + files.length, 0) >= maxReleased
    const { taken, isAll } = this.#pages.take(spans.slice(0, maxReleasedSpans), isEnough)
    for (const file of taken.flat()) items.push(fileNamed(file, -1, false))
    const rest: Fact = {
      kind: 'files-released',
      spans: isAll ? spans.slice(maxReleasedSpans) : spans,
    }
    if (rest.spans.length > 0) items.push({ to: topic, fact: rest })
    return items
  }

  takeWrites(writes: Write[]): void {
    this.#pages.takeWrites(writes)
  }
}

/**
 * `by`: 1 if one more names the file, -1 if one less does. `shown`: a public description names it.
 */
export function fileNamed(file: FileId, by: 1 | -1, shown: boolean): OutboxItem {
  return { to: file, fact: { kind: 'file-named', by, shown } }
}

/** Tells the files that `result` names when that was, and who did it. Not everybody brings one back, or makes it public (file-manifest.ts). */
export function namedAt<T extends { readonly outbox: readonly OutboxItem[] }>(
  result: T,
  at: number,
  uid: UserId | undefined,
  byAdmin = false,
): T {
  if (!result.outbox.some(isNaming)) return result
  const who = { ...(uid && { uid }), ...(byAdmin && { byAdmin }) }
  const sign = ({ to, fact }: OutboxItem) => ({ to, fact: { ...fact, at, ...who } })
  return { ...result, outbox: result.outbox.map((item) => (isNaming(item) ? sign(item) : item)) }
}

function isNaming({ fact }: OutboxItem): boolean {
  return fact.kind === 'file-named' && fact.by > 0
}
