import type { UserId } from '../ids/user-id.ts'
import type { Timers } from '../ports.ts'
import { askAgain, isPassing } from '../session/translated-client.ts'
import type { TranslatedClient } from '../session/translated-client.ts'

/** Invitations of one client that wait to be sent again: as many as one packet can name. Above: it makes no group now. */
const maxWaiting = 8_192

interface Invitation {
  readonly topic: string
  readonly user: UserId
}

/**
 * Adds the members of new groups. An invitation that nobody could carry out is sent again while the client is there: it has the
 * group by now. A used-up rate may refuse thousands for hours, so they take turns, and each failure is followed by a pause.
 */
export class FirstMembers {
  readonly #client: TranslatedClient
  readonly #timers: Timers
  /** The first one is being sent, or is next. */
  readonly #waiting: Invitation[] = []

  constructor(client: TranslatedClient, timers: Timers) {
    this.#client = client
    this.#timers = timers
  }

  hasRoomFor(count: number): boolean {
    return this.#waiting.length + count <= maxWaiting
  }

  /** Resolves after the first attempt. */
  async invite(topic: string, user: UserId): Promise<void> {
    if (await this.#isSettled({ topic, user })) return
    if (this.#waiting.push({ topic, user }) === 1) this.#later()
  }

  #later(): void {
    askAgain(this.#client, this.#timers, () => void this.#sendWaiting())
  }

  async #sendWaiting(): Promise<void> {
    while (this.#waiting[0] !== undefined) {
      const isSettled = await this.#isSettled(this.#waiting[0])
      const invitation = this.#waiting.shift() as Invitation
      if (isSettled) continue
      this.#waiting.push(invitation)
      return this.#later()
    }
  }

  /** `onlyNew`: the user may have come in meanwhile, and left again or been banned. An owner's invitation would undo that. */
  async #isSettled({ topic, user }: Invitation): Promise<boolean> {
    const { code } = await this.#client.ask('set', { topic, sub: { user } }, { onlyNew: true })
    return !isPassing(code)
  }
}
