import type { Device } from '../chat/devices.ts'
import { lruCache } from '../edge/lru-cache.ts'
import { maxRetryAfterMs } from '../hooks/pacer.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock } from '../ports.ts'

/** Devices that are known to fail, and as many users. Above: the one that failed longest ago is forgotten. */
const maxFailing = 4_096
/** The failures of a user at a push service count until there was none for so long, ms. */
const userFailsMs = 600_000

/** A device whose last attempt has failed. */
interface FailingDevice {
  /** In a row. */
  readonly failures: number
  /** Its push service has asked for a pause until then, monotonic ms. That holds up no other device. */
  readonly restsUntil: number
}

/**
 * Whose attempts have failed. Users can make a push service fail for their own devices, and can name ever new ones.
 * So failures also count for the user, and no success takes those back.
 */
export class Failures {
  readonly #clock: Clock
  readonly #devices = lruCache<string, FailingDevice>(maxFailing)
  /** By user and push service. `at`: of the last one, monotonic ms. */
  readonly #users = lruCache<string, { readonly failures: number; readonly at: number }>(maxFailing)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** In a row. */
  ofDevice({ id }: Device): number {
    return this.#devices.get(id)?.failures ?? 0
  }

  /** Of all their devices at this push service. */
  ofUser(uid: UserId, server: string): number {
    const known = this.#users.get(`${uid} ${server}`)
    const isRecent = known !== undefined && this.#clock.monotonic() - known.at < userFailsMs
    return isRecent ? known.failures : 0
  }

  /** What is left of the pause that its push service has asked for, ms. */
  restMs({ id }: Device): number {
    return Math.max(0, (this.#devices.get(id)?.restsUntil ?? 0) - this.#clock.monotonic())
  }

  add(uid: UserId, server: string, device: Device, retryAfterMs: number): void {
    const now = this.#clock.monotonic()
    const restsUntil = now + Math.max(this.restMs(device), Math.min(maxRetryAfterMs, retryAfterMs))
    this.#devices.set(device.id, { failures: this.ofDevice(device) + 1, restsUntil })
    this.#users.set(`${uid} ${server}`, { failures: this.ofUser(uid, server) + 1, at: now })
  }

  /** Its push service has taken or refused a notice. */
  forget({ id }: Device): void {
    this.#devices.delete(id)
  }
}
