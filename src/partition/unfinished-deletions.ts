import type { ChatLimits } from '../chat/entity.ts'
import { rowsPerStep } from '../chat/open.ts'
import { sweepOf } from '../chat/retention.ts'
import { tables } from '../chat/tables.ts'
import { maxPartitions } from '../ids/group-id.ts'
import { keyAfter } from '../store/keys.ts'
import { decodeOutboxItem } from './outbox.ts'
import type { PartitionRows } from './partition-rows.ts'
import { conversationRange, entityKey, outboxItemKey } from './rows.ts'

/*
 * What a deletion leaves to later entries, as the rows of any replica show it. A purge waits for those entries.
 */

/** The messages of an outbox that have not arrived. */
export interface WaitingMail {
  /** The keys of the last one to each partition. They arrive in order. */
  readonly lasts: readonly Uint8Array[]
  /** One tells of a deleted account. Its arrival may cause further ones. */
  readonly hasDeletion: boolean
}

export async function waitingMail(rows: PartitionRows): Promise<WaitingMail> {
  const lasts = new Map<number, Uint8Array>()
  let hasDeletion = false
  const lt = outboxItemKey(maxPartitions + 1, 0)
  for (let gte = outboxItemKey(1, 0); ;) {
    const found = await rows.between(gte, lt, { limit: rowsPerStep })
    for (const [key, value] of found) {
      const { fact } = decodeOutboxItem(value)
      hasDeletion ||= fact.kind === 'user-state' && fact.state === 'del'
      lasts.set((key[1]! << 8) | key[2]!, key)
    }
    if (found.length < rowsPerStep) return { lasts: [...lasts.values()], hasDeletion }
    gte = keyAfter(found.at(-1)![0])
  }
}

/** The names of all topics with messages. */
export async function* conversationsOf(rows: PartitionRows): AsyncGenerator<string> {
  let found = await rows.nextConversation(conversationRange.gte)
  for (; found !== null; found = await rows.nextConversation(found.after)) yield found.name
}

/** True if a sweep has rows to remove: of deleted messages, of those that are not kept at `now` (ms), or of a deleted group's members. */
export async function hasRowsToSweep(
  rows: PartitionRows,
  name: string,
  limits: ChatLimits,
  now: number,
): Promise<boolean> {
  const entity = entityKey(name)
  const { head, times, isErasing } = await rows.sweepRows(entity)
  const { at, isGone } = sweepOf(name, head, times, limits)
  if (at <= now || isErasing) return true
  if (!isGone || !name.startsWith('grp')) return false
  return (await rows.read(entity, tables.member, tables.member + 1, { limit: 1 })).length > 0
}
