import { assert, BrokenInvariant, sometimes } from '../assert.ts'
import type { SessionState } from '../chat/verbs.ts'
import type { AuthLevel, Command, Json, SessionId } from '../chat/command.ts'
import type { UserId } from '../ids/user-id.ts'
import type { MessageRun, ServerMessage } from '../edge/server-message.ts'
import { ctrlMessage, errorMessage } from '../edge/render.ts'
import type { Principal, Subscriber } from '../edge/topics.ts'
import type { Revocation } from '../chat/outcome.ts'
import type { Person } from './check-secret.ts'
import type { Address, SaidAddress } from './addressing.ts'
import { closeReasons } from './close-reasons.ts'
import { tellDevice } from './devices.ts'
import { dispatch } from './dispatch.ts'
import { encoded } from './encoded.ts'
import type { HeartbeatListener, Pulse } from './heartbeat.ts'
import { passing } from '../edge/news-key.ts'
import { KeptNews } from './kept-news.ts'
import { refusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import { RequestQueue, type RequestOwner } from './request-queue.ts'
import type { NamedBody } from './schema.ts'
import type { SessionDeps } from './session-deps.ts'
import type { ClientConnection, ConnectionListener } from './connection.ts'
import type { ClientCodec } from '../wire/client-codec.ts'
import type { RequestIdentity } from '../wire/request-id.ts'

/** How long a closing session may wait for its answers, ms. Above: closed without them. */
const farewellMs = 500
/** How long a session that deletes its account may wait for the answer, ms. */
const closingMs = 2_000
/** Unreadable messages of one session. Above: the connection is closed. */
const maxFaults = 64
/** A client whose machine takes nothing for this long is cut, ms. Checked once a minute. */
const takesNothingMs = 120_000

/** One client connection: who the user is, how far the handshake has come, and what goes out. */
export class Session
  implements Principal, Subscriber, ConnectionListener, HeartbeatListener, RequestOwner
{
  readonly sid: SessionId
  readonly deps: SessionDeps
  /** The client's address, to limit guessing. */
  readonly address: string
  readonly greeting: 200 | 201
  readonly isTranslated: boolean
  /** Empty before the login. */
  uid = '' as UserId
  level: AuthLevel = 'anon'
  serial = 0
  userAgent = ''
  state: SessionState = 'new'
  /** major × 1000 + minor of the client's protocol; 0 before `{hi}`. */
  version = 0
  lang = ''
  device = ''
  /** `android`, `ios` or `web`, if the client says so. */
  platform = ''
  /** The login name, if known. A change of password needs it. */
  login = ''
  limit: Person['limit']
  /** Until then the session is in the background, monotonic ms: others do not hear of it (protocol.md 6.4). */
  foregroundAt = 0
  /** The client has said that it understands our notices. */
  knowsNotices = false
  /** Of its latest request about a topic. The next one is mostly about the same. */
  lastAddress: SaidAddress | null = null
  /** The client has asked for long pauses: it gets pings only when it has been sent something. */
  #isResting = false
  /** Something was sent since the client's last sign of life. */
  #hasSent = false
  /** News to send when the client reads again. Null if it is not slow. */
  #news: KeptNews | null = null
  /** How much the socket had taken at the last check, and since when that has not grown. */
  #taken = { progress: 0, since: 0 }
  readonly #connection: ClientConnection
  readonly #pulse: Pulse
  readonly #requests: RequestQueue
  /** Not null while the session ends: called when it has its answers. */
  #farewell: (() => void) | null = null
  #hasEnded = false
  #faults = 0

  constructor(deps: SessionDeps, connection: ClientConnection, sid: SessionId, address: string) {
    this.deps = deps
    this.sid = sid
    this.address = address
    this.greeting = connection.greeting
    this.isTranslated = connection.isTranslated === true
    this.#connection = connection
    this.#requests = new RequestQueue(this, connection, deps)
    this.#pulse = deps.heartbeat.begin(this)
    deps.table.add(this)
  }

  get principal(): Principal {
    return this
  }

  get payer(): string {
    return this.uid === '' ? this.address : this.uid
  }

  /** True if the session ends as soon as it has its answers, and begins nothing more. */
  get isLeaving(): boolean {
    return this.#farewell !== null
  }

  get hasEnded(): boolean {
    return this.#hasEnded
  }

  // --- what goes out ---

  deliver(message: ServerMessage): boolean {
    this.#hasSent = true
    const bytes = encoded(message, this.#connection.encoding, this)
    if (bytes === null) this.#end(closeReasons.unsendable, true)
    return bytes !== null && this.#push(bytes)
  }

  deliverRun(run: MessageRun): boolean {
    if (this.#hasEnded || this.#connection.pushRun === undefined) return false
    const frames = encoded(run, this.#connection.encoding, this)
    const isTaken = frames !== null && this.#connection.pushRun(frames)
    this.#hasSent ||= isTaken
    return isTaken
  }

  get isBackground(): boolean {
    return this.foregroundAt > 0 && this.deps.clock.monotonic() < this.foregroundAt
  }

  get isSlow(): boolean {
    return this.#connection.isSlow || this.#news !== null // nothing may overtake kept news
  }

  keep(key: string, frame: () => ServerMessage): void {
    if (this.#hasEnded) return
    if (key === passing) return this.deps.metrics.passedBy.add()
    this.#news ??= new KeptNews()
    if (this.#news.keep(key, frame())) return this.deps.metrics.keptNews.add()
    this.tooSlow()
  }

  /** The client reads again. Sends the news that was kept, and then lets its topics go on. */
  eased(): void {
    this.sendKept(true)
    if (!this.isSlow && !this.#hasEnded) this.deps.topics.eased(this.sid)
  }

  sendKept(untilSlow = false): void {
    while (this.#news !== null && !(untilSlow && this.#connection.isSlow)) {
      const frame = this.#news.take()
      if (frame === undefined) this.#news = null
      else this.deliver(frame)
    }
  }

  #push(bytes: Buffer): boolean {
    if (this.#hasEnded || !this.#connection.isOpen) return false
    if (this.#connection.push(bytes)) return true
    this.tooSlow()
    return false
  }

  tooSlow(): void {
    this.deps.metrics.overflows.add()
    sometimes(true, 'session: a slow reader was closed')
    this.#end(closeReasons.slow, false)
  }

  /** `topic`: by the name that the client used. Undefined if the answer is about none. */
  refuse(id: string | undefined, topic: string | undefined, why: Refusal): void {
    this.deliver(errorMessage({ id, topic }, why.error, this.deps.clock.now(), why.params))
  }

  reply(
    id: string | undefined,
    topic: string | undefined,
    code: number,
    text: string,
    params?: { readonly [key: string]: Json },
  ): void {
    this.deliver(ctrlMessage({ id, topic }, code, this.deps.clock.now(), params, text))
  }

  /** A message was unreadable. After too many the client is disconnected. */
  fault(): void {
    if (++this.#faults > maxFaults) this.#end(closeReasons.hostile, true)
  }

  // --- how far it has got ---

  /** Reactions came with 0.26 of the protocol. */
  get knowsReactions(): boolean {
    return this.version >= 26
  }

  mayApproach(): boolean {
    return this.level === 'root' || this.deps.contacts.admits(this.uid, this.deps.clock.monotonic())
  }

  greeted(version: number): void {
    this.version = version
    this.state = 'hello'
    this.deps.heartbeat.expect(this.#pulse, this.deps.options.loginMs)
  }

  /** A code goes to this person, who must wait for it, find it and type it in. */
  awaitsCode(): void {
    if (this.state === 'hello') this.deps.heartbeat.expect(this.#pulse, this.deps.options.codeMs)
  }

  /** Returns false, and changes nothing, if the login was revoked while it was checked. */
  identified({ uid, level, login, serial, limit }: Person): boolean {
    assert(this.state === 'hello', 'SESSION-3', { state: this.state, sid: this.sid })
    const { topics, heartbeat, table, newConnections } = this.deps
    this.uid = uid
    this.serial = serial
    if (!this.#hasEnded && !topics.loggedIn(this)) {
      this.uid = '' as UserId
      return false
    }
    this.level = level
    this.login = login
    this.limit = limit
    this.state = 'auth'
    if (this.#hasEnded) return true
    heartbeat.expect(this.#pulse, Infinity)
    table.identify(this)
    newConnections.paidBy(uid, this.address)
    if (!this.isTranslated) void tellDevice(this)
    return true
  }

  /** The client gives a sign of life every `heartbeatMs`, and otherwise wants to be left alone. */
  rests(heartbeatMs: number): void {
    const { heartbeat, options } = this.deps
    this.#isResting = true
    heartbeat.allowSilence(this.#pulse, heartbeatMs + options.idleMs)
  }

  // --- requests and their order ---

  /** Sends a command to its topic. `body`: from the client; the answer uses the names in it. */
  request(
    { from, topic, asChan }: Address,
    body: NamedBody,
    command: Command,
    cursor?: number,
  ): void {
    const { id, topic: said } = body
    const request = { id: id ?? undefined, said: said ?? '', topic, asChan, command, cursor }
    this.deps.topics.request(from, request, this.#requests.beginCommand(from.sid, request))
  }

  /** A request begins. Call the result when it is done; further calls do nothing. */
  begin(isBarrier: boolean, isTimed = true): () => void {
    return this.#requests.begin(isBarrier, isTimed)
  }

  allAnswered(): void {
    this.#farewell?.()
  }

  heardMessage(payload: Buffer, codec: ClientCodec): void {
    if (this.#hasEnded) return
    this.deps.metrics.framesIn.add()
    this.deps.metrics.bytesIn.add(payload.length)
    this.#requests.take(payload, codec)
  }

  heardTooLarge({ id, topic }: RequestIdentity): void {
    if (this.#hasEnded) return
    this.deps.metrics.tooLarge.add()
    this.refuse(id, topic, refusal('too-large'))
    this.fault()
  }

  heardMalformed({ id, topic }: RequestIdentity, why: Refusal): void {
    if (this.#hasEnded) return
    this.deps.metrics.malformed.add()
    this.refuse(id, topic, why)
    this.fault()
  }

  heardLast(): void {
    this.#requests.whenIdle(() => this.#end(closeReasons.done, true))
  }

  /** A verb that throws has a bug. It costs the client this one request (P10). */
  run(payload: Buffer, codec: ClientCodec): void {
    try {
      dispatch(this, this.#requests, payload, codec)
    } catch (error) {
      if (error instanceof BrokenInvariant) throw error
      this.deps.logger.error({ error: String(error), sid: this.sid }, 'a verb failed')
      this.refuse(undefined, undefined, refusal('internal'))
      this.fault()
    }
  }

  // --- life and death ---

  heardBytes(): void {
    this.#hasSent = false
    this.deps.heartbeat.heard(this.#pulse)
  }

  heardPong(): void {
    this.#hasSent = false
    // The next check of a resting client may be minutes away, and must not count them as waiting.
    if (this.#connection.waiting === 0) this.#taken.progress = -1
    this.deps.heartbeat.pong(this.#pulse)
  }

  get isAsked(): boolean {
    return !this.#isResting || this.#hasSent
  }

  ping(): void {
    if (this.#takesNothing()) this.tooSlow()
    else this.#connection.beat()
  }

  silent(): boolean {
    // A client cannot answer a ping that waits behind data it has not read yet.
    if (this.#connection.waiting > 0 && !this.#takesNothing()) return false
    this.deps.metrics.idleTimeouts.add()
    this.#end(closeReasons.idle, true)
    return true
  }

  /** True if the client's machine has taken nothing for too long. Checked at pings and silence. */
  #takesNothing(): boolean {
    const { waiting, progress } = this.#connection
    const now = this.deps.heartbeat.awake
    if (waiting === 0 || progress !== this.#taken.progress) this.#taken = { progress, since: now }
    return now - this.#taken.since >= takesNothingMs
  }

  late(): void {
    this.deps.metrics.handshakeTimeouts.add()
    this.#end(this.state === 'new' ? closeReasons.hiDeadline : closeReasons.loginDeadline, true)
  }

  /** The login was revoked. A session that asked for that goes on, or gets its answer first. */
  revoked({ serial, by, closed }: Revocation): void {
    const leave = (): void => this.#evict(closed ? closeReasons.closed : closeReasons.revoked)
    if (by !== this.sid) return leave()
    this.serial = serial
    if (closed) this.#leaveAnswered(closingMs, leave)
  }

  #evict(why: { code: number; reason: string }, text = 'evicted'): void {
    this.reply(undefined, undefined, 205, text)
    this.#end(why, true)
  }

  /** The node shuts down: answers what has begun, refuses the rest as `draining`, and closes. */
  sendAway(): void {
    this.#leaveAnswered(farewellMs, () => this.sendAwayNow())
  }

  #leaveAnswered(withinMs: number, leave: () => void): void {
    if (this.#requests.open === 0) return leave()
    if (this.isLeaving || this.#hasEnded) return
    this.#farewell = leave
    this.#requests.pump()
    this.deps.timers.after(withinMs, leave)
  }

  sendAwayNow(): void {
    if (!this.#hasEnded) this.#evict(closeReasons.restart, 'server shutdown')
  }

  closed(_code: number): void {
    this.forget()
    this.deps.table.places.leave(this.address)
  }

  #end(why: { code: number; reason: string }, flushing: boolean): void {
    if (this.#hasEnded) return
    // The close frame of the client can only arrive while the socket is read.
    if (this.forget()) this.#connection.resume()
    this.#connection.end(why.code, why.reason, flushing)
  }

  /** Runs once for each session, whoever closes it. Returns true if its socket was not being read. */
  forget(): boolean {
    if (this.#hasEnded) return false
    this.#hasEnded = true
    const isPaused = this.#requests.close()
    this.#news = null
    this.deps.heartbeat.end(this.#pulse)
    this.deps.table.remove(this)
    this.deps.topics.forget(this.sid)
    return isPaused
  }
}
