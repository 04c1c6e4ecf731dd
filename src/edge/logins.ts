import { sometimes } from '../assert.ts'
import type { EntityResponse, EntityRequest } from '../chat/ask.ts'
import type { SessionId } from '../chat/command.ts'
import type { Revocation } from '../chat/outcome.ts'
import type { GroupId } from '../ids/group-id.ts'
import { partitionOf } from '../ids/routing-key.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Cancel, Clock, Counter, Metrics, Timers } from '../ports.ts'
import type { LoginTuple } from '../wire/topic-messages.ts'
import { Unanswered } from './topics.ts'
import type { Principal } from './topics.ts'

/** How often a lease is renewed, ms. */
const renewEveryMs = 2_000
/** When a lease is over, whoever is refused has it renewed, but not sooner than this after the last question, ms. */
const askAgainMs = 200
/** Questions about accounts of one partition that have no answer yet. */
const maxAsking = 32
/**
 * Revocations are remembered for so much longer than a lease, ms. A request from a node that has not
 * heard of one is under way for less: its lease, and the deadline of the request.
 */
const rememberMoreMs = 20_000
/**
 * Revocations that are remembered. Above: the oldest are forgotten, and only leases end their
 * sessions.
 */
const maxRemembered = 100_000

/** A user who has sessions on this node. */
interface Account {
  readonly uid: UserId
  readonly lease: Lease
  /** The highest serial that this node knows. */
  serial: number
  /** The revocation with that serial has closed the account. */
  isClosed: boolean
  readonly sessions: Principal[]
}

/** How certain this node is about the accounts of one partition that have sessions here. */
interface Lease {
  readonly partition: GroupId
  readonly accounts: Map<UserId, Account>
  /**
   * Monotonic ms. This node has heard of everything that was revoked up to `leaseMs` before this.
   */
  until: number
  /** Accounts that must be checked one by one, because a revocation may have been missed. */
  unsure: Set<UserId>
  /**
   * New accounts about which nobody has asked yet. A revocation may have been missed while their login was checked. The lease
   * does not wait for them: a steady flow of logins would keep it from being renewed.
   */
  readonly fresh: Set<UserId>
  /** Those of the unsure about which the owner was asked. It has not answered. */
  readonly asked: Set<UserId>
  /** How often something may have been missed. An answer to an earlier question proves nothing. */
  gaps: number
  /** Questions under way. */
  asking: number
  /** Monotonic ms, of the last question. */
  askedAt: number
  /** The next account to ask about when any of them will do. */
  turn: number
}

/** Asks the owner of the user's partition. */
export type AskSerial = (
  uid: UserId,
  ask: Extract<EntityRequest, { kind: 'serial' }>,
) => Promise<EntityResponse | Unanswered>

/**
 * The accounts that are logged in on this node, and whether their logins are still valid.
 *
 * When the owner of an account's partition revokes sessions and tokens it tells every node. A node
 * that may have missed that asks the owner: about all accounts of a partition after the owner has
 * changed or the link to it was lost; and about one account every two seconds, which proves that
 * the owner still reaches this node (docs/internals/edge.md).
 */
export class Logins {
  readonly #count: number
  readonly #leaseMs: number
  readonly #ask: AskSerial
  readonly #clock: Clock
  readonly #renewing: Cancel
  readonly #ended: Counter
  readonly #accounts = new Map<SessionId, Account>()
  readonly #leases = new Map<GroupId, Lease>()
  /** By user, oldest first. */
  readonly #revoked = new Map<UserId, { readonly revocation: Revocation; readonly at: number }>()

  constructor(deps: {
    partitions: number
    /**
     * How long this node goes on trusting an account when it cannot reach the owner of the account's
     * partition, ms. After that, requests of the account's sessions are refused as `no-owner` until
     * the owner answers. The same on every node.
     */
    leaseMs: number
    ask: AskSerial
    clock: Clock
    timers: Timers
    metrics: Metrics
  }) {
    this.#count = deps.partitions
    this.#leaseMs = deps.leaseMs
    this.#ask = deps.ask
    this.#clock = deps.clock
    this.#ended = deps.metrics.counter(
      'sessions_revoked_total',
      'Sessions that ended because a secret was changed or the account was closed',
    )
    this.#renewing = deps.timers.every(renewEveryMs, () => this.#renew())
  }

  close(): void {
    this.#renewing()
  }

  /** Returns false if the login was revoked meanwhile. */
  begin(principal: Principal): boolean {
    const { uid, sid, serial } = principal
    if (this.isVoid(uid, serial, sid)) return false
    const lease = this.#lease(partitionOf(uid, this.#count))
    let account = lease.accounts.get(uid)
    if (account === undefined) {
      account = { uid, lease, serial, isClosed: false, sessions: [] }
      lease.accounts.set(uid, account)
      lease.fresh.add(uid)
    }
    if (serial < account.serial) return false
    account.sessions.push(principal)
    this.#accounts.set(sid, account)
    if (serial > account.serial) this.revoked({ uid, serial, by: '', closed: false })
    return true
  }

  end(sid: SessionId): void {
    const account = this.#accounts.get(sid)
    if (account === undefined) return
    this.#accounts.delete(sid)
    const { uid, lease, sessions } = account
    sessions.splice(
      sessions.findIndex((it) => it.sid === sid),
      1,
    )
    if (sessions.length > 0) return
    lease.accounts.delete(uid)
    lease.unsure.delete(uid)
    lease.fresh.delete(uid)
    lease.asked.delete(uid)
    if (lease.accounts.size === 0) this.#leases.delete(lease.partition)
  }

  /** True if this node has heard of all revocations except perhaps those of the last `leaseMs`. */
  isSure(sid: SessionId): boolean {
    const lease = this.#accounts.get(sid)?.lease
    const now = this.#clock.monotonic()
    if (lease === undefined || now < lease.until) return true
    if (now - lease.askedAt >= askAgainMs) this.#askMore(lease)
    return false
  }

  /** The open accounts whose lease is over. It may be read slowly: each is as it is in its turn. */
  *withoutLease(): Generator<LoginTuple> {
    for (const lease of this.#leases.values()) {
      for (const { uid, serial, isClosed } of lease.accounts.values()) {
        if (this.#clock.monotonic() < lease.until) break
        if (!isClosed) yield [uid, serial]
      }
    }
  }

  /** True if this node knows that a login was revoked, also for sessions on other nodes. */
  isVoid(uid: UserId, serial: number, sid: SessionId): boolean {
    if (this.#revoked.size === 0) return false
    const revocation = this.#revoked.get(uid)?.revocation
    if (revocation === undefined || serial >= revocation.serial) return false
    return revocation.closed || revocation.by !== sid
  }

  /** The owner of the user's partition has committed the revocation. */
  revoked(revocation: Revocation): void {
    const { uid, serial } = revocation
    if ((this.#revoked.get(uid)?.revocation.serial ?? 0) >= serial) return
    this.#revoked.delete(uid)
    this.#revoked.set(uid, { revocation, at: this.#clock.monotonic() })
    this.#forget()
    const account = this.#leases.get(partitionOf(uid, this.#count))?.accounts.get(uid)
    if (account !== undefined) this.#end(account, revocation)
  }

  /** The partition has another owner, or the link to the owner was lost, so news may be missing. */
  ownerChanged(partition: GroupId): void {
    const lease = this.#leases.get(partition)
    if (lease === undefined) return
    lease.unsure = new Set(lease.accounts.keys())
    lease.asked.clear()
    lease.gaps++
    this.#askUnsure(lease)
  }

  #lease(partition: GroupId): Lease {
    const found = this.#leases.get(partition)
    if (found !== undefined) return found
    const lease: Lease = {
      partition,
      accounts: new Map(),
      // The owner has just answered: nobody can log in without that.
      until: this.#clock.monotonic() + this.#leaseMs,
      unsure: new Set(),
      fresh: new Set(),
      asked: new Set(),
      gaps: 0,
      asking: 0,
      askedAt: -Infinity,
      turn: 0,
    }
    this.#leases.set(partition, lease)
    return lease
  }

  #end(account: Account, revocation: Revocation): void {
    const { serial, before = serial - 1 } = revocation
    if (serial <= account.serial) return
    account.serial = serial
    account.isClosed = revocation.closed
    for (const session of account.sessions.filter((it) => it.serial < serial)) {
      // Whoever asked for this one is not spared an earlier one that was missed.
      const by = session.serial === before ? revocation.by : ''
      if (session.sid !== by) this.#ended.add()
      session.revoked({ ...revocation, by })
    }
  }

  #renew(): void {
    for (const lease of this.#leases.values()) this.#askMore(lease)
    this.#forget()
  }

  /** A question or its answer may have been lost, and nobody noticed. So this waits for none of them. */
  #askMore(lease: Lease): void {
    for (const uid of lease.asked) lease.unsure.add(uid)
    lease.asked.clear()
    if (lease.unsure.size > 0) this.#askUnsure(lease)
    else if (lease.fresh.size > 0) this.#askFresh(lease)
    else this.#askAny(lease)
  }

  #askFresh(lease: Lease): void {
    for (const uid of lease.fresh) {
      if (lease.asking >= maxAsking) return
      const account = lease.accounts.get(uid)
      if (account !== undefined) void this.#askAbout(lease, account)
    }
  }

  /** The owner's answer comes after everything that the owner has sent before. */
  #askAny(lease: Lease): void {
    if (lease.asking >= maxAsking) return
    const accounts = [...lease.accounts.values()]
    const account = accounts[lease.turn++ % accounts.length]
    if (account !== undefined) void this.#askAbout(lease, account)
  }

  #askUnsure(lease: Lease): void {
    for (const uid of lease.unsure) {
      if (lease.asking >= maxAsking) return
      lease.unsure.delete(uid)
      const account = lease.accounts.get(uid)
      if (account === undefined) continue
      lease.asked.add(uid)
      void this.#askAbout(lease, account)
    }
  }

  async #askAbout(lease: Lease, account: Account): Promise<void> {
    const { uid, serial: known } = account
    const { gaps } = lease
    const askedAt = this.#clock.monotonic()
    lease.askedAt = askedAt
    lease.fresh.delete(uid)
    lease.asking++
    const serial = await this.#ask(uid, { kind: 'serial' })
    lease.asking--
    // "Closed" has no serial. So nobody knows whether that was before or after what this node has learnt meanwhile.
    const isUnclear = serial === 0 && !account.isClosed && account.serial !== known
    if (serial instanceof Unanswered || isUnclear) {
      // The timer asks again.
      lease.asked.delete(uid)
      if (lease.accounts.has(uid)) lease.unsure.add(uid)
      if (serial instanceof Unanswered && serial.why === 'internal') this.#giveUp(account)
      return
    }
    // Null comes from a node that does not know this request yet, because accounts are never
    // removed.
    if (typeof serial === 'number') this.#heard(account, serial)
    if (lease.gaps === gaps) {
      lease.asked.delete(uid)
      lease.unsure.delete(uid)
    }
    if (lease.unsure.size > 0) this.#askUnsure(lease)
    else if (lease.asked.size === 0 && lease.gaps === gaps) {
      lease.until = Math.max(lease.until, askedAt + this.#leaseMs)
      this.#askFresh(lease)
    }
  }

  /** The owner cannot read the account, so no answer will come, and the lease would end for all. Tokens stay valid. */
  #giveUp({ uid, serial, sessions }: Account): void {
    const revocation = { uid, serial, by: '', closed: false }
    for (const session of sessions.slice()) session.revoked(revocation)
  }

  #heard({ uid, serial: known, isClosed }: Account, serial: number): void {
    const closed = serial === 0
    if (closed ? isClosed : serial <= known) return
    sometimes(true, 'edge: a revocation that was missed was found by asking')
    this.revoked({ uid, serial: closed ? known + 1 : serial, by: '', closed })
  }

  #forget(): void {
    const before = this.#clock.monotonic() - this.#leaseMs - rememberMoreMs
    for (const [uid, { at }] of this.#revoked) {
      if (at > before && this.#revoked.size <= maxRemembered) return
      this.#revoked.delete(uid)
    }
  }
}
