import { randomInt } from 'node:crypto'

const passwordLetters = 16
/** None that people take for another. */
const alphabet = 'abcdefghjkmnpqrstuvwxyz23456789'

/** The JSON schema of what `randomPassword` makes. A caller that brings a password cannot bring a shorter one. */
export const passwordSchema = { type: 'string', pattern: `^[${alphabet}]{${passwordLetters}}$` }

/** A password that an administrator passes on to its user. */
export function randomPassword(): string {
  const letter = (): string => alphabet[randomInt(alphabet.length)] ?? ''
  return Array.from({ length: passwordLetters }, letter).join('')
}
