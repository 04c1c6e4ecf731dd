import { domainToASCII } from 'node:url'
import type { Proved } from '../chat/proved-addresses.ts'
import { isOddlySpelled, normalName } from '../chat/spelling.ts'

/** The longest address that still fits into a tag with its method in front, characters. */
const maxLength = 90
/** Characters of an address as it was typed. To normalise a very long text can take many seconds. */
const maxTyped = 4 * maxLength
const localPart =
  /^[\p{L}\p{M}\p{N}!#$%&'*+\-/=?^_`{|}~]+(\.[\p{L}\p{M}\p{N}!#$%&'*+\-/=?^_`{|}~]+)*$/u
/** E.164: the calling code and the number, without anything in between. */
const phoneNumber = /^\+[1-9]\d{6,14}$/

/**
 * The one form in which an address is stored, compared and written to. Null if it is none: so nothing
 * reaches a mail header but a plain `name@host`.
 */
export function normalAddress(meth: string, val: string): Proved | null {
  if (val.length > maxTyped) return null
  const text = val.trim().normalize('NFC').toLowerCase()
  if (text.length > maxLength) return null
  if (meth === 'tel') {
    const number = text.replaceAll(/[\s()./-]/g, '').replace(/^00/, '+')
    return phoneNumber.test(number) ? { meth, val: number } : null
  }
  const at = text.lastIndexOf('@')
  const host = domainToASCII(text.slice(at + 1))
  const isHost = /^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)+$/.test(host)
  const name = normalName(text.slice(0, at))
  const isName = at > 0 && localPart.test(name) && !isOddlySpelled(name)
  return isName && isHost ? { meth, val: `${name}@${host}` } : null
}
