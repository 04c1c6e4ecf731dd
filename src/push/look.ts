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

/** The look at the latest message that `look` stands for and that is still there. They may have waited for minutes since they were read. */
export async function latestLeft(look: NoticeLook): Promise<NoticeLook> {
  if (look.standsFor.length === 1) return look
  for (const [at, { delivery, seq }] of look.standsFor.entries()) {
    const left = new NoticeLook(delivery, seq, undefined)
    left.standsFor = look.standsFor.slice(at)
    if ((await left.worth()) !== null) return left
  }
  return look
}
