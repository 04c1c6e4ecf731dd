import type { UserId } from '../ids/user-id.ts'
import type { Cancel, Timers } from '../ports.ts'
import { SmallMap } from '../small-map.ts'

/** What is announced as online or offline: a user, or the topic itself. */
export type Subject = UserId | 'topic'

/** Knows who is online, and reaches those who must hear it. */
export interface Audience {
  /** Should others see the subject online now? */
  isOn(subject: Subject): boolean
  tell(subject: Subject, isOn: boolean): void
}

/**
 * Announces who is online and who is not. It remembers the last announcement, and makes a new one only
 * if things are different when a delay is over. So a user who comes back within the grace was never offline.
 */
export class Announcer {
  readonly #timers: Timers
  readonly #audience: Audience
  /** The subjects that were last announced as online. */
  readonly #on = new SmallMap<Subject, true>()
  /** Null: none yet, as in most topics. */
  #waiting: Map<Subject, Cancel> | null = null

  constructor(timers: Timers, audience: Audience) {
    this.#timers = timers
    this.#audience = audience
  }

  /** True if no announcement is planned. */
  get isIdle(): boolean {
    return (this.#waiting?.size ?? 0) === 0
  }

  /** Looks at the subject in `ms` from now, and announces it if it changed. */
  check(subject: Subject, ms: number): void {
    this.#stopWaiting(subject)
    if (this.#audience.isOn(subject) === this.#on.has(subject)) return
    if (ms === 0) return this.#tell(subject)
    this.#waiting ??= new Map()
    this.#waiting.set(
      subject,
      this.#timers.after(ms, () => {
        this.#waiting?.delete(subject)
        if (this.#audience.isOn(subject) !== this.#on.has(subject)) this.#tell(subject)
      }),
    )
  }

  /** The owner before this one has announced the subject as online. */
  assume(subject: Subject): void {
    this.#on.set(subject, true)
  }

  /** The subject was never announced. */
  forget(subject: Subject): void {
    this.#on.delete(subject)
    this.#stopWaiting(subject)
  }

  #stopWaiting(subject: Subject): void {
    this.#waiting?.get(subject)?.()
    this.#waiting?.delete(subject)
  }

  get allOn(): Iterable<Subject> {
    return this.#on.keys()
  }

  isAnnounced(subject: Subject): boolean {
    return this.#on.has(subject)
  }

  close(): void {
    for (const cancel of this.#waiting?.values() ?? []) cancel()
    this.#waiting = null
  }

  /** Tells others once more what they were told last. */
  repeat(subject: Subject): void {
    this.#audience.tell(subject, this.#on.has(subject))
  }

  #tell(subject: Subject): void {
    const isOn = !this.#on.delete(subject)
    if (isOn) this.#on.set(subject, true)
    this.#audience.tell(subject, isOn)
  }
}
