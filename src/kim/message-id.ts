import { murmur3 } from '../ids/routing-key.ts'

/**
 * KIM has one number for every message of all chats. It is made of the time of the message, the topic and
 * its number there, so every node gives it the same one, and it rises with time. Clients keep the last one
 * for months: these numbers must never change.
 */

/** 2020-01-01, ms. With it the time fits into 40 bits until 2054. */
const epoch = 1_577_836_800_000n
const topicBits = 11n
const seqBits = 12n
const restBits = topicBits + seqBits
/** 1985, ms. Earlier times, which only messages of other systems have, do not fit either, and count as this one. */
const firstTime = Number(epoch - (1n << (63n - restBits)))

/** `ts`: when the owner took the message, ms. */
export function messageIdOf(topic: string, seq: number, ts: number): bigint {
  const hash = BigInt(murmur3(topic, 0)) & ((1n << topicBits) - 1n)
  const rest = (hash << seqBits) | (BigInt(seq) & ((1n << seqBits) - 1n))
  return ((BigInt(Math.max(ts, firstTime)) - epoch) << restBits) | rest
}

/** The time in a number, ms. */
export function timeIn(messageId: bigint): number {
  return Number((messageId >> restBits) + epoch)
}

/** In nanoseconds. Stock clients want a time that is not before their own clock just before sending. */
export function sendTimeOf(ts: number): bigint {
  return BigInt(ts) * 1_000_000n + 999_999n
}

/** How many of these rising numbers are not above `id`. */
export function countUpTo(rising: readonly bigint[], id: bigint): number {
  let [low, high] = [0, rising.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((rising[middle] as bigint) <= id) low = middle + 1
    else high = middle
  }
  return low
}
