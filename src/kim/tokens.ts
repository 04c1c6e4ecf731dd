import { readSettingsFile } from '../config/settings-file.ts'

/** The file that `kim-tokens` names. */
export interface KimTokens {
  /** With which the app's own server signs tokens (HS256). */
  readonly secret: string
  /** The tenant; tokens of another one are refused. Missing: any. */
  readonly app?: string
  /** An account that a valid token names is made if there is none. */
  readonly makesAccounts?: boolean
  /** A token opens only accounts without a password: those that tokens have made. Whoever chooses a login name sets one. */
  readonly onlyWithoutPassword?: boolean
}

const schema = {
  type: 'object',
  additionalProperties: false,
  required: ['secret'],
  properties: {
    secret: { type: 'string', minLength: 16 },
    app: { type: 'string' },
    makesAccounts: { type: 'boolean' },
    onlyWithoutPassword: { type: 'boolean' },
  },
}

/** Throws an Error that names the file and what is wrong with it. */
export function readKimTokens(path: string): KimTokens {
  return readSettingsFile(path, schema) as KimTokens
}

/** KIM's accounts have up to 60 characters. A colon would end the name where people log in with a password. */
const accountName = /^[^\s:\p{C}]{1,60}$/u

/**
 * The login name of an account of KIM, in a token and as a destination. It is not `normalName`, which would let the token
 * of `İpek` open the account of `ipek`.
 */
export function loginOfKim(account: string): string {
  return account.toLowerCase()
}

/** The login name of the account that the token names. Null: it is not valid. */
export async function accountIn(
  token: string,
  { secret, app }: KimTokens,
  now: Date,
): Promise<string | null> {
  const { jwtVerify } = await import('jose') // loaded with the first login
  try {
    const checks = { algorithms: ['HS256'], requiredClaims: ['exp'], currentDate: now }
    const { payload } = await jwtVerify(token, new TextEncoder().encode(secret), checks)
    const { acc, app: tenant } = payload
    if (typeof acc !== 'string' || !accountName.test(acc) || (app !== undefined && tenant !== app))
      return null
    return loginOfKim(acc)
  } catch {
    return null // wrong signature, expired, or no token at all: nobody learns which
  }
}
