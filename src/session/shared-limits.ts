/**
 * A limit that all processes keep together which take clients at the same address. Each counts by itself, and tells the
 * others what was used up.
 */
export interface SharedLimit {
  /** So much more was used up here, by an address or a user. Below 0: so much was given back. */
  used(by: string, count: number): void
  /** Calls `listener` with what the others used up, and when, by the monotonic clock of this process. Call it once. */
  onUsed(listener: (by: string, count: number, atMs: number) => void): void
}

export type LimitName =
  | 'connections'
  | 'accounts'
  | 'contacts'
  | 'resets'
  | 'codes'
  | 'requests'
  | 'guesses'
  | 'stored'
export type SharedLimits = (name: LimitName) => SharedLimit

/** For a process that takes its clients alone. */
export const ownLimit: SharedLimit = { used() {}, onUsed() {} }
export const ownLimits: SharedLimits = () => ownLimit
