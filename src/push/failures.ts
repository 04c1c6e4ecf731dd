import { maxDevices } from '../chat/devices.ts'
import type { Device } from '../chat/devices.ts'
import { lruCache } from '../edge/lru-cache.ts'
import { maxRetryAfterMs } from '../hooks/pacer.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock } from '../ports.ts'

/** Devices that are known to fail, and as many users. Above: the one that failed longest ago is forgotten. */
const maxFailing = 4_096

/** A device whose last attempt has failed. */
interface FailingDevice {
  /** In a row. */
  readonly failures: number
  /** Its push service has asked for a pause until then, monotonic ms. That holds up no other device. */
  readonly restsUntil: number
}

/**
 * Whose attempts have failed. Users can make a push service fail for their own devices, and can name ever new ones.
 * So a device that fails also counts for its user, until its service takes or refuses a notice for it.
 */
export class Failures {
  readonly #clock: Clock
  readonly #devices = lruCache<string, FailingDevice>(maxFailing)
  /** The ids of such devices, by user and push service; at most one more than a user may have. */
  readonly #users = lruCache<string, Set<string>>(maxFailing)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** In a row. */
  ofDevice({ id }: Device): number {
    return this.#devices.get(id)?.failures ?? 0
  }

  /** A device of the user fails at this push service. */
  hasAny(uid: UserId, server: string): boolean {
    return this.#users.has(`${uid} ${server}`)
  }

  /** Retries with a lower rank go first. Last are those of a user with more failing devices than one may have at a time. */
  rank(uid: UserId, server: string, device: Device): number {
    const failing = this.#users.get(`${uid} ${server}`)?.size ?? 0
    return failing > maxDevices ? Infinity : Math.max(1, this.ofDevice(device))
  }

  /** What is left of the pause that its push service has asked for, ms. */
  restMs({ id }: Device): number {
    return Math.max(0, (this.#devices.get(id)?.restsUntil ?? 0) - this.#clock.monotonic())
  }

  add(uid: UserId, server: string, device: Device, retryAfterMs: number): void {
    const now = this.#clock.monotonic()
    const restsUntil = now + Math.max(this.restMs(device), Math.min(maxRetryAfterMs, retryAfterMs))
    this.#devices.set(device.id, { failures: this.ofDevice(device) + 1, restsUntil })
    const ids = this.#users.get(`${uid} ${server}`) ?? new Set<string>()
    if (ids.size <= maxDevices) this.#users.set(`${uid} ${server}`, ids.add(device.id))
  }

  /** Its push service has taken or refused a notice. */
  forget(uid: UserId, server: string, { id }: Device): void {
    this.#devices.delete(id)
    const ids = this.#users.get(`${uid} ${server}`)
    ids?.delete(id)
    if (ids?.size === 0) this.#users.delete(`${uid} ${server}`)
  }
}
