import type { DeliveryEvent, DeliveryRecord } from '../chat/delivery-event.ts'
import type { StoredMessage } from '../chat/message-row.ts'

/** An event for receivers outside the cluster, as the owner of its partition hands it over. */
export interface EventDelivery extends DeliveryRecord {
  /** Unique in the cluster for ever, and the same each time the event is sent. */
  readonly id: string
  /** The message that the event names. Null: there is none, or it was deleted meanwhile. */
  message(): Promise<StoredMessage | null>
}

/** How the courier and the receiver keep in touch about one delivery. */
export interface Errand {
  /** False: this node has lost the partition, the delivery was dropped, or a replay brings it anew. Stop trying. */
  readonly isWanted: boolean
  /** True: as many deliveries are open as may be, and further ones wait for their end. */
  readonly isInTheWay?: boolean
  /** The same for all deliveries of one partition: those that can be in each other's way. */
  readonly courier?: object | undefined
  /** Notes for operators why the delivery is still here. */
  failed(why: string): void
}

/** Events that were dropped before the receiver took them. */
export interface Loss {
  /** As for a delivery. */
  readonly id: string
  readonly count: number
}

/** Who gets deliveries. The rooms hooks and push implement it. */
export interface Receiver {
  /** A part of the key of its row. It never changes. */
  readonly key: number
  readonly name: string
  /** True: the events of one topic or user come one after the other, and may be replayed later. */
  readonly isOrdered: boolean
  /** How long after a change of owner the first delivery waits, ms, until nodes have reported who is there. */
  readonly settleMs: number
  wants(event: DeliveryEvent): boolean
  /** Resolves when nothing is left to do. False: the other side did not take it, and never will. */
  take(delivery: EventDelivery, errand: Errand): Promise<boolean>
  /** Resolves when the other side knows it. */
  lost(loss: Loss, errand: Errand): Promise<void>
}

/** What waits for a receiver in one partition, for operators. */
export interface ReceiverStatus {
  readonly partition: number
  readonly receiver: string
  /** Events that it has not accepted. Those that it does not want may be among them. */
  readonly waiting: number
  /** How many were dropped so far. */
  readonly lost: number
  /** Those that are being sent, the oldest first. */
  readonly open: readonly {
    readonly id: string
    readonly entity: string
    readonly event: string
    readonly at: number
    readonly tries: number
    /** Why the last try failed; '' if none did. */
    readonly why: string
  }[]
}
