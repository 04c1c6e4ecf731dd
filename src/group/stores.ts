import { assert, sometimes } from '../assert.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Index, Term } from '../raft/entry.ts'
import { payloadBytes } from '../raft/log.ts'
import type { Message } from '../raft/message.ts'
import type { Ready } from '../raft/ready.ts'
import type { Step } from '../store/log.ts'
import type { GroupDeps } from './group-deps.ts'
import { isBehindFence, mayForget } from './lost-tail.ts'

/**
 * What one group has given to the log, and what waits for it: messages, the rows of a snapshot, and
 * the vote of a group that is refilled after a loss (GROUP-11) or after its removal (GROUP-14).
 */
export class Stores {
  readonly #id: GroupId
  readonly #deps: GroupDeps
  readonly #settled: (messages: readonly Message[]) => void
  /** For each store that is under way, the messages to send when it is on disk. */
  #waiting: Message[][] = []
  /** A snapshot whose rows are in place. `stored`: call it when the log holds the snapshot, too. */
  #installed: { readonly index: Index; readonly stored: () => void } | null = null
  #mute: 'muted' | 'ending' | 'free'
  #refilled: (() => void) | null = null
  #term: Term = 0

  /** `settled`: called when the oldest store is on disk. */
  constructor(id: GroupId, deps: GroupDeps, settled: (messages: readonly Message[]) => void) {
    this.#id = id
    this.#deps = deps
    this.#settled = settled
    const here = deps.log.group(id)
    const { fence } = deps.log
    this.#mute = mayForget(here, fence) ? 'muted' : 'free'
    const { term } = here.initialState().hardState
    assert(!this.isMuted || term > fence, 'GROUP-10', { group: id, term, fence })
    const { owed } = here
    sometimes(owed !== null, 'group: one that was removed is back')
    if (owed !== null) {
      deps.logger.info(
        { group: id, owed },
        'this group is back on this node, and does not vote until it has caught up',
      )
    }
  }

  /**
   * True if the group has forgotten promises, or may have. It then neither votes nor campaigns
   * (P11).
   */
  get isMuted(): boolean {
    return this.#mute !== 'free'
  }

  /** The term of the last store that is on disk. 0: none has ended since the group was opened. */
  get term(): Term {
    return this.#term
  }

  /** Calls `then` when the log durably has all that it may have forgotten. */
  whenRefilled(then: () => void): void {
    if (this.isMuted) this.#refilled = then
    else then()
  }

  /**
   * Identifies the store that has been under way for the longest time. Undefined: there is none.
   */
  get oldest(): unknown {
    return this.#waiting[0]
  }

  /** A group that does not wait for the log takes all of `m`: it would answer at once, and be sent the same again and again. */
  admitted(m: Message): Message {
    return this.#waiting.length === 0 ? m : this.#deps.unstored.admitted(m)
  }

  /** Stores a ready. Returns the messages that wait for nothing and can be sent now. */
  put(rd: Ready): readonly Message[] {
    const { hardState, entries, snapshot, mustSync, afterStore, term } = rd
    const deps = this.#deps
    const { log, logger } = deps
    const meta = snapshot === null ? null : snapshot.meta
    if (meta !== null)
      logger.info({ group: this.#id, index: meta.index }, 'log replaced by a snapshot')
    const step: Step = { hardState, entries, snapshot: meta, conf: null }
    if (mustSync) {
      this.#waiting.push([...afterStore])
      const bytes = payloadBytes(entries)
      deps.unstored.bytes += bytes
      log.append(this.#id, step, true, () => deps.guard(() => this.#stored(term, bytes)))
    } else if (hardState !== null) log.append(this.#id, step, false, nothing)
    if (this.#mute === 'muted') this.#considerVoting()
    if (mustSync) return noMessages
    const last = this.#waiting[this.#waiting.length - 1]
    if (last === undefined) return afterStore
    last.push(...afterStore)
    return noMessages
  }

  /** The rows of a snapshot at `index` are in place. */
  installed(index: Index, stored: () => void): void {
    this.#installed = { index, stored }
  }

  /**
   * Those rows are safe when the log has the snapshot on disk, or has that entry and each change of
   * members up to there. Raft, which stands at `applied`, has handed out all of these.
   */
  settleInstalled(applied: () => Index): void {
    const { log } = this.#deps
    const installed = this.#installed
    if (installed === null || applied() < installed.index) return
    this.#installed = null
    // This is on disk only after everything that was stored before it (STORE-1).
    log.append(this.#id, emptyStep, true, installed.stored)
  }

  /** Stores end in their order (STORE-1), so this is the oldest one (GROUP-1). */
  #stored(term: Term, bytes: number): void {
    this.#deps.unstored.bytes -= bytes
    const messages = this.#waiting.shift()
    assert(messages !== undefined, 'GROUP-1', { group: this.#id })
    this.#term = term
    this.#settled(messages)
  }

  /**
   * An entry of a term above the fence is committed here, and the group owes nothing. So everything
   * that was committed before the loss, or before the removal, is here again. This is stored,
   * though a commit index usually need not be. Once it is on disk, a restart will see it, too, and
   * the group votes.
   */
  #considerVoting(): void {
    const deps = this.#deps
    const { log } = deps
    const here = log.group(this.#id)
    if (mayForget(here, log.fence)) return
    this.#mute = 'ending'
    const { hardState } = here.initialState()
    log.append(this.#id, { ...emptyStep, hardState }, true, () =>
      deps.guard(() => {
        const { fence } = log
        assert(!isBehindFence(here, fence), 'GROUP-11', { group: this.#id, fence })
        assert(here.owed === null, 'GROUP-14', { group: this.#id, owed: here.owed })
        this.#mute = 'free'
        this.#refilled?.()
        deps.refilled(this.#id)
      }),
    )
  }
}

const noMessages: readonly Message[] = []
const emptyStep: Step = { hardState: null, entries: [], snapshot: null, conf: null }

function nothing(): void {
  // This commit index needs no sync of its own.
}
