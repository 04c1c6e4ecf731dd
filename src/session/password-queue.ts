import type { Clock, Counter, Timers } from '../ports.ts'
import type { HashPriority } from './hash-threads.ts'
import { LoginBackoff } from './login-backoff.ts'
import { PasswordFloods } from './password-floods.ts'
import { ownLimit } from './shared-limits.ts'
import { hashPassword, isPassword, nobodysPassword } from './password.ts'
import type { PasswordCost } from './password.ts'

/** Derivations at the same time: as many as there are threads for them (hash-threads.ts). */
const maxRunning = 2
/** Derivations that wait; those of one address: as many as there is room for. Above: refused, and the client gets 503. */
const maxWaiting = 512
/** Waiting guesses of one address at one login. Above: refused. */
const maxGuessesWaiting = 8
/**
 * A derivation that has waited this long is refused, ms. Its client is about to give up, and so the
 * next one is in time.
 */
const maxWaitMs = 3_500
/** How often to check whether a delayed guess may run, ms. */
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
  readonly run: () => Promise<void>
  readonly refuse: (why: Unchecked) => void
}

/**
 * Runs the expensive part of logins, a few at a time. Addresses take turns, so an address that
 * floods the node with guesses delays only itself. After wrong guesses the next one of the same
 * address at the same login is delayed. Whether it may run is checked when its turn comes.
 */
export class PasswordQueue {
  readonly #cost: PasswordCost
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #refused: Counter
  readonly #backoff: LoginBackoff
  readonly #floods = new PasswordFloods()
  /** Jobs by address, in the order of the addresses' turns. */
  readonly #lines = new Map<string, Job[]>()
  #waiting = 0
  #running = 0
  #isLooking = false

  constructor(
    cost: PasswordCost,
    clock: Clock,
    timers: Timers,
    refused: Counter,
    guesses = ownLimit,
  ) {
    this.#backoff = new LoginBackoff(guesses)
    this.#cost = cost
    this.#clock = clock
    this.#timers = timers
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
   * Checks a password. `stored` undefined: there is no such login. The check then takes as long as
   * any other and returns false.
   */
  check(guess: Guess, stored: string | undefined): Promise<boolean | Unchecked> {
    const { address, login, password } = guess
    const against = stored ?? nobodysPassword(this.#cost)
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
    work: (priority: HashPriority) => Promise<T>,
  ): Promise<T | Unchecked> {
    const line = this.#lines.get(address) ?? []
    const isCrowded =
      guess !== null &&
      line.filter((job) => job.guess?.login === guess.login).length >= maxGuessesWaiting
    const free = maxWaiting - this.#waiting
    if (free <= 0 || line.length > free || isCrowded) {
      this.#refused.add()
      return Promise.resolve(isCrowded ? 'too-many-guesses' : 'queue-full')
    }
    return new Promise((resolve, reject) => {
      const since = this.#clock.monotonic()
      const priority = this.#floods.count(address, since) ? 'low' : 'normal'
      const run = (): Promise<void> => work(priority).then(resolve, reject)
      line.push({ since, guess, run, refuse: resolve })
      this.#lines.set(address, line)
      this.#waiting++
      this.#next()
    })
  }

  #next(): void {
    while (this.#running < maxRunning) {
      const job = this.#pick(this.#clock.monotonic())
      if (job === undefined) return this.#lookAgain()
      this.#running++
      void job.run().finally(() => {
        this.#running--
        this.#next()
      })
    }
  }

  /** Nothing may run now, but some jobs are delayed, and only a timer can start them. */
  #lookAgain(): void {
    if (this.#waiting === 0 || this.#isLooking) return
    this.#isLooking = true
    this.#timers.after(lookMs, () => {
      this.#isLooking = false
      this.#next()
    })
  }

  /**
   * Takes the oldest job that may run, of the address whose turn it is. The address then goes to
   * the end.
   */
  #pick(now: number): Job | undefined {
    for (const [address, line] of this.#lines) {
      this.#refuseOld(line, now)
      const at = line.findIndex((job) => !this.#mustRest(job, now))
      const [job] = at < 0 ? [] : line.splice(at, 1)
      if (job !== undefined || line.length === 0) this.#lines.delete(address)
      if (job === undefined) continue
      if (line.length > 0) this.#lines.set(address, line)
      this.#waiting--
      return job
    }
    return undefined
  }

  #refuseOld(line: Job[], now: number): void {
    while (line[0] !== undefined && now - line[0].since > maxWaitMs) {
      const job = line.shift() as Job
      this.#waiting--
      this.#refused.add()
      job.refuse(this.#mustRest(job, now) ? 'too-many-guesses' : 'queue-full')
    }
  }

  #mustRest({ guess }: Job, now: number): boolean {
    return guess !== null && !this.#backoff.mayTry(guess.address, guess.login, now)
  }
}
