import { randomBytes } from 'node:crypto'
import type { Account } from './chat-client.ts'

/** Begins the login or the name of each account that the harness makes: whoever cleans up searches for it. */
export const accountMark = 'jepsen'

/** Accounts may stay in a cluster that people use. So a password follows neither from the seed nor from the login. */
export function newPassword(): string {
  return randomBytes(15).toString('base64url')
}

/** Its login is new as well: the same seed may be run again with the same cluster. */
export function newAccount(kind = ''): Account {
  return { login: accountMark + kind + randomBytes(6).toString('hex'), password: newPassword() }
}
