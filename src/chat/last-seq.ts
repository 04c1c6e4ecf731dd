/**
 * From here on the JavaScript SDK numbers messages that it could not send yet. It takes a stored message with such a number for
 * one of those. All other clients go on, so a topic does.
 */
export const firstDraft = 0xfffffff

/** Tinode's protocol has 31 bits for the number of a message (`model.proto`). */
const beyondProtocol = 2 ** 31

/** Numbers that a topic has for its messages. Above: 422. The rest of the 31 bits is for the messages that end a call. */
export const maxSeq = 2_147_000_000

/** A topic that 0.3.1 or earlier has taken beyond the 31 bits goes on: whoever uses it does not mind them. */
export function isUsedUp(seq: number): boolean {
  return seq >= maxSeq && seq < beyondProtocol
}

/** How many numbers a restore may leave out behind `seq`: half of those that are left before the topic loses clients. */
export function longestLeap(seq: number): number {
  const limit = [firstDraft, maxSeq].find((it) => seq < it)
  return limit === undefined ? Infinity : Math.ceil((limit - seq) / 2)
}
