import { assert, sometimes } from '../assert.ts'
import type { ErrorCode } from '../errors.ts'
import { limits } from '../limits.ts'
import { noNode } from '../ids/node-index.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { Cancel, Clock, Logger, Metrics, Timers } from '../ports.ts'
import { Announcements } from './announcements.ts'
import { apply } from './apply.ts'
import { decodeCommand, encodeCommand, encodeState } from './codec.ts'
import type { MetaCommand, MetaResult } from './command.ts'
import { MetaGauges } from './meta-gauges.ts'
import type { MetaState } from './meta-state.ts'
import { readSaved, writeSaved } from './saved.ts'
import type { MetaStore, Saved } from './saved.ts'
import { RemovalGate } from './removal-gate.ts'
import { SeedMismatch } from './seed.ts'

/** What the state machine needs of its Raft group. */
export interface MetaRaft {
  readonly isLeader: boolean
  readonly term: number
  /** The leader as far as this node knows. 0: none. */
  readonly lead: NodeIndex
  /** Appends bytes to the log if this node leads in `term`. */
  propose(
    data: Uint8Array,
    term: number,
  ): { readonly index: number; readonly term: number } | { readonly error: string }
  /** Everything up to `index` is in the store, so the log may be cut there. */
  applied(index: number): void
}

export interface MetaEntry {
  readonly index: number
  readonly term: number
  readonly kind: 'normal' | 'conf-change'
  readonly data: Uint8Array
}

/**
 * Why there is no result. `definite` in errors.ts says whether the command may still take effect.
 */
export type MetaFailure = Extract<
  ErrorCode,
  'no-owner' | 'not-owner' | 'queue-full' | 'term-changed' | 'no-answer'
>

export type MetaOutcome = MetaResult | { readonly ok: false; readonly failed: MetaFailure }

export interface MetaGroupOptions {
  readonly store: MetaStore
  /**
   * The state that this node's seed gives. Null for a node that joined later. Used until the log
   * has a state.
   */
  readonly seed: MetaState | null
  readonly clock: Clock
  readonly timers: Timers
  readonly metrics: Metrics
  readonly log: Logger
  /**
   * Sends a command to the leader, which passes it to accept(). Never rejects, and has a deadline
   * of its own.
   */
  forward(lead: NodeIndex, command: MetaCommand): Promise<MetaOutcome>
  /** The node must stop: its state may not be what the cluster agreed on. */
  onFatal(error: Error): void
}

/** Commands proposed here that are not committed yet. Above: `queue-full`, and nothing happened. */
export const maxWaitingCommands = 256

/**
 * Group 0 on one node: the committed members, addresses, tokens and table. It applies commands in
 * the order of the log, stores state and applied index as one value, and passes each new state to
 * its listeners.
 */
export class MetaGroup {
  /** While this node leads, it decides which nodes may be removed now. */
  readonly removals = new RemovalGate()
  readonly #announcements = new Announcements()
  readonly #options: MetaGroupOptions
  readonly #gauges: MetaGauges
  readonly #listeners = new Set<(state: MetaState) => void>()
  /** Who waits for which log index. At most maxWaitingCommands. */
  readonly #waiting = new Map<number, Waiting>()
  #raft: MetaRaft | null = null
  /** The committed state. Null before the cluster has begun. */
  #state: MetaState | null
  #applied: number
  /** Of the last applied entry. 0: none since the start. */
  #appliedTerm = 0
  #saved: number
  #isSaving = false
  /** Set while a snapshot is being installed. Called when no write is under way any more. */
  #whenIdle: (() => void) | null = null
  #isClosed = false

  private constructor(options: MetaGroupOptions, saved: Saved) {
    this.#options = options
    this.#gauges = new MetaGauges(options.metrics)
    this.#state = saved.state
    this.#applied = saved.applied
    this.#saved = saved.applied
    this.#show()
  }

  /** Reads what an earlier run of this node stored. Throws SeedMismatch if that run ended for it. */
  static async open(options: MetaGroupOptions): Promise<MetaGroup> {
    const saved = await readSaved(options.store)
    const mismatch = laterMismatch(options.seed, saved.state)
    if (mismatch !== null) throw mismatch
    return new MetaGroup(options, saved)
  }

  /**
   * Call this before the group makes its first call. The group is built with this state machine.
   */
  attach(raft: MetaRaft): void {
    this.#raft = raft
  }

  /**
   * The state that this node knows: that of the seed until something is committed. Null for a new
   * node that is joining.
   */
  state(): MetaState | null {
    return this.#state ?? this.#options.seed
  }

  /** Calls `listener` with the current state, if there is one, and after every change. */
  onChange(listener: (state: MetaState) => void): Cancel {
    this.#listeners.add(listener)
    const state = this.state()
    if (state !== null) listener(state)
    return () => this.#listeners.delete(listener)
  }

  /** This node leads the group, as far as it knows. */
  get isLeader(): boolean {
    return this.#raft?.isLeader ?? false
  }

  /** For the leader: its log may have a removal that is not applied yet. */
  get mayBeRemoving(): boolean {
    return this.removals.isUndecided(this.#group().term, this.#lastApplied())
  }

  /**
   * Carries out a command, wherever the leader is. Resolves once, when it is applied or has failed.
   */
  submit(command: MetaCommand): Promise<MetaOutcome> {
    const { lead, isLeader } = this.#group()
    if (isLeader) return this.accept(command)
    if (lead === noNode) return failure('no-owner')
    return this.#options.forward(lead, command)
  }

  /** Carries out a command of another node, if this node leads. */
  accept(command: MetaCommand): Promise<MetaOutcome> {
    const raft = this.#group()
    if (!raft.isLeader) return failure('not-owner')
    if (this.#isClosed) return failure('no-owner')
    if (command.kind !== 'set-address') return this.#propose(raft, command)
    const known = { term: raft.term, state: this.#appliedTerm === raft.term ? this.#state : null }
    return this.#announcements.take(command, known, () => this.#propose(raft, command))
  }

  #propose(raft: MetaRaft, command: MetaCommand): Promise<MetaOutcome> {
    if (this.#waiting.size >= maxWaitingCommands) return failure('queue-full')
    const refusal = this.removals.refusal(command, raft.term, this.#lastApplied())
    if (refusal === 'not-owner' || refusal === 'queue-full') return failure(refusal)
    if (refusal !== null) return Promise.resolve({ ok: false, error: refusal })
    const proposed = raft.propose(encodeCommand(this.#stamped(command)), raft.term)
    if ('error' in proposed) return failure(raft.isLeader ? 'queue-full' : 'not-owner')
    this.removals.proposed(command, proposed)
    return new Promise((resolve) => this.#wait(proposed, resolve))
  }

  // What the group calls:

  /** Index of the last entry whose effect is in the store. */
  applied(): number {
    return this.#saved
  }

  /** Takes entries in the order of the log, each once, without a gap (META-3). */
  committed(entries: readonly MetaEntry[]): void {
    const before = this.#state
    for (const entry of entries) {
      assert(entry.index === this.#applied + 1, 'META-3', { at: entry.index, after: this.#applied })
      this.#applied = entry.index
      this.#appliedTerm = entry.term
      this.#answer(entry, this.#apply(entry))
    }
    if (this.#state !== before) this.#tell()
    this.#save()
  }

  /** This node leads. The first leader of a new cluster commits its seed. */
  lead(term: number): void {
    const { seed, log } = this.#options
    if (this.#state !== null || seed === null) return
    log.info({ term, clusterId: seed.clusterId }, 'committing the seed of a new cluster')
    const proposed = this.#group().propose(encodeCommand({ kind: 'bootstrap', state: seed }), term)
    // At worst it is lost with the term, and the next leader does it.
    if ('error' in proposed) log.warn({ term, error: proposed.error }, 'seed not proposed')
  }

  /**
   * Another node leads, or none. Commands that were proposed here go on waiting: their entries may
   * still be committed, and what is committed at their index decides.
   */
  follow(_term: number, _lead: NodeIndex): void {
    sometimes(this.#waiting.size > 0, 'meta: stepped down with commands waiting')
  }

  /**
   * A snapshot is about to replace what the store holds. Resolves when no write is under way. None
   * begins until restored(), because it would put the old state over the new one.
   */
  restoring(): Promise<void> {
    return new Promise((resolve) => {
      this.#whenIdle = resolve
      if (!this.#isSaving) resolve()
    })
  }

  /**
   * A snapshot has replaced everything that the store holds of group 0. Call restoring() first
   * (META-5).
   */
  async restored(): Promise<void> {
    assert(this.#whenIdle !== null && !this.#isSaving, 'META-5', { isSaving: this.#isSaving })
    const saved = await readSaved(this.#options.store)
    this.#state = saved.state
    this.#applied = saved.applied
    this.#saved = saved.applied
    this.#whenIdle = null
    for (const [index, waiting] of this.#waiting) {
      if (index <= saved.applied) this.#finish(index, waiting, { ok: false, failed: 'no-answer' })
    }
    const mismatch = laterMismatch(this.#options.seed, saved.state)
    if (mismatch === null) this.#tell()
    else this.#options.onFatal(mismatch)
  }

  /** Lets everybody go who waits. You may call it twice. */
  close(): void {
    this.#isClosed = true
    for (const [index, waiting] of this.#waiting) {
      this.#finish(index, waiting, { ok: false, failed: 'no-answer' })
    }
    this.#listeners.clear()
  }

  #apply(entry: MetaEntry): MetaResult | null {
    if (entry.kind !== 'normal' || entry.data.length === 0) return null
    const command = decodeCommand(entry.data)
    const { state, result } = apply(this.#state, command)
    if (command.kind === 'bootstrap' && result.ok) this.#checkSeed(command.state)
    this.#state = state
    if (!result.ok) this.#gauges.refused.add()
    const { log } = this.#options
    log.info({ index: entry.index, command: command.kind, result }, 'meta command applied')
    return result
  }

  #answer(entry: MetaEntry, result: MetaResult | null): void {
    const waiting = this.#waiting.get(entry.index)
    if (waiting === undefined) return
    const isOurs = waiting.term === entry.term && result !== null
    sometimes(!isOurs, 'meta: another entry took the place of a waiting command')
    this.#finish(entry.index, waiting, isOurs ? result : { ok: false, failed: 'term-changed' })
  }

  #wait(at: { index: number; term: number }, resolve: (outcome: MetaOutcome) => void): void {
    const waiting: Waiting = {
      term: at.term,
      resolve,
      cancel: this.#options.timers.after(limits.requestDeadlineMs, () => {
        this.#finish(at.index, waiting, { ok: false, failed: 'no-answer' })
      }),
    }
    const older = this.#waiting.get(at.index)
    // A later term has used this index again, so the older entry is lost.
    if (older !== undefined) this.#finish(at.index, older, { ok: false, failed: 'term-changed' })
    this.#waiting.set(at.index, waiting)
    this.#gauges.waiting.set(this.#waiting.size)
  }

  #finish(index: number, waiting: Waiting, outcome: MetaOutcome): void {
    waiting.cancel()
    if (this.#waiting.get(index) === waiting) this.#waiting.delete(index)
    this.#gauges.waiting.set(this.#waiting.size)
    waiting.resolve(outcome)
  }

  /** One write runs at a time. What is applied meanwhile goes with the next one. */
  #save(): void {
    if (this.#isSaving || this.#whenIdle !== null || this.#saved === this.#applied) return
    this.#isSaving = true
    const applied = this.#applied
    const written = (): void => {
      this.#isSaving = false
      this.#whenIdle?.()
      this.#saved = applied
      this.#group().applied(applied)
      this.#save()
    }
    writeSaved(this.#options.store, { state: this.#state, applied }).then(
      written,
      (error: unknown) =>
        this.#options.onFatal(new Error('meta state could not be saved', { cause: error })),
    )
  }

  /** A node that has already acted on another seed must not go on. */
  #checkSeed(committed: MetaState): void {
    const { seed } = this.#options
    if (seed === null || isSameSeed(seed, committed)) return
    this.#options.onFatal(mismatchOf(seed, committed))
  }

  /** Adds the clock of the node that proposes, because tokens expire by it. */
  #stamped(command: MetaCommand): MetaCommand {
    return 'nowMs' in command ? { ...command, nowMs: this.#options.clock.now() } : command
  }

  #lastApplied() {
    return { state: this.#state, index: this.#applied, term: this.#appliedTerm }
  }

  #tell(): void {
    this.#show()
    const state = this.state()
    if (state === null) return
    for (const listener of this.#listeners) listener(state)
  }

  #show(): void {
    this.#gauges.show(this.state())
  }

  #group(): MetaRaft {
    assert(this.#raft !== null, 'META-4', {})
    return this.#raft
  }
}

interface Waiting {
  readonly term: number
  readonly resolve: (outcome: MetaOutcome) => void
  readonly cancel: Cancel
}

function failure(failed: MetaFailure): Promise<MetaOutcome> {
  return Promise.resolve({ ok: false, failed })
}

function mismatchOf(seed: MetaState, committed: MetaState): SeedMismatch {
  const text = `cluster ${committed.clusterId} was started from another member list or other settings`
  const cure =
    'Give this node the cluster file that the cluster was founded with: the same nodes in the same order, with the same zones. If the first start of this node was with another file, its groups have the wrong voters: replace it instead (docs/operating/dead-machine.md)'
  return new SeedMismatch(`${text} than this node's configuration of ${seed.clusterId}. ${cure}`)
}

/** A later state still has all that the first voters follow from. Null: it fits the seed. */
function laterMismatch(seed: MetaState | null, later: MetaState | null): SeedMismatch | null {
  if (seed === null || later === null) return null
  const origin = ({ clusterId, partitions, replicationFactor, vnodes, members }: MetaState) => {
    const founders = members.slice(0, seed.members.length).map(({ name, zone }) => [name, zone])
    return JSON.stringify([clusterId, partitions, replicationFactor, vnodes, founders])
  }
  return origin(seed) === origin(later) ? null : mismatchOf(seed, later)
}

/** Addresses do not count: no voter follows from them, and a node may have moved before it has applied the first entry. */
function isSameSeed(a: MetaState, b: MetaState): boolean {
  const nowhere = { address: '', clientAddress: '' }
  const encoded = (state: MetaState): Uint8Array =>
    encodeState({ ...state, members: state.members.map((it) => ({ ...it, ...nowhere })) })
  const [x, y] = [encoded(a), encoded(b)]
  return x.length === y.length && x.every((byte, at) => byte === y[at])
}
