import type { SessionId } from '../chat/command.ts'
import type { UserId } from '../ids/user-id.ts'
import { assert } from '../assert.ts'
import { Shares } from '../limits.ts'
import type { Session } from './session.ts'
import type { SessionMetrics } from './session-metrics.ts'
import { AddressGate } from './address-gate.ts'
import { ownLimit } from './shared-limits.ts'

interface UserEntry {
  readonly sessions: Session[]
  /** What the user has sent to be stored and was not counted yet, bytes. */
  sent: number
}

/** What users send to be stored is counted in pieces of so many bytes. */
export const countedBytes = 64 * 1024

/** The sessions of a node, by id and by user. The limit on connections bounds it. */
export class SessionTable {
  /** Connections by the address of their client. A session gives its place back when its connection is gone, which may be long after its end. */
  readonly places = new Shares()
  readonly #bySid = new Map<SessionId, Session>()
  readonly #byUser = new Map<UserId, UserEntry>()
  /** Not a part of a user's entry: a new login must not fill it again. */
  readonly #requests: AddressGate
  readonly #metrics: SessionMetrics
  readonly #pieces: AddressGate

  /** `pieces`: how many of {@link countedBytes} a user may send. */
  constructor(
    requestsPerUser: number,
    metrics: SessionMetrics,
    shared = ownLimit,
    pieces = new AddressGate(0),
  ) {
    this.#pieces = pieces
    this.#requests = new AddressGate(requestsPerUser, 1, shared)
    this.#metrics = metrics
  }

  get size(): number {
    return this.#bySid.size
  }

  get users(): number {
    return this.#byUser.size
  }

  get(sid: SessionId): Session | undefined {
    return this.#bySid.get(sid)
  }

  /** The current sessions of a user. */
  of(uid: UserId): readonly Session[] {
    return [...(this.#byUser.get(uid)?.sessions ?? [])]
  }

  all(): Session[] {
    return [...this.#bySid.values()]
  }

  add(session: Session): void {
    assert(!this.#bySid.has(session.sid), 'SESSION-2', { sid: session.sid })
    this.#bySid.set(session.sid, session)
    this.places.take(session.address)
    this.#metrics.opened.add()
    this.#metrics.sessions.set(this.#bySid.size)
  }

  /** The session has logged in. Call it once for each session. */
  identify(session: Session): void {
    const known = this.#byUser.get(session.uid)
    if (known !== undefined) known.sessions.push(session)
    else {
      // A full piece, so that nobody gets something free by coming again and again.
      this.#byUser.set(session.uid, { sessions: [session], sent: countedBytes - 1 })
    }
    this.#metrics.users.set(this.#byUser.size)
  }

  /** True if the user's rate allows another request. `now`: monotonic ms. */
  admits(uid: UserId, now: number): boolean {
    return this.#requests.admits(uid, now)
  }

  /** True if the user may send so many bytes to be stored. What is refused uses up nothing of the rate. */
  takes(uid: UserId, bytes: number, now: number): boolean {
    const entry = this.#byUser.get(uid)
    if (entry === undefined) return true
    const sent = entry.sent + bytes
    const pieces = Math.floor(sent / countedBytes)
    const isTaken = pieces === 0 || this.#pieces.admits(uid, now, pieces)
    entry.sent = isTaken ? sent % countedBytes : countedBytes - 1
    return isTaken
  }

  remove(session: Session): void {
    if (!this.#bySid.delete(session.sid)) return
    this.#metrics.sessions.set(this.#bySid.size)
    const entry = this.#byUser.get(session.uid)
    const at = entry?.sessions.indexOf(session) ?? -1
    if (entry === undefined || at < 0) return
    entry.sessions.splice(at, 1)
    if (entry.sessions.length === 0) this.#byUser.delete(session.uid)
    this.#metrics.users.set(this.#byUser.size)
  }
}
