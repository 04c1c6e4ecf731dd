import type { Outcome } from '../chat/outcome.ts'
import { limits } from '../limits.ts'
import type { Sink } from '../partition/evaluation.ts'
import type { Partition } from '../partition/partition.ts'
import type { Clock, Timers } from '../ports.ts'

/** How long an answer waits until its messages have arrived in other partitions, ms. */
const receiptWaitMs = 1_500
/** It waits no longer than until so long after its request came, ms. Otherwise what has stood in a line would be done, and get 504. */
const latestAnswerMs = limits.requestDeadlineMs - 750

/** Calls `then` when the outbox messages have arrived in other partitions, or when that takes too long. `cameAt`: the request, monotonic ms. */
export function whenDelivered(
  partition: Partition,
  receipts: Parameters<Sink<Outcome>['released']>[1],
  { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
  cameAt: number,
  then: () => void,
): void {
  let left = receipts.length
  let over = false
  const finish = (): void => {
    if (over) return
    over = true
    cancel()
    then()
  }
  const leftMs = Math.max(0, cameAt + latestAnswerMs - clock.monotonic())
  const cancel = timers.after(Math.min(receiptWaitMs, leftMs), finish)
  for (const receipt of receipts) {
    partition.whenDelivered(receipt, () => {
      left--
      if (left === 0) finish()
    })
  }
}
