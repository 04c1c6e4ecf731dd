import { isOddlySpelled, normalName } from '../chat/spelling.ts'
import { looksLikeGroup } from '../ids/topic-name.ts'
import { parseUserId } from '../ids/user-id.ts'

/**
 * Decodes a secret: standard base64 with padding, url-safe or unpadded base64. Null if it is none
 * of them.
 */
export function secretOf(text: string | null | undefined): Buffer | null {
  if (text === undefined || text === null || text === '') return null
  if (!base64Pattern.test(text)) return null
  return Buffer.from(text, 'base64url')
}

const base64Pattern = /^[A-Za-z0-9+/_-]+={0,2}$/

/**
 * Splits `login:password` in UTF-8 at the first colon. The login is returned in its normal spelling. Null if
 * there is no colon.
 */
export function loginAndPassword(secret: Buffer): { login: string; password: string } | null {
  const text = secret.toString('utf8')
  const cut = text.indexOf(':')
  if (cut < 0) return null
  const typed = text.slice(0, Math.min(cut, maxTypedLogin))
  return { login: normalName(typed), password: text.slice(cut + 1) }
}

/** Of a longer name only so many characters are read: they are too many already, and to spell them all may take a second. */
const maxTypedLogin = 1_024

/** Longest login name, in code points, also for searches. */
export const maxLoginLength = 32

/** True for letters and digits of any script, with their marks, and `_` and `.` inside. */
function isLoginName(login: string, minLength: number): boolean {
  const length = codePoints(login)
  return length >= minLength && length <= maxLoginLength && loginPattern.test(login)
}

const loginPattern = /^[\p{L}\p{N}](?:[\p{L}\p{M}\p{N}_.]*[\p{L}\p{M}\p{N}])?$/u

/** The rule that a new login name breaks. Null: none. */
export function faultOfLogin(login: string, minLength: number): string | null {
  if (!isLoginName(login, minLength)) {
    return `a login has ${minLength} to ${maxLoginLength} letters and digits, with _ and . inside`
  }
  // What an administrator does to that login would be done to the user with that id.
  if (parseUserId(login) !== null) return 'a login does not look like the id of a user'
  // Programs name a chat by the other user's login, in the place where groups stand.
  if (looksLikeGroup(login)) return 'a login of 14 characters does not begin with grp or chn'
  if (login === 'slf') return "slf is the name of everybody's own notes"
  const scripts = alikeScripts.filter((script) => script.test(login))
  // With a Cyrillic а somebody would look like anna, and with a wide ａ as well.
  const isPlain =
    scripts.length < 2 && login === normalName(login.normalize('NFKC')) && !isOddlySpelled(login)
  return isPlain ? null : 'a login has letters of one script, in their usual form'
}

/** Many of their letters look the same. */
const alikeScripts = [/\p{Script=Latin}/u, /\p{Script=Cyrillic}/u, /\p{Script=Greek}/u]

/** The rule that a new password breaks. Null: none. */
export function faultOfPassword(password: string, minLength: number): string | null {
  if (codePoints(password) >= minLength) return null
  return `a password has at least ${minLength} characters`
}

/** Length in code points, which the rules for logins and passwords use. */
export function codePoints(text: string): number {
  return Array.from(text).length
}
