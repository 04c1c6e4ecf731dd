import { FairQueue } from '../limits.ts'
import type { Link, Timers } from '../ports.ts'

/** What may be under way on one link, bytes; the last message may exceed it. Above: messages wait, and addresses take turns. */
export const pollWindowBytes = 1024 * 1024
/** After so many bytes a ping asks whether they have arrived. */
const askEveryBytes = 64 * 1024
/** A message that has waited so long is not sent, ms. */
export const maxPollWaitMs = 2_000

export interface PollWindowDeps {
  /** Undefined: the node is no member. */
  link(): Pick<Link, 'whenArrived'> | undefined
  readonly timers: Timers
  /** `waiting` may have changed. */
  counted(): void
}

/**
 * Holds back the messages of clients that poll through one other node. Anybody may send hundreds at once, and a message to a group
 * crosses the link once for each reader. A link that overflows is reset, and Raft shares it (P10).
 */
export class PollWindow {
  /** How many messages wait. */
  waiting = 0
  readonly #deps: PollWindowDeps
  /** The task that runs is the message that is next. */
  readonly #turns: FairQueue<string>
  #onRoom: (() => void) | null = null
  #underWay = 0
  #unasked = 0

  constructor(deps: PollWindowDeps) {
    this.#deps = deps
    this.#turns = new FairQueue(1, {
      set: (behind) => {
        this.waiting = behind + (this.#turns.isFull ? 1 : 0)
        deps.counted()
      },
    })
  }

  /** Calls either `send`, at once if there is room, or `giveUp`. `address`: that of the client. */
  offer(address: string, bytes: number, send: () => void, giveUp: () => void): void {
    const go = (): void => {
      send()
      this.#count(bytes)
    }
    if (this.#hasRoom && !this.#turns.isFull) return go()
    let passTurn: (() => void) | null = null
    const cancel = this.#deps.timers.after(maxPollWaitMs, () => {
      giveUp()
      if (passTurn === null) return this.#turns.withdraw(address, task)
      this.#onRoom = null
      passTurn()
    })
    const task = (done: () => void): void => {
      passTurn = done
      this.#onRoom = () => {
        this.#onRoom = null
        cancel()
        go()
        done()
      }
      if (this.#hasRoom) this.#onRoom()
    }
    this.#turns.add(address, task)
  }

  get #hasRoom(): boolean {
    return this.#underWay < pollWindowBytes
  }

  #count(bytes: number): void {
    this.#unasked += bytes
    if (this.#unasked < askEveryBytes) return
    const asked = this.#unasked
    this.#unasked = 0
    const isAwaited = this.#deps.link()?.whenArrived(() => {
      this.#underWay -= asked
      if (this.#hasRoom) this.#onRoom?.()
    })
    if (isAwaited === true) this.#underWay += asked
  }
}
