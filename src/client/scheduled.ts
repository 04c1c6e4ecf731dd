import type { ClientDeps } from './client-deps.ts'
import type { FlotillaClient } from './client.ts'
import { ifKnown, type CallOutcome } from './outcome.ts'
import { datedProducer, sendDeadlineMs, untilKnown } from './until-known.ts'

/** A message that waits for its time, as its author sees it. */
export interface WaitingMessage {
  readonly id: string
  readonly topic: string
  /** When it is sent, or should have been. */
  readonly time: Date
  readonly head?: Readonly<Record<string, unknown>>
  readonly content: unknown
  /** Why it was not sent at its time, such as `permission denied`. It stays in the list for 30 days. */
  readonly unsent?: string
}

export interface ScheduleOptions {
  readonly head?: object
  /** Names of uploaded files that the message shows. They are kept for it. */
  readonly attachments?: readonly string[]
  /** Give up after this long, ms. Default: 30,000. Then the outcome is unknown if a node may have taken the message. */
  readonly deadlineMs?: number
}

export async function scheduleMessage(
  client: FlotillaClient,
  deps: ClientDeps,
  { time, ...message }: { readonly topic: string; readonly content: unknown; readonly time: Date },
  { head, attachments, deadlineMs = sendDeadlineMs }: ScheduleOptions,
): Promise<{ readonly outcome: CallOutcome; readonly id: string | null }> {
  const body = { ...message, head }
  const sent = datedProducer(client, deps)
  const outcome = await untilKnown(
    async (timeoutMs) => {
      const extra = { time: time.toISOString(), producer: sent.producer, attachments }
      return (await client.request('pub', body, { timeoutMs, extra })).outcome
    },
    sent,
    () => datedProducer(client, deps),
    deps,
    deadlineMs,
  )
  const id = outcome.kind === 'ok' ? outcome.params['scheduled'] : null
  return { outcome, id: typeof id === 'string' ? id : null }
}

/** Reads the answer to the question what is scheduled. */
export function scheduledFrom(answer: CallOutcome): {
  readonly outcome: CallOutcome
  readonly messages: readonly WaitingMessage[]
  readonly isAll: boolean
} {
  const outcome = ifKnown(answer, 'scheduled')
  if (outcome.kind !== 'ok') return { outcome, messages: [], isAll: false }
  const { scheduled = [], more = false } = outcome.params as {
    scheduled?: readonly (Omit<WaitingMessage, 'time'> & { readonly time: string })[]
    more?: boolean
  }
  const messages = scheduled.map((it) => ({ ...it, time: new Date(it.time) }))
  return { outcome, messages, isAll: !more }
}
