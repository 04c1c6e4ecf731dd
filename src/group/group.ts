import { assert, sometimes } from '../assert.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { ConfChange } from '../raft/confchange.ts'
import { decodeConfChange } from '../raft/confchange.ts'
import type { RaftConfig } from '../raft/config.ts'
import type { ConfState, Entry, Index, RaftId, Term } from '../raft/entry.ts'
import { none } from '../raft/entry.ts'
import type { Message } from '../raft/message.ts'
import { message } from '../raft/message.ts'
import { Raft } from '../raft/raft.ts'
import type { Ready, Role } from '../raft/ready.ts'
import type { RaftStatus } from '../raft/status.ts'
import type { GroupLog } from '../store/group-log.ts'
import { Delivery } from './delivery.ts'
import { CommitWatch } from './commit-watch.ts'
import { DiskWatch } from './disk-watch.ts'
import type { GroupDeps } from './group-deps.ts'
import { bestHeir } from './heir.ts'
import { LeaderCommit } from './leader-commit.ts'
import { confirmsRead, wakesOrVotes } from './message-rules.ts'
import type { ReadDone } from './reads.ts'
import { Reads } from './reads.ts'
import type { StateMachine } from './state-machine.ts'
import { Stores } from './stores.ts'

export type ProposeOutcome = ReturnType<Raft['propose']>
export type ConfChangeOutcome = ReturnType<Raft['proposeConfChange']>

/** How often one group may store and send in one turn; then other groups have theirs. */
const maxReadiesPerTurn = 8

/** A Raft group on this node: its member, its part of the log, and the state machine it drives. */
export class Group {
  readonly id: GroupId
  readonly diskWatch: DiskWatch
  /** True while the host has this group in its list for the next `turn`. */
  isDirty = false
  /** Set by the host: the number of this group among all that it has opened, from 1. */
  opened = 0
  /** Set by Quiescence: nothing happens in the group, so it needs no ticks. */
  isQuiescent = false
  readonly leaderCommit = new LeaderCommit(this)
  readonly #deps: GroupDeps
  readonly #machine: StateMachine
  readonly #raft: Raft
  readonly #log: GroupLog
  readonly #delivery: Delivery
  readonly #reads: Reads
  #role: Role = 'follower'
  #term: Term
  #lead: RaftId = none
  /** The term in which the machine was told to lead. 0: none. */
  #leads: Term = 0
  /** Index of the first entry of this leader's term, once it is committed. 0: not yet. */
  #leadsFrom: Index = 0
  #applied: Index
  readonly #commitWatch: CommitWatch
  readonly #stores: Stores
  #isReading = false
  #isClosed = false

  constructor(
    id: GroupId,
    machine: StateMachine,
    deps: GroupDeps,
    config: Omit<RaftConfig, 'id' | 'applied'>,
  ) {
    this.id = id
    this.#deps = deps
    this.#machine = machine
    this.#log = deps.log.group(id)
    const applied = machine.applied()
    this.#applied = applied
    // A machine that does not even have the entry before the start of the log has missed nothing.
    const from = Math.max(applied, this.#log.marker.index)
    this.#stores = new Stores(id, deps, (messages) => this.#stored(messages))
    this.#raft = new Raft({ ...config, id: deps.node, applied: from }, this.#log)
    this.#term = this.#log.initialState().hardState.term
    this.#delivery = new Delivery(applied, (entries) => this.#machine.committed(entries))
    if (machine.opensAhead === true) this.#stores.whenRefilled(this.#delivery.hold())
    this.diskWatch = new DiskWatch(config.electionTick, deps.clock)
    this.#commitWatch = new CommitWatch(this, deps, config.electionTick)
    this.#reads = new Reads(() => deps.nextReadContext(), 2 * config.electionTick)
    machine.follow(this.#term, none)
  }

  get isLeader(): boolean {
    return this.#role === 'leader'
  }

  get term(): Term {
    return this.#term
  }

  get storedTerm(): Term {
    return this.#stores.term
  }

  /** The leader as far as this node knows. 0: none. */
  get lead(): RaftId {
    return this.#lead
  }

  get isOpen(): boolean {
    return !this.#isClosed
  }

  /** It may have forgotten promises, or had given the group up: it neither votes nor campaigns until it is refilled (P11). */
  get isMuted(): boolean {
    return this.#stores.isMuted
  }

  /** Why this leader commits nothing although it should. Null if all is well, or not leader. */
  get stuck(): string | null {
    return this.#commitWatch.reason
  }

  /** Something is under way here: a write, a read, or a message. */
  get isBusy(): boolean {
    if (this.isMuted || this.#stores.oldest !== undefined || this.#reads.waiting > 0) return true
    return this.#raft.hasReady()
  }

  get appliedIndex(): Index {
    return this.#applied
  }

  get log(): GroupLog {
    return this.#log
  }

  get machine(): StateMachine {
    return this.#machine
  }

  get delivery(): Delivery {
    return this.#delivery
  }

  /** Proposes `data`, which was evaluated in `term`. Refused in any other term (GROUP-3). */
  propose(data: Uint8Array, term: Term): ProposeOutcome {
    let proposed: ProposeOutcome = { error: 'not-leader' }
    if (this.#role !== 'leader' || this.#term !== term || this.#isClosed) return proposed
    this.#deps.guard(() => {
      proposed = this.#raft.propose(data)
      if (proposed.error !== undefined) return
      assert(proposed.term === term, 'GROUP-3', { asked: term, got: proposed.term })
      this.#deps.dirty(this)
    })
    return proposed
  }

  /** `done` gets an index that is applied here, or null if nobody confirmed the leadership. */
  readIndex(done: ReadDone): void {
    if (this.#isClosed) return done(null)
    this.#reads.ask(done)
    this.#deps.dirty(this, this.isLeader)
  }

  /** The store of the machine holds everything up to `index`. */
  applied(index: Index): void {
    if (this.#isClosed || index <= this.#applied) return
    this.#deps.guard(() => {
      const { delivered } = this.#delivery
      assert(index <= delivered, 'GROUP-2', { index, delivered })
      this.#applied = index
      this.#raft.appliedTo(index)
      this.#delivery.appliedTo(index)
      this.#reads.appliedTo(index)
      this.#leadIfDue()
      this.#deps.advanced(this)
      this.#deps.dirty(this)
    })
  }

  transferLeader(to: RaftId): void {
    this.#raft.transferLeader(to)
    this.#deps.dirty(this)
  }

  /** Campaigns now, without waiting for the election timeout. */
  campaign(): void {
    if (this.isMuted || this.#isClosed) return
    this.#deps.guard(() => this.#raft.campaign())
    this.#deps.dirty(this)
  }

  /**
   * Proposes a change of members, one at a time. Returns its index and term, or the error:
   * `pending-conf-change` until the last change and the first entry of this term are applied here.
   */
  proposeConfChange(change: ConfChange): ConfChangeOutcome {
    let proposed: ConfChangeOutcome = { error: 'not-leader' }
    if (this.#role !== 'leader' || this.#isClosed) return proposed
    this.#deps.guard(() => {
      proposed = this.#raft.proposeConfChange(change)
      this.#deps.dirty(this)
    })
    return proposed
  }

  /** Who votes, by the last change that is committed here. In a joint phase: both halves. */
  get voters(): readonly RaftId[] {
    return this.#raft.voters
  }

  status(): RaftStatus {
    return this.#raft.status()
  }

  // --- called by the host ---

  /** Returns true, now and then, if the log does not answer. All groups share it. `isHeld`: see congestion.ts. */
  tick(isHeld = false): boolean {
    if (!this.isMuted && !isHeld) this.#raft.tick()
    this.#reads.tick()
    this.#commitWatch.tick(this.isLeader)
    // Most ticks of most groups only count. Those cost no turn.
    if (this.#raft.hasReady() || this.#log.isAsked) this.#deps.dirty(this)
    return this.diskWatch.tick(this.#stores.oldest, this.#commitWatch.commitTicks)
  }

  /**
   * The disk hangs: this leader can release nothing, and its heartbeats would keep it leader. It
   * passes the leadership to a voter that does not need this node's vote.
   */
  handOver(): void {
    const heir = bestHeir(this.status())
    sometimes(true, 'group: a leader with a hanging disk handed over')
    this.#deps.logger.warn(
      { group: this.id, heir },
      'the log does not answer: this node passes on the leadership',
    )
    if (heir !== none) this.transferLeader(heir)
  }

  receive(m: Message): void {
    if (this.isMuted && wakesOrVotes(m)) return
    if (m.kind === 'append' && m.index <= this.#log.lastIndex()) this.leaderCommit.heard(m.commit)
    this.#raft.step(this.#stores.admitted(m))
    this.#deps.dirty(this, confirmsRead(m))
  }

  linkLost(id: RaftId): void {
    this.#raft.linkLost(id)
    this.#deps.dirty(this)
  }

  snapshotSent(to: RaftId, ok: boolean): void {
    this.#raft.reportSnapshot(to, ok)
    this.#deps.dirty(this)
  }

  /** Does what is outstanding. Returns true if there is more for the next turn. */
  turn(): boolean {
    if (this.#isClosed) return false
    this.#passStart()
    this.#reads.flush(this.#raft)
    for (let i = 0; i < maxReadiesPerTurn; i++) {
      if (!this.#raft.hasReady()) break
      this.#carryOut(this.#raft.ready())
    }
    this.#stores.settleInstalled(() => this.#raft.status().applied)
    this.#serveMissing()
    return this.#raft.hasReady()
  }

  /** The rows of a snapshot are in place, and the machine has read them. */
  installed(index: Index, stored: () => void): void {
    // The machine will not report entries that Raft had handed out before the snapshot.
    const handedOut = Math.min(index, this.#delivery.handedOut)
    this.#applied = index
    this.#delivery.reset(index)
    this.#stores.installed(index, stored)
    this.#raft.appliedTo(handedOut)
    this.#reads.appliedTo(index)
    this.#deps.dirty(this)
  }

  /** Lets Raft try again what it could not read before. The message itself changes nothing. */
  askAgain(): void {
    if (this.#isClosed) return
    const { node } = this.#deps
    this.#raft.step(message('propose', { from: node, to: node }))
    this.#deps.dirty(this)
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    if (this.#leads !== 0) this.#machine.follow(this.#term, none)
    this.#leads = 0
    this.#reads.close()
    this.#delivery.close()
  }

  // --- one ready ---

  #carryOut(rd: Ready): void {
    this.#noteRole(rd)
    // Appends are sent before this node's own write has ended (thesis 10.2.1).
    for (const m of rd.messages) this.#send(m)
    for (const m of this.#stores.put(rd)) this.#send(m)
    if (rd.committed.length > 0) this.#takeCommitted(rd)
    if (rd.reads.length > 0) this.#reads.confirm(rd.reads, this.#applied)
  }

  /** The machine must hear that a term is lost before it hears of a new one. */
  #noteRole({ role, term, lead }: Ready): void {
    if (role === this.#role && term === this.#term && lead === this.#lead) return
    const isSameLead = term === this.#term && lead === this.#lead
    const wasLeader = this.isLeader
    this.#role = role
    this.#term = term
    this.#lead = lead
    if (isSameLead) return
    this.#deps.logger.debug({ group: this.id, role, term, lead }, 'the leader changed')
    const isReading = wasLeader && this.#reads.waiting > 0
    sometimes(isReading, 'group: lost the lead with reads waiting')
    const hadLed = this.#leads !== 0
    this.#leads = 0
    this.#leadsFrom = 0
    this.#reads.drop()
    // A new leader needs no call here: it was told that it follows when it campaigned.
    if (role !== 'leader' || hadLed) this.#machine.follow(term, lead)
  }

  #send(m: Message): void {
    if (m.to === this.#deps.node) this.#raft.step(m)
    else if (m.kind === 'snapshot') this.#deps.snapshots.send(this, m)
    else this.#deps.post(this, m, this.#raft.isSpare(m.to))
  }

  #stored(messages: readonly Message[]): void {
    if (this.#isClosed) return
    for (const m of messages) this.#send(m)
    this.#deps.dirty(this)
  }

  #takeCommitted({ committed, role, term }: Ready): void {
    if (role === 'leader' && this.#leadsFrom === 0) {
      this.#leadsFrom = committed.find((entry) => entry.term === term)?.index ?? 0
    }
    let plain = 0
    for (let i = 0; i < committed.length; i++) {
      const entry = committed[i] as Entry
      if (entry.kind !== 'conf-change') continue
      this.#delivery.add(committed.slice(plain, i))
      this.#changeMembers(entry)
      plain = i + 1
    }
    this.#delivery.add(plain === 0 ? committed : committed.slice(plain))
    // Entries that a snapshot has already brought.
    const last = (committed[committed.length - 1] as Entry).index
    if (last <= this.#applied) this.#raft.appliedTo(last)
    this.#leadIfDue()
  }

  #changeMembers(entry: Entry): void {
    const { index, data } = entry
    const change = decodeConfChange(data)
    assert(change !== null, 'GROUP-4', { group: this.id, index })
    const conf: ConfState = this.#raft.applyConfChange(change)
    this.#deps.logger.info({ group: this.id, index, conf }, 'members changed')
    const ready = this.#delivery.addChange(entry)
    const step = { hardState: null, entries: [], snapshot: null, conf: { index, conf } }
    this.#deps.log.append(this.id, step, true, () => this.#deps.guard(ready))
  }

  #leadIfDue(): void {
    const isDue = this.#leadsFrom > 0 && this.#applied >= this.#leadsFrom
    if (!isDue || this.#role !== 'leader' || this.#leads === this.#term || this.#isClosed) return
    this.#leads = this.#term
    this.#machine.lead(this.#term)
  }

  /** The log of a new group begins behind an entry that is not stored, but the machine gets it. */
  #passStart(): void {
    const { index, term } = this.#log.marker
    if (this.#delivery.delivered >= index) return
    const data = new Uint8Array(0)
    this.#delivery.add([{ index, term, kind: 'normal', data }])
  }

  #serveMissing(): void {
    if (this.#log.takeSnapshotWanted()) this.#deps.snapshots.make(this)
    const missing = this.#log.takeMissing()
    if (missing === null || this.#isReading) return
    this.#isReading = true
    this.#deps.log.load(this.id, missing.lo, missing.hi).then(
      () => {
        this.#isReading = false
        this.#deps.guard(() => this.askAgain())
      },
      () => {
        this.#isReading = false // the log has failed, and has reported that itself
      },
    )
  }
}
