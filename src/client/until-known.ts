import { makeProducerId } from '../ids/producer-id.ts'
import { realClientDeps, type ClientDeps } from './client-deps.ts'
import type { FlotillaClient } from './client.ts'
import { isFinal, noAnswer, notSent, type CallOutcome } from './outcome.ts'
import { usualTimeoutMs } from './requests.ts'

/** Of a message that is sent again until its outcome is known, ms. */
export const sendDeadlineMs = 30_000
const firstPauseMs = 50
const maxPauseMs = 1_000

/**
 * A name for the `key` of messages that a program keeps until they are stored, also beyond its own end. Call it when the
 * client is connected, because the name is made of the time.
 */
export function newProducer(
  client: Pick<FlotillaClient, 'clusterTime'>,
  { clock, random }: ClientDeps = realClientDeps,
): string {
  return makeProducerId(client.clusterTime ?? clock.now(), random.below(2 ** 22))
}

/** Names what is sent again, so that it is stored once. */
export interface DatedProducer {
  producer: string
  /** The producer is of the time of the cluster: nodes refuse one that is ahead. */
  isTimeKnown: boolean
}

export function datedProducer(
  client: Pick<FlotillaClient, 'clusterTime'>,
  deps: ClientDeps,
): DatedProducer {
  return { producer: newProducer(client, deps), isTimeKnown: client.clusterTime !== null }
}

/**
 * Sends the same again under the name in `sent` until it is done or refused for good. The outcome is unknown only if the
 * deadline passed without an answer.
 */
export async function untilKnown(
  attempt: (timeoutMs: number) => Promise<CallOutcome>,
  sent: DatedProducer,
  renewed: () => DatedProducer,
  { clock, timers }: ClientDeps,
  deadlineMs: number,
): Promise<CallOutcome> {
  const dueAt = clock.monotonic() + deadlineMs
  let inDoubt = false
  for (let pauseMs = firstPauseMs; ; pauseMs = Math.min(pauseMs * 2, maxPauseMs)) {
    const leftMs = dueAt - clock.monotonic()
    if (leftMs <= 0) break
    const outcome = await attempt(Math.min(leftMs, usualTimeoutMs))
    if (outcome.kind === 'ok') return outcome
    if (outcome.code === 400 && !inDoubt && !sent.isTimeKnown) {
      // Perhaps the clock of this device is ahead. The answer has told the time.
      Object.assign(sent, renewed())
      if (sent.isTimeKnown) continue
    }
    // A refusal of the second attempt says nothing about the first: perhaps it was stored, its
    // answer was lost, and the user has lost the right to publish since.
    if ((isFinal(outcome) || outcome.code === 429) && !inDoubt) return outcome
    if (isFinal(outcome)) break
    inDoubt ||= outcome.kind === 'unknown'
    await new Promise<void>((resolve) => timers.after(pauseMs, resolve))
  }
  return inDoubt ? noAnswer('timeout') : notSent('no connection in time')
}

/** For a request that needs no name to be carried out once. If it fails, the outcome is the last refusal. */
export async function untilDecided(
  attempt: () => Promise<CallOutcome>,
  deps: ClientDeps,
): Promise<CallOutcome> {
  const none = { producer: '', isTimeKnown: true }
  let last: CallOutcome | undefined
  const noted = async (): Promise<CallOutcome> => (last = await attempt())
  const outcome = await untilKnown(noted, none, () => none, deps, sendDeadlineMs)
  return outcome.kind === 'fail' && last ? last : outcome
}
