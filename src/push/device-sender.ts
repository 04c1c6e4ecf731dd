import type { Device } from '../chat/devices.ts'
import { lruCache } from '../edge/lru-cache.ts'
import { asError } from '../errors.ts'
import { PrivateAddress } from '../hooks/http-sender.ts'
import { Pacer } from '../hooks/pacer.ts'
import type { Try } from '../hooks/pacer.ts'
import { FairPlaces } from '../edge/fair-places.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Errand } from '../partition/receiver.ts'
import type { Cancel, Clock, Counter, Logger, Metrics, Random, Timers } from '../ports.ts'
import { Failures } from './failures.ts'
import { noDelivery } from './from-memory.ts'
import { isSilent } from './notice.ts'
import type { Notice } from './notice.ts'
import { anyServerAttempts } from './push-way.ts'
import type { PushWay, Sent } from './push-way.ts'
import { beyondShare } from './share.ts'

/** Requests to one push service at the same time. */
const atOnce = 16
/** Push services whose state is known. Above: that of the one unused for longest is forgotten. */
const maxServers = 1_024
/** Notices on their way or waiting for another attempt. Above: one that fails is given up. As many more may be parked. */
const maxOpen = 20_000
/** Pause before a notice is tried again, ms; it doubles up to the second. */
const retryMs = [500, 60_000] as const

/** So long a notice that may be parked holds up the deliveries behind it, ms; up to twice as long. */
const holdMs = 1_000
/** Notices of one user that go on without their deliveries. Above: further ones that are in the way are given up. */
const maxParkedPerUser = 256
/** So long they are tried, ms. */
const parkedMs = 24 * 3_600_000

/** A notice whose facts are so old is brought up to date before it is sent, ms. So is each that has failed. */
export const freshMs = 2_000

/** A push service that takes none of its notices for so long counts as down, ms. */
const downMs = 1_000

/** Without a reason `abort` makes an error with a stack. */
const ended = 'ended'

/** What is left to say when a notice has waited. Null: nothing. */
export type Update = () => Promise<Notice | null>

/** A notice that no push service has taken yet. */
interface OpenNotice {
  readonly uid: UserId
  readonly device: Device
  readonly notice: Notice
  readonly update: Update
  readonly way: PushWay
  readonly errand: Errand
  /** Monotonic ms. */
  readonly since: number
  /** When the topic said that the user must hear of this, monotonic ms. */
  readonly knownAt: number
  /** Ends its waits: it was replaced or given up. */
  readonly stop: AbortController
  /** Lets its delivery end. Only the first call counts. */
  readonly settle: (isDone: boolean) => void
  /** Its delivery has ended without it, so it is only in the memory of this node. */
  isParked: boolean
  /** At its last attempt nobody could say whose the device is. */
  isInDoubt: boolean
  /** It has failed, or has had to rest for its device. It goes on waiting if the device takes another one. */
  isPutOff: boolean
}

export interface DeviceSenderDeps {
  readonly clock: Clock
  readonly timers: Timers
  readonly random: Random
  readonly logger: Logger
  readonly metrics: Metrics
  /** The first that takes a device is its way. */
  readonly ways: readonly PushWay[]
  /** Whether the device is still that of the user. Undefined: nobody can say now. */
  isOf(uid: UserId, device: Device): Promise<boolean | undefined>
  /** The device is gone, its login has ended, or somebody else has it now. */
  gone(uid: UserId, device: Device): Promise<void>
}

/**
 * Brings notices to devices, and tries again when a push service does not take them. Of each topic a device only gets the
 * latest: one that still waits is replaced. A notice keeps its delivery open, so it survives this node. But where users
 * name the server, one that holds up other deliveries is *parked*: it lets go of its own, and is tried from memory.
 * So is one for a device of which nobody can say whose it is, and what a user whose devices fail has {@link beyondShare}.
 */
export class DeviceSender {
  readonly #deps: DeviceSenderDeps
  readonly #pacers = lruCache<string, Pacer>(maxServers)
  readonly #places: FairPlaces
  /** Who is next to take places, by user, server and kind of try. */
  readonly #turns = new Map<string, FairPlaces>()
  /** Notices for a device that fails count as retries. */
  readonly #failures: Failures
  /** The latest notice on its way, by user, device and topic. */
  readonly #latest = new Map<string, OpenNotice>()
  /** Attempts under way, likewise. There is one at a time, or a notice could overtake a later one. */
  readonly #attempts = new Map<string, Promise<Sent>>()
  /** How many are parked, by user and in all. */
  readonly #parkedOf = new Map<UserId, number>()
  #parked = 0
  #looking: Cancel | null = null
  readonly #count: Readonly<Record<'sent' | 'failed' | 'gone' | 'refused' | 'parked', Counter>>
  #isClosed = false

  constructor(deps: DeviceSenderDeps) {
    this.#deps = deps
    const { metrics } = deps
    this.#failures = new Failures(deps.clock)
    this.#places = new FairPlaces(
      anyServerAttempts,
      metrics.gauge('push_attempts_waiting', 'Notices by Web Push that wait for a connection'),
    )
    this.#count = {
      sent: metrics.counter('push_sent_total', 'Notices that a push service has taken'),
      failed: metrics.counter('push_failed_total', 'Attempts to send a notice that failed'),
      gone: metrics.counter(
        'push_gone_total',
        'Devices removed because their push service said so, or because another user has them now',
      ),
      refused: metrics.counter('push_refused_total', 'Notices that a push service will never take'),
      parked: metrics.counter(
        'push_parked_total',
        'Notices that held up others, and went on without their deliveries',
      ),
    }
  }

  /** Resolves when its delivery may end. False: it was given up. */
  send(
    uid: UserId,
    device: Device,
    notice: Notice,
    errand: Errand,
    update: Update = async () => notice,
    knownAt = this.#deps.clock.monotonic(),
  ): Promise<boolean> {
    const way = this.#deps.ways.find((it) => it.takes(device))
    if (way === undefined) return Promise.resolve(true)
    return new Promise((settle, reject) => {
      // An earlier user of the device may still list it. Their notice must not replace that of its user.
      // Nor must a silent one replace one that people see.
      const line = `${uid} ${device.id} ${notice.topic} ${isSilent(notice)}`
      const [since, stop] = [this.#deps.clock.monotonic(), new AbortController()]
      const what = { uid, device, notice, update, knownAt }
      const state = { isParked: false, isInDoubt: false, isPutOff: false }
      const open = { ...what, way, errand, since, stop, settle, ...state }
      const replaced = this.#latest.get(line)
      if (replaced !== undefined) this.#end(replaced, true)
      this.#latest.set(line, open)
      if (!this.#isClosed) this.#looking ??= this.#deps.timers.every(holdMs, () => this.#park())
      void this.#bring(line, open)
        .then(settle, reject)
        .then(() => {
          this.#end(open, false)
          if (this.#latest.get(line) === open) this.#latest.delete(line)
        })
    })
  }

  /** True if a notice would not leave soon: the device fails, or its push service is down. */
  isStuck(device: Device): boolean {
    const way = this.#deps.ways.find((it) => it.takes(device))
    if (way === undefined) return false
    return this.#failures.ofDevice(device) > 0 || this.#pacerOf(way, device).stuckMs >= downMs
  }

  close(): void {
    this.#isClosed = true
    this.#looking?.()
    const notices = [...this.#latest.values()].filter(isOnlyInMemory).length
    if (notices > 0) this.#deps.logger.warn({ notices }, 'the stop gives up notices')
    for (const open of this.#latest.values()) this.#end(open, false)
    for (const pacer of this.#pacers.values()) pacer.close()
    for (const way of this.#deps.ways) way.close()
  }

  /** False: it was given up, or ended by somebody else. */
  async #bring(line: string, open: OpenNotice): Promise<boolean> {
    const { uid, device, way, errand } = open
    const { signal } = open.stop
    const pacer = this.#pacerOf(way, device)
    const places = way.isAnyServer === true ? this.#places : null
    let hasFailed = false
    let pauseMs: number = retryMs[0]
    while (this.#isWanted(open)) {
      await this.#attempts.get(line)
      const kind = this.#failures.ofDevice(device) > 0 || hasFailed ? 'retry' : 'first'
      const rank = this.#failures.rank(uid, way.serverOf(device), device)
      const enter = (): Promise<boolean> => pacer.enter(kind, signal, rank, open.notice.topic)
      if (!(await (places === null ? enter() : this.#enterBoth(open, pacer, kind, enter)))) break
      const leave = (): void => {
        pacer.leave(kind, 'unused')
        places?.leave(uid)
      }
      // Only now: the device may have failed with another notice, while this one waited for its place.
      const restMs = this.#failures.restMs(device)
      if (restMs > 0 || (kind === 'first' && this.#failures.ofDevice(device) > 0)) {
        leave()
        open.isPutOff ||= restMs > 0
        if (restMs > 0) await pacer.rest(restMs, signal)
        continue
      }
      const isOld = hasFailed || this.#deps.clock.monotonic() - open.knownAt >= freshMs
      const notice = isOld && this.#isWanted(open) ? await updated(open, leave) : open.notice
      if (notice === null || !this.#isWanted(open)) {
        leave()
        return notice === null
      }
      const attempt = this.#attempt(open, notice, pacer, kind).finally(() => places?.leave(uid))
      this.#attempts.set(line, attempt)
      const sent = await attempt
      this.#attempts.delete(line)
      this.#count[sent.kind].add()
      if (sent.kind === 'sent') return true
      if (sent.kind === 'gone') {
        await this.#deps.gone(uid, device)
        return true
      }
      hasFailed = open.isPutOff = true
      errand.failed(sent.why)
      if (sent.kind === 'refused' || this.#latest.size - this.#parked > maxOpen) break
      await pacer.rest(pauseMs, signal)
      pauseMs = Math.min(retryMs[1], pauseMs * 2)
    }
    return false
  }

  #isWanted({ stop, isParked, since, errand }: OpenNotice): boolean {
    if (this.#isClosed || stop.signal.aborted) return false
    return isParked ? this.#deps.clock.monotonic() - since < parkedMs : errand.isWanted
  }

  /** You may repeat it. */
  #end(open: OpenNotice, isDone: boolean): void {
    open.settle(isDone)
    open.stop.abort(ended)
    if (open.isParked) this.#setParked(open, false)
  }

  /** With too many parked ones a notice keeps its delivery, and those behind it wait on the disk. */
  #park(): void {
    const now = this.#deps.clock.monotonic()
    const isInTheWay = ({ isParked, stop, errand }: OpenNotice): boolean =>
      !isParked && !stop.signal.aborted && errand.isInTheWay === true
    const inTheWay = this.#latest.values().filter(isInTheWay).toArray()
    const isFailing = ({ isPutOff, device }: OpenNotice): boolean =>
      isPutOff || this.#failures.ofDevice(device) > 0
    const tooMany = beyondShare(inTheWay.filter(isFailing))
    const withoutShare = inTheWay.filter(({ way, isInDoubt }) => way.isAnyServer || isInDoubt)
    for (const open of new Set([...withoutShare, ...tooMany])) {
      if (this.#parked >= maxOpen) break
      if (now - open.since < holdMs) continue
      if ((this.#parkedOf.get(open.uid) ?? 0) >= maxParkedPerUser) this.#end(open, false)
      else {
        this.#count.parked.add()
        this.#setParked(open, true)
        open.settle(true)
      }
    }
    if (this.#latest.size > 0) return
    this.#looking?.()
    this.#looking = null
  }

  #setParked(open: OpenNotice, isParked: boolean): void {
    const change = isParked ? 1 : -1
    const count = (this.#parkedOf.get(open.uid) ?? 0) + change
    open.isParked = isParked
    this.#parked += change
    if (count === 0) this.#parkedOf.delete(open.uid)
    else this.#parkedOf.set(open.uid, count)
  }

  /**
   * Takes a place at the server, and then one of the user. A user's notices do that one at a time for each server, so whoever
   * waits for their own slow servers holds only one place at a good one. False: the notice has ended.
   */
  async #enterBoth(
    { uid, way, device, stop }: OpenNotice,
    pacer: Pacer,
    kind: Try,
    enterServer: () => Promise<boolean>,
  ): Promise<boolean> {
    const key = `${uid} ${kind} ${way.serverOf(device)}`
    const turn = this.#turns.get(key) ?? new FairPlaces({ inAll: 1, forOne: Infinity })
    this.#turns.set(key, turn)
    if (!turn.enterNow(uid) && !(await turn.enter(uid, stop.signal))) return false
    try {
      if (!(await enterServer())) return false
      if (await this.#places.enter(uid, stop.signal)) return true
      pacer.leave(kind, 'unused')
      return false
    } finally {
      if (turn.waiting === 0) this.#turns.delete(key)
      turn.leave(uid)
    }
  }

  async #attempt(open: OpenNotice, notice: Notice, pacer: Pacer, kind: Try): Promise<Sent> {
    const { way, uid, device } = open
    let sent: Sent
    // The login may have ended while the notice waited, or somebody else may have logged in there.
    const isOver = this.#deps.clock.now() >= (device.until ?? Infinity)
    const isTheirs = !isOver && (await this.#deps.isOf(uid, device))
    open.isInDoubt = isTheirs === undefined
    if (isTheirs !== true) {
      pacer.leave(kind, 'unused')
      if (isTheirs === false) return { kind: 'gone' }
      return { kind: 'failed', why: 'nobody could say whose device it is', retryAfterMs: null }
    }
    try {
      sent = await way.send(uid, device, notice)
    } catch (error) {
      const why = asError(error).message
      // The resolver of this node may be to blame, so the device stays.
      const isForbidden = error instanceof PrivateAddress
      sent = isForbidden ? { kind: 'refused', why } : { kind: 'failed', why, retryAfterMs: null }
    }
    const server = way.serverOf(device)
    if (sent.kind === 'failed') {
      // It takes several users to show that a service is down. Otherwise one could pause it for all.
      const isNoNews = kind === 'first' && this.#failures.hasAny(uid, server)
      this.#failures.add(uid, server, device, sent.retryAfterMs ?? 0)
      pacer.leave(kind, isNoNews ? 'unused' : 'failed')
    } else {
      this.#failures.forget(uid, server, device)
      pacer.leave(kind, sent.kind === 'sent' ? 'accepted' : 'refused')
    }
    if (!this.#isClosed && (sent.kind === 'failed' || sent.kind === 'refused')) {
      this.#deps.logger.warn({ way: way.name, why: sent.why }, 'a notice was not taken')
    }
    return sent
  }

  #pacerOf(way: PushWay, device: Device): Pacer {
    const server = `${way.name} ${way.serverOf(device)}`
    const known = this.#pacers.get(server)
    if (known !== undefined) return known
    const made = new Pacer(atOnce, this.#deps)
    this.#pacers.set(server, made)
    return made
  }
}

/** No other node will send it. */
function isOnlyInMemory({ isParked, errand }: OpenNotice): boolean {
  return isParked || errand === noDelivery
}

/** `leave` gives back the places of the notice, if it cannot be brought up to date. */
function updated({ update }: OpenNotice, leave: () => void): Promise<Notice | null> {
  return update().catch((error: unknown) => {
    leave()
    throw error
  })
}
