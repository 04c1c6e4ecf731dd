import { work } from '../edge/work-debts.ts'
import type { WorkDebts } from '../edge/work-debts.ts'
import type { Clock, Counter, Timers } from '../ports.ts'
import { hashThreadCounts, type HashPriority } from './hash-threads.ts'
import { LoginBackoff } from './login-backoff.ts'
import { PasswordFloods } from './password-floods.ts'
import { ownLimit } from './shared-limits.ts'
import type { SharedLimit } from './shared-limits.ts'
import { hashPassword, isPassword, nobodysPassword } from './password.ts'
import type { PasswordCost } from './password.ts'

/**
 * Derivations that wait; those of one address: as many as there is room for. Above: those of a flood are refused, and the client gets 503.
 * The others are few (password-floods.ts).
 */
const maxWaiting = 512
/** Waiting guesses of one address at one login. Above: refused. */
const maxGuessesWaiting = 8
/**
 * A derivation that has waited this long is refused, ms. Its client is about to give up, and so the
 * next one is in time.
 */
const maxWaitMs = 3_500
/**
 * One that has waited this long gives way to younger ones, ms. Otherwise, while more come than are hashed, each would begin just
 * before `maxWaitMs`, and end too late for its request.
 */
const lateMs = 1_500
/**
 * On a busy machine a low priority gets next to no time, and people may share their address with a flood. So of the derivations
 * that have waited this long, one in each such time gets the priority of the node, ms.
 */
const starvedMs = 1_000
/** If one has run that long at a low priority, the next ones need not wait for that during this time, ms. */
const busyMs = 30_000
/** A derivation that takes so many times as long as the fastest one has shared its processor with others. */
const crowdedTimes = 1.5
/** How often to look at the derivations that wait, ms. */
const lookMs = 50

/** A password that a client sent for a login. */
export interface Guess {
  readonly address: string
  readonly login: string
  readonly password: string
}

export type Unchecked = 'queue-full' | 'too-many-guesses'

interface Job {
  readonly since: number
  readonly guess: Guess | null
  readonly isFlood: boolean
  /** Who is charged if it is part of a flood: its address, apart from that address's logins by token. */
  readonly payer: string
  readonly run: (priority: HashPriority) => Promise<void>
  readonly refuse: (why: Unchecked) => void
}

export interface PasswordQueueDeps {
  readonly cost: PasswordCost
  readonly clock: Clock
  readonly timers: Timers
  readonly debts: Pick<WorkDebts, 'charge' | 'isInDebt'>
  readonly refused: Counter
  readonly guesses?: SharedLimit
}

/**
 * Runs the expensive part of logins, a few at a time. Addresses take turns, so an address that
 * floods the node with guesses delays only itself. After wrong guesses the next one of the same
 * address at the same login is delayed. Whether it may run is checked when its turn comes.
 *
 * A low priority is not enough where processors are scarce: each thread that wakes waits for the end of a time slice of the flood, and
 * a commit wakes many. So an address that floods is charged for its derivations there, and gives way as other heavy work does.
 */
export class PasswordQueue {
  readonly #cost: PasswordCost
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #debts: PasswordQueueDeps['debts']
  readonly #refused: Counter
  readonly #backoff: LoginBackoff
  readonly #floods = new PasswordFloods()
  /** Jobs by address, in the order of the addresses' turns. */
  readonly #lines = new Map<string, Job[]>()
  #waiting = 0
  readonly #freeThreads = { ...hashThreadCounts }
  /** When a starved derivation last got the priority of the node, monotonic ms. */
  #raisedAt = -Infinity
  #busyUntil = -Infinity
  #fastestMs = Infinity
  #isLooking = false
  /** The address that had the last turn has more jobs waiting. */
  #hasMore = false

  constructor({ cost, clock, timers, debts, refused, guesses = ownLimit }: PasswordQueueDeps) {
    this.#backoff = new LoginBackoff(guesses)
    this.#cost = cost
    this.#clock = clock
    this.#timers = timers
    this.#debts = debts
    this.#refused = refused
  }

  get waiting(): number {
    return this.#waiting
  }

  /** Returns the text to store. Undefined if there is too much to do. */
  async hash(password: string, address: string): Promise<string | undefined> {
    const made = await this.#take(address, null, (priority) =>
      hashPassword(password, this.#cost, priority),
    )
    return made === 'queue-full' || made === 'too-many-guesses' ? undefined : made
  }

  /**
   * Checks a password. `stored` undefined: there is no such login; empty: its password is lost. The check
   * then takes as long as any other and returns false.
   */
  check(guess: Guess, stored: string | undefined): Promise<boolean | Unchecked> {
    const { address, login, password } = guess
    const against = stored || nobodysPassword(this.#cost)
    return this.#take(address, guess, async (priority) => {
      this.#backoff.began(address, login, this.#clock.monotonic())
      const isRight = await isPassword(password, against, priority)
      if (isRight) this.#backoff.succeeded(address, login)
      else this.#backoff.failed(address, login, this.#clock.monotonic())
      return isRight
    })
  }

  #take<T>(
    address: string,
    guess: Guess | null,
    derive: (priority: HashPriority) => Promise<T>,
  ): Promise<T | Unchecked> {
    const line = this.#lines.get(address) ?? []
    const isCrowded =
      guess !== null &&
      line.filter((job) => job.guess?.login === guess.login).length >= maxGuessesWaiting
    const since = this.#clock.monotonic()
    const isFlood = this.#floods.count(address, since)
    const free = maxWaiting - this.#waiting
    if (isCrowded || (isFlood && (free <= 0 || line.length > free))) {
      this.#refused.add()
      return Promise.resolve(isCrowded ? 'too-many-guesses' : 'queue-full')
    }
    return new Promise((resolve, reject) => {
      const run = (priority: HashPriority): Promise<void> => derive(priority).then(resolve, reject)
      line.push({ since, guess, isFlood, payer: `passwords ${address}`, run, refuse: resolve })
      this.#lines.set(address, line)
      this.#waiting++
      this.#next()
    })
  }

  #next(): void {
    const now = this.#clock.monotonic()
    this.#refuseOld(now)
    while (this.#start('normal', now, (job) => !job.isFlood));
    const isStarved = (job: Job): boolean => now < this.#busyUntil || now - job.since >= starvedMs
    const mayRaise = now - this.#raisedAt >= starvedMs
    if (mayRaise && this.#start('normal', now, isStarved)) this.#raisedAt = now
    while (this.#start('low', now, (job) => job.isFlood && !this.#debts.isInDebt(job.payer)));
    this.#lookAgain()
  }

  /** False: no such thread is free, or no such job may run. */
  #start(priority: HashPriority, now: number, isWanted: (job: Job) => boolean): boolean {
    if (this.#freeThreads[priority] === 0) return false
    const mayRun = (it: Job): boolean => isWanted(it) && !this.#mustRest(it, now)
    const isYoung = (it: Job): boolean => mayRun(it) && !this.#isLate(it, now)
    // Addresses that flood always have a young job. They must not take the turn of an address whose job has grown late behind them.
    const job = (this.#hasMore ? undefined : this.#pick(isYoung)) ?? this.#pick(mayRun, isYoung)
    if (job === undefined) return false
    this.#freeThreads[priority]--
    void job.run(priority).finally(() => {
      this.#freeThreads[priority]++
      this.#ended(job, priority, now)
      this.#next()
    })
    return true
  }

  #ended({ payer }: Job, priority: HashPriority, began: number): void {
    const now = this.#clock.monotonic()
    const tookMs = now - began
    this.#fastestMs = Math.min(this.#fastestMs, tookMs)
    if (priority === 'normal') return
    if (tookMs >= starvedMs) this.#busyUntil = now + busyMs
    if (tookMs <= crowdedTimes * this.#fastestMs) return
    this.#debts.charge(payer, Math.min(tookMs, work.password))
  }

  /** Time alone ends a delay, and makes a job starved or too old. */
  #lookAgain(): void {
    if (this.#waiting === 0 || this.#isLooking) return
    this.#isLooking = true
    this.#timers.after(lookMs, () => {
      this.#isLooking = false
      this.#next()
    })
  }

  /**
   * Takes the oldest job that may run, of the address whose turn it is; or its oldest that `isBetter`.
   * The address then goes to the end.
   */
  #pick(mayRun: (job: Job) => boolean, isBetter = mayRun): Job | undefined {
    for (const [address, line] of this.#lines) {
      const at = line.findIndex(mayRun)
      if (at < 0) continue
      const [job] = line.splice(Math.max(at, line.findIndex(isBetter)), 1)
      this.#lines.delete(address)
      this.#hasMore = line.length > 0
      if (this.#hasMore) this.#lines.set(address, line)
      this.#waiting--
      return job
    }
    return undefined
  }

  #refuseOld(now: number): void {
    for (const [address, line] of this.#lines) {
      while (line[0] !== undefined && now - line[0].since > maxWaitMs) {
        const job = line.shift() as Job
        this.#waiting--
        this.#refused.add()
        job.refuse(this.#mustRest(job, now) ? 'too-many-guesses' : 'queue-full')
      }
      if (line.length === 0) this.#lines.delete(address)
    }
  }

  /** Guesses that wait for a pause keep their order: one of them may be that of the login's owner. */
  #isLate({ since, guess }: Job, now: number): boolean {
    if (now - since <= lateMs) return false
    return guess === null || !this.#backoff.hasFailed(guess.address, guess.login)
  }

  #mustRest({ guess }: Job, now: number): boolean {
    return guess !== null && !this.#backoff.mayTry(guess.address, guess.login, now)
  }
}
