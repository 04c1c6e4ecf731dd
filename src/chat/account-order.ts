import type { AuthLevel, SessionId } from './command.ts'

/** The same request with the same key again is a retry whose answer was lost: it changes nothing, and gets true. */
interface Repeatable {
  readonly key?: string
}

/** A deletion. */
export interface Forcible {
  /** Also if rows cannot be parsed; only operators say so. Then the answer may be 'more': ask again. Owners up to 0.3.0 ignore it. */
  readonly evenUnreadable?: true
}

/** What is done to an account from outside. `admin`: who did it, for the audit log. */
export type AccountOrder =
  /** User: revokes all sessions and tokens issued so far, except the session `by`. → new serial */
  | (Repeatable & {
      readonly kind: 'revoke'
      readonly by: SessionId
      readonly admin?: string
      /** A reset asks. Its code ends now, because the news of its password may be late. The answer is the card. Owners up to 0.3.30 ignore it. */
      readonly endsReset?: true
    })
  /**
   * User: suspends or restores the account, for root. → true | false (it was so already) | null (no
   * such user)
   */
  | (Repeatable & {
      readonly kind: 'set-state'
      readonly state: 'ok' | 'susp'
      readonly admin?: string
    })
  /** User: another level, by an administrator. → boolean (it was another one) | null (no such user) */
  | (Repeatable & { readonly kind: 'set-level'; readonly level: AuthLevel; readonly admin: string })
  /**
   * User: an administrator deletes the account. `forget`: backups must forget it, too. A deleted one can still be
   * forgotten. → boolean
   */
  | (Repeatable &
      Forcible & { readonly kind: 'close'; readonly admin: string; readonly forget?: true })
  /**
   * User: somebody else wants the login name. The account is removed if its user should have proved an address
   * long ago, and has never got in. `required`: the methods that count now; nodes up to 0.3.2 do not say them.
   * → boolean: it was removed
   */
  | {
      readonly kind: 'expire'
      readonly required?: readonly string[]
      readonly admin?: undefined
      readonly key?: undefined
    }
