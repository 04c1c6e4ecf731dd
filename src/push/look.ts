import type { StoredMessage } from '../chat/message-row.ts'
import type { EventDelivery } from '../partition/receiver.ts'
import { headFacts } from './notice.ts'
import type { HeadFacts } from './notice.ts'
import { fewOf } from './second-looks.ts'
import type { Published, SecondLook } from './second-looks.ts'

export interface Worth {
  readonly message: StoredMessage
  readonly head: HeadFacts
}

/** Resolves when it is known who must hear of a message, with the notices that are on their way. */
export type Sending = Promise<Promise<boolean>[]>

/** A message about which somebody may have to hear. */
export class NoticeLook {
  readonly delivery: EventDelivery
  readonly seq: number
  /** Only these members may have to hear of it; the others have. Undefined: nobody has yet. */
  readonly only: SecondLook['readers'] | undefined
  /** This message, and then earlier ones that were not looked at because of it. */
  standsFor: readonly Published[]
  #worth: Promise<Worth | null> | null = null

  constructor(delivery: EventDelivery, seq: number, only: SecondLook['readers'] | undefined) {
    this.delivery = delivery
    this.seq = seq
    this.only = only
    this.standsFor = [{ delivery, seq }]
  }

  /** Null: nobody has to hear of it, because it was deleted, or edits an earlier one. */
  worth(): Promise<Worth | null> {
    return (this.#worth ??= this.#read())
  }

  async #read(): Promise<Worth | null> {
    const message = await this.delivery.message()
    const head = message === null ? null : headFacts(message)
    return message === null || head === null || head.isEdit ? null : { message, head }
  }
}

/** True if a later message of the topic is there whose notice replaces the one about this. Its look remembers this one. */
export async function leaveToLater(
  look: NoticeLook,
  looks: readonly NoticeLook[],
): Promise<boolean> {
  if (look.only !== undefined) return false
  for (const later of looks.toReversed()) {
    if (later.only !== undefined || later.seq <= look.seq || (await later.worth()) === null)
      continue
    later.standsFor = fewOf([...later.standsFor, ...look.standsFor])
    return true
  }
  return false
}

/** The look at the latest of the earlier messages that `look` stands for. Null: there is none. */
export function lookBefore({ standsFor }: NoticeLook): NoticeLook | null {
  const [, earlier] = standsFor
  if (earlier === undefined) return null
  const look = new NoticeLook(earlier.delivery, earlier.seq, undefined)
  look.standsFor = standsFor.slice(1)
  return look
}
