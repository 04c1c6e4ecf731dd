import { randomBytes } from 'node:crypto'
import type { Account } from './chat-client.ts'

/** Accounts may stay in a cluster that people use. So a password follows neither from the seed nor from the login. */
export function newPassword(): string {
  return randomBytes(15).toString('base64url')
}

/** Its login is new as well: the same seed may be run again with the same cluster. */
export function newAccount(prefix: string): Account {
  return { login: prefix + randomBytes(6).toString('hex'), password: newPassword() }
}
