import type { Op } from '../op.ts'
import type { Attach, Delivery, TopicLog } from './topic-log.ts'

/** What one subscriber of one topic got over one attach. */
export interface Stream {
  readonly subscriber: string
  /** Missing when deliveries came before any attach, or behind a detach. */
  readonly attach: Attach | undefined
  /** Behind a detach: what was on its way then may still come, and has no place in any run. */
  readonly late: boolean
  readonly deliveries: readonly Delivery[]
  /** Still attached when the history ends. */
  readonly open: boolean
}

/** The streams of a topic: for each subscriber, cut at his attaches. */
export function streams(log: TopicLog): Stream[] {
  const done: Stream[] = []
  const current = new Map<
    string,
    Omit<Stream, 'open' | 'subscriber'> & { deliveries: Delivery[] }
  >()
  /** Why each subscriber was last detached. */
  const gone = new Map<string, unknown>()
  const close = (subscriber: string, open: boolean): void => {
    const stream = current.get(subscriber)
    if (stream) done.push({ subscriber, ...stream, open })
    current.delete(subscriber)
  }
  for (const event of inOrder(log)) {
    if (event.kind === 'deliver') {
      const { delivery } = event
      const stream = current.get(delivery.subscriber)
      if (stream) stream.deliveries.push(delivery)
      else {
        const late = gone.has(delivery.subscriber)
        current.set(delivery.subscriber, { attach: undefined, late, deliveries: [delivery] })
      }
    } else if (event.kind === 'attach') {
      close(event.subscriber, false)
      current.set(event.subscriber, { attach: event.attach, late: false, deliveries: [] })
    } else {
      const { subscriber, at, why } = event
      const stream = current.get(subscriber)
      // A refusal can overtake the last messages and the eviction. Then these come while the next attach is under way.
      const isOfEarlier =
        why === 'evicted' &&
        gone.get(subscriber) === 'refused' &&
        at < (stream?.attach?.operation.complete?.index ?? 0)
      if (stream && isOfEarlier)
        current.set(subscriber, { ...stream, attach: undefined, late: true })
      close(subscriber, false)
      gone.set(subscriber, why)
    }
  }
  for (const subscriber of current.keys()) close(subscriber, true)
  return done
}

type StreamEvent =
  | { readonly kind: 'deliver'; readonly at: number; readonly delivery: Delivery }
  | {
      readonly kind: 'attach'
      readonly at: number
      readonly subscriber: string
      readonly attach: Attach
    }
  | {
      readonly kind: 'detach'
      readonly at: number
      readonly subscriber: string
      readonly why: unknown
    }

function inOrder(log: TopicLog): StreamEvent[] {
  const events: StreamEvent[] = [
    ...log.deliveries.map((delivery) => ({
      kind: 'deliver' as const,
      at: delivery.op.index,
      delivery,
    })),
    ...log.attaches.map((attach) => ({
      kind: 'attach' as const,
      at: attach.operation.invoke.index,
      subscriber: attach.subscriber,
      attach,
    })),
    ...log.detaches.map(({ op, subscriber }) => ({
      kind: 'detach' as const,
      at: op.index,
      subscriber,
      why: whyOf(op),
    })),
  ]
  return events.sort((a, b) => a.at - b.at)
}

function whyOf({ value }: Op): unknown {
  return (value as { why?: unknown }).why
}
