import { epochMs, idsPerMs } from './snowflake.ts'

/**
 * A producer id (P3) is a snowflake in base 36. The node of a session mints one for the session;
 * clients make their own, with 22 random bits where the node has machine number and counter. Ids
 * rise with time, so one id can stand for all producers that were retired before it.
 */
const randomBits = 22
const randomMask = 2n ** BigInt(randomBits) - 1n
const pattern = /^[1-9a-z][0-9a-z]{9,12}$/

/** `random22`: 0 to 2^22-1, a new one for each id. */
export function makeProducerId(nowMs: number, random22: number): string {
  const time = BigInt(Math.floor(nowMs) - epochMs)
  return ((time << BigInt(randomBits)) | BigInt(random22)).toString(36)
}

/**
 * When the id was made: ms since 1970, by the clock of whoever made it. Null if it is no producer
 * id.
 */
export function producerIdTime(id: string): number | null {
  if (!pattern.test(id)) return null
  return Number(valueOf(id) >> BigInt(randomBits)) + epochMs
}

/**
 * Another id of the node that has minted `id`, as if made at `ms`. It has the last counter of that millisecond, which the
 * node would only mint with its 4,096th id.
 */
export function producerIdAt(id: string, ms: number): string {
  return makeProducerId(ms, Number(valueOf(id) & randomMask) | (idsPerMs - 1))
}

function valueOf(id: string): bigint {
  let value = 0n
  for (const digit of id) value = value * 36n + BigInt(Number.parseInt(digit, 36))
  return value
}
