import { accountFacts } from '../chat/administer.ts'
import type { AccountFacts, TopicFacts } from '../chat/admin-views.ts'
import { expiredIn } from '../chat/expiry.ts'
import { decodeMessage } from '../chat/message-row.ts'
import { topicFacts } from '../chat/moderate.ts'
import { ifReadable, numberFromKey } from '../chat/row-bytes.ts'
import { seenScheduled } from '../chat/scheduled.ts'
import type { SeenScheduled } from '../chat/scheduled.ts'
import { isIn, joinSpans, withoutSpans } from '../chat/seq-ranges.ts'
import type { Span } from '../chat/seq-ranges.ts'
import { tables } from '../chat/tables.ts'
import { TopicState } from '../chat/topic-state.ts'
import { UserRecord } from '../chat/user-record.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { kindOf, sysTopic } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { parseUserId } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { asWritten } from '../wire/exact-numbers.ts'
import type { BackupManifest } from './manifest.ts'
import type { Repository } from './repository.ts'
import { nameOf, rowsIn, topicRowOf } from './row-facts.ts'
import type { TopicRow } from './row-facts.ts'

/**
 * What a backup has of one topic or user: its description, then its messages in order; of a user the account, and the
 * messages that they wrote. The same lines as those of `flotilla users export`.
 */
export async function* showFromBackup(
  manifest: BackupManifest,
  from: Repository,
  name: TopicName,
): AsyncGenerator<BackupLine> {
  const uid = parseUserId(name)
  const own = [partitionOf(name, manifest.partitions.length)]
  const parts = partsOf(manifest, from, (it) => it === name, own)
  for await (const line of linesOf(parts, manifest.at)) {
    yield line
    if (uid === null || line.kind !== 'account') continue
    const listed = new Set([...line.topics, ...line.leftTopics, sysTopic])
    // No list knows the open groups that they have visited, and that of a deleted account is empty.
    const mayHaveWritten = (it: TopicName): boolean => listed.has(it) || kindOf(it) === 'grp'
    for await (const other of linesOf(partsOf(manifest, from, mayHaveWritten), manifest.at)) {
      const isWritten = other.kind === 'message' || other.kind === 'scheduled'
      // What cannot be read may be theirs.
      if (other.kind === 'unreadable' || (isWritten && other.from === uid)) yield other
    }
  }
}

/** All accounts, topics and messages of a backup. The messages of a topic stand behind it, in order. */
export function exportBackup(
  manifest: BackupManifest,
  from: Repository,
): AsyncGenerator<BackupLine> {
  return linesOf(partsOf(manifest, from), manifest.at)
}

export type BackupLine =
  | ({ readonly kind: 'account' } & AccountFacts)
  | ({ readonly kind: 'topic' } & TopicFacts)
  | {
      readonly kind: 'message'
      readonly topic: TopicName
      readonly seq: number
      readonly from: UserId | ''
      readonly ts: number
      readonly head: unknown
      readonly content: unknown
    }
  | SeenScheduled
  /** Stands for what is left out, because a row cannot be parsed. `seq`: of a message. */
  | {
      readonly kind: 'unreadable'
      readonly what: 'account' | 'topic' | 'message' | 'scheduled'
      readonly name: TopicName
      readonly seq?: number
    }

/** `at`: the moment of the backup, ms. */
async function* linesOf(parts: AsyncIterable<Part>, at: number): AsyncGenerator<BackupLine> {
  /** The topic that was read last. Null: nobody knows which of its messages were deleted, so none is shown. */
  let topic: { readonly name: TopicName; readonly shown: readonly Span[] } | null = null
  for await (const { name, rows, areMessages } of parts) {
    if (areMessages) {
      // A restore that is not finished may have written messages of a topic that has no other rows.
      if (topic?.name === name) yield* messageLines(name, rows, topic.shown)
      continue
    }
    const uid = parseUserId(name)
    if (uid !== null) {
      const account = ifReadable(() => accountFacts(uid, new UserRecord(rows)))
      if (account === undefined) yield { kind: 'unreadable', what: 'account', name }
      else if (account !== null) yield { kind: 'account', ...account }
      continue
    }
    if (kindOf(name) === 'fnd') continue
    const state = ifReadable(() => new TopicState(name, rows))
    topic = state === undefined ? null : { name, shown: shownIn(state, at) }
    if (state === undefined) yield { kind: 'unreadable', what: 'topic', name }
    else yield* topicLines(name, state)
  }
}

/**
 * What members could read at that moment: the sweep of expired messages may come late. A restore that is not finished may have
 * written messages beyond the last number, too.
 */
function shownIn(state: TopicState, at: number): Span[] {
  const end = state.head.seq + 1
  const gone = joinSpans([...state.hiddenFrom('', 1, end), ...expiredIn(state, at)])
  return withoutSpans([[1, end]], gone)
}

function* topicLines(name: TopicName, state: TopicState): Generator<BackupLine> {
  const topic = topicFacts(state)
  if (topic !== null) yield { kind: 'topic', ...topic }
  for (const it of state.rare.scheduled.everyone()) {
    const line = ifReadable(() => ({ ...seenScheduled(name, it), ...asWritten(it) }))
    yield line ?? { kind: 'unreadable', what: 'scheduled', name }
  }
}

function* messageLines(
  name: TopicName,
  rows: readonly TopicRow[],
  shown: readonly Span[],
): Generator<BackupLine> {
  for (const row of rows) {
    const seq = numberFromKey(row.key)
    if (!isIn(shown, seq)) continue
    const line = ifReadable((): BackupLine => {
      const { from, ts, head, content } = decodeMessage(row.value)
      return { kind: 'message', topic: name, seq, from, ts, ...asWritten({ head, content }) }
    })
    yield line ?? { kind: 'unreadable', what: 'message', name, seq }
  }
}

/** Rows of one topic or user: first, as a whole, all that say what it is; then its messages, some at a time. */
interface Part {
  readonly name: TopicName
  readonly rows: readonly TopicRow[]
  readonly areMessages: boolean
}

type OpenPart = Part & { readonly rows: TopicRow[] }

/** Of the wanted topics and users in the partitions with these `numbers`. */
async function* partsOf(
  { partitions }: BackupManifest,
  from: Repository,
  isWanted = (_name: TopicName): boolean => true,
  numbers = partitions.map((_, i) => i + 1),
): AsyncGenerator<Part> {
  for (const partition of numbers) {
    let part: OpenPart | null = null
    for (const chunk of partitions[partition - 1] ?? []) {
      for (const row of rowsIn(await from.get(chunk))) {
        const found = topicRowOf(row)
        if (found === null) continue
        const name = nameOf(found)
        if (!isWanted(name)) continue
        const areMessages = found.table === tables.messages
        if (part === null || part.name !== name || part.areMessages !== areMessages) {
          if (part !== null) yield part
          part = { name, rows: [], areMessages }
        }
        part.rows.push(found)
      }
      // Only what says what a topic is must be whole. There may be more messages than memory.
      if (part?.areMessages !== true) continue
      yield part
      part = { name: part.name, rows: [], areMessages: true }
    }
    if (part !== null) yield part
  }
}
