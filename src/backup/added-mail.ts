import type { OutboxItem } from '../chat/outcome.ts'
import type { GroupId } from '../ids/group-id.ts'
import { partitionOf } from '../ids/routing-key.ts'
import type { Effect } from '../partition/effect.ts'
import { encodeOutboxItem } from '../partition/outbox.ts'
import { counterValue, outboxCounterKey, outboxItemKey, readMailRow } from '../partition/rows.ts'

/** The rows of a partition's outbox and inbox, as if it had also sent `items`. They are in the order of their keys. */
export function withMail(
  rows: readonly Effect[],
  items: readonly OutboxItem[],
  partitions: number,
): Effect[] {
  const last = new Map<GroupId, number>()
  const all: Effect[] = []
  for (const row of rows) {
    const mail = row.value === null ? null : readMailRow(row.key, row.value)
    if (mail?.kind === 'counter') last.set(mail.target, mail.counter)
    else all.push(row)
  }
  for (const item of items) {
    const target = partitionOf(item.to, partitions)
    const next = (last.get(target) ?? 0) + 1
    last.set(target, next)
    all.push({ key: outboxItemKey(target, next), value: encodeOutboxItem(item) })
  }
  for (const [target, counter] of last) {
    all.push({ key: outboxCounterKey(target), value: counterValue(counter) })
  }
  return all.sort((a, b) => Buffer.compare(a.key, b.key))
}
