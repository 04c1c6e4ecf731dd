/**
 * From here on the JavaScript SDK numbers messages that it could not send yet. It takes a stored message with such a number for
 * one of those. Only 0.3.1 and earlier let a topic get that far.
 */
export const firstDraft = 0xfffffff

/** Numbers that a topic has for its messages. Above: 422. The rest below `firstDraft` is for the messages that end a call. */
export const maxSeq = 268_000_000

/** A topic that is beyond `firstDraft` already goes on: it works for all clients but that SDK. */
export function isUsedUp(seq: number): boolean {
  return seq >= maxSeq && seq < firstDraft
}

/** How many numbers a restore may leave out behind `seq`: half of those that are left. */
export function longestLeap(seq: number): number {
  return seq >= firstDraft ? Infinity : Math.max(1, Math.floor((maxSeq - seq) / 2))
}
