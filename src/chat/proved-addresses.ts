import type { AuthLevel, Json, SessionId } from './command.ts'
import type { Row } from './entity.ts'
import { fromJsonRow } from './row-bytes.ts'

/** What a code is for: to prove an address, or to set a new password. */
export type CodePurpose = 'proof' | 'reset'

/** An e-mail address (`email`) or phone number (`tel`), in the form in which it is unique. */
export interface Proved {
  readonly meth: string
  readonly val: string
}

/** What sessions ask a user about addresses and codes. A part of the requests to entities. */
export type CodeRequest =
  /**
   * User: a code with this hash is about to be sent to an address. → CodeCreated | null (the account is
   * gone; for a new password: it has not proved that address)
   */
  | {
      readonly kind: 'code-create'
      readonly purpose: CodePurpose
      readonly meth: string
      readonly val: string
      readonly hash: string
      /** That of a long code, which is sent in its place if the answer is 'long'. Owners up to 0.4.7 ignore it. */
      readonly longHash?: string
    }
  /** User: the address that waits to be proved, if another code may be sent there. → string | null */
  | { readonly kind: 'code-pending'; readonly meth: string }
  /** User: somebody answers with a code. → RightCode | 'wrong' | 'spent' | 'none' | null (as above) */
  | {
      readonly kind: 'code-check'
      readonly purpose: CodePurpose
      readonly meth: string
      readonly hash: string
      /** The right code is this session's alone for {@link codeHeldMs}. Nodes up to 0.3.8 name none. */
      readonly by?: SessionId
    }
  /**
   * User: has proved an address whose name was claimed in `epoch`. → 'ok' | 'stale' | 'too-many' | 'denied' | null.
   * Unless it is 'ok', the claim is given up.
   */
  | {
      readonly kind: 'proof-add'
      readonly meth: string
      readonly val: string
      readonly epoch: number
      /** That of the login. If it was revoked since: 'denied'. Nodes up to 0.3.1 send none. */
      readonly serial?: number
    }
  /** User, also a deleted one: is this address theirs? → boolean | null (no such user; an owner up to 0.3.7) */
  | ({ readonly kind: 'proof-find' } & Proved)
  /** The same, and if it is not, the user gives up the claim of its name. */
  | ({ readonly kind: 'proof-or-free' } & Proved)

/** The right code, and whose it is. */
export interface RightCode {
  readonly val: string
  /** Empty: the user has none. */
  readonly login: string
  readonly level: AuthLevel
  /** In which a unique name for the address must be claimed. */
  readonly epoch: number
  /** That of the account. Owners up to 0.3.30 name none. */
  readonly serial?: number
}

/** The last code that was sent for one purpose by one method. Only its hash is stored. */
interface SentCode {
  readonly val: string
  readonly hash: string
  readonly expiresAt: number
  /** Wrong answers so far. */
  readonly tries: number
  /** Codes since `since`, which limits how many may be guessed at and how much is sent. */
  readonly sent: number
  readonly since: number
  /** It is too long to be guessed, so wrong answers do not count. Owners up to 0.4.7 count them. */
  readonly isLong?: true
  /** The session that is using it, and until when it may, ms. */
  readonly held?: { readonly by: SessionId; readonly until: number }
}

/** Wrong answers to one short code. Above: no answer is right any more. */
const maxTries = 3
/** Short codes for one purpose and method in `windowMs`. Above: none is sent, or a long one for a password. */
const maxCodes = 5
const windowMs = 3_600_000
/** A user who is still asked for a code gets another one after this time. */
const resendMs = 60_000
/** So long a session has the right code to itself, ms. By then its reset has ended the code, or has failed. */
export const codeHeldMs = 10_000
/** Addresses that a user has proved. Above: refused. */
export const maxProved = 16
const lifetimeMs: Readonly<Record<CodePurpose, number>> = { proof: 86_400_000, reset: 900_000 }

export type CodeCreated = 'ok' | 'long' | 'too-many'
export type CodeChecked = { readonly val: string } | 'wrong' | 'spent' | 'none'

/** The addresses by which a user can be reached (protocol.md 8.5), and the codes that were sent to them. */
export class ProvedAddresses {
  #proved: readonly Proved[] = []
  #codes = new Map<string, SentCode>()
  dirty = false

  constructor(row: Row | undefined) {
    if (row === undefined) return
    const { proved, codes } = fromJsonRow(row.value) as {
      proved: Proved[]
      codes: [string, SentCode][]
    }
    this.#proved = proved
    this.#codes = new Map(codes)
  }

  get proved(): readonly Proved[] {
    return this.#proved
  }

  has(meth: string, val?: string): boolean {
    return this.#proved.some((it) => it.meth === meth && (val === undefined || it.val === val))
  }

  /**
   * A code is about to be sent. It replaces the one before, so a method has one address that is not proved yet.
   *
   * Strangers can ask for all short codes for a password, and spoil each by wrong answers. When none is left a long one is
   * sent, which they can neither spoil nor have replaced.
   */
  create(
    purpose: CodePurpose,
    { meth, val }: Proved,
    hash: string,
    now: number,
    longHash?: string,
  ): CodeCreated {
    const key = keyOf(purpose, meth)
    const before = this.#codes.get(key)
    const lifetime = lifetimeMs[purpose]
    const isFresh = before !== undefined && !areApart(before.expiresAt - lifetime, now, lifetime)
    if (isFresh && before.isLong) return before.hash === longHash ? 'long' : 'too-many'
    const isOld = before === undefined || areApart(before.since, now, windowMs)
    const [sent, since] = isOld ? [1, now] : [before.sent + 1, before.since]
    const code = { val, hash, expiresAt: now + lifetime, tries: 0, sent, since }
    if (sent <= maxCodes) {
      this.#set(key, code)
      return 'ok'
    }
    const stillWorks = isFresh && before.hash !== '' && !isSpoiled(before)
    if (longHash === undefined || stillWorks) return 'too-many'
    this.#set(key, { ...code, hash: longHash, isLong: true })
    return 'long'
  }

  /** A new account remembers where its first code is to go, in case none is sent. No answer is right until one is. */
  expect({ meth, val }: Proved, now: number): void {
    const expiresAt = now + lifetimeMs.proof
    const spent = { val, hash: 'unsent', expiresAt, tries: maxTries, sent: 0, since: now }
    this.#set(keyOf('proof', meth), spent)
  }

  /** The address that waits to be proved, if its last code was sent long enough ago to send another. */
  pending(meth: string, now: number): string | null {
    const code = this.#codes.get(keyOf('proof', meth))
    if (code === undefined || code.hash === '') return null
    return areApart(code.expiresAt - lifetimeMs.proof, now, resendMs) ? code.val : null
  }

  /** Somebody answers with a code. The right one can be sent again until it is used, but not while another session holds it. */
  check(
    { purpose, meth, hash, by }: Extract<CodeRequest, { kind: 'code-check' }>,
    now: number,
  ): CodeChecked {
    const key = keyOf(purpose, meth)
    const code = this.#codes.get(key)
    if (code === undefined || code.hash === '') return 'none'
    if (isSpoiled(code) || code.expiresAt <= now) return 'spent'
    if (code.hash !== hash) {
      if (!code.isLong) this.#set(key, { ...code, tries: code.tries + 1 })
      return 'wrong'
    }
    if (code.held !== undefined && code.held.by !== by && now < code.held.until) return 'spent'
    if (by !== undefined) this.#set(key, { ...code, held: { by, until: now + codeHeldMs } })
    return { val: code.val }
  }

  /** The user has proved an address that belongs to nobody else. False: there are too many. */
  add(proved: Proved): boolean {
    if (this.has(proved.meth, proved.val)) return true
    if (this.#proved.length >= maxProved) return false
    this.#proved = [...this.#proved, proved]
    this.#use('proof', proved.meth)
    this.dirty = true
    return true
  }

  /** Forgets an address. True: it was proved; false: a code was sent there; null: it is not known. */
  remove({ meth, val }: Proved): boolean | null {
    const wasProved = this.has(meth, val)
    const isSentTo = (purpose: CodePurpose): boolean =>
      this.#codes.get(keyOf(purpose, meth))?.val === val
    const wasPending = isSentTo('proof')
    if (wasPending) this.#use('proof', meth)
    // Perhaps somebody else reads what comes there, and that is why it goes.
    if (isSentTo('reset')) this.#use('reset', meth)
    this.#proved = this.#proved.filter((it) => it.meth !== meth || it.val !== val)
    this.dirty ||= wasProved || wasPending
    return wasProved ? true : wasPending ? false : null
  }

  /** The password has changed, so no code can change it again. */
  endResets(): void {
    for (const key of this.#codes.keys())
      if (key.startsWith('reset ')) this.#use('reset', key.slice(6))
  }

  /** The account is gone. */
  clear(): void {
    this.#proved = []
    this.#codes.clear()
    this.dirty = true
  }

  /** As the user sees them: `{get cred}`. */
  list(): Json[] {
    const done = this.#proved.map((it): Json => ({ ...it, done: true }))
    const pending = [...this.#codes].flatMap(([key, { val, hash }]) => {
      const meth = key.startsWith('proof ') ? key.slice(6) : ''
      // Who has proved an address may ask for another code; it stays theirs.
      const isPending = meth !== '' && hash !== '' && !this.has(meth, val)
      return isPending ? [{ meth, val } as Json] : []
    })
    return [...done, ...pending]
  }

  encode(): object {
    return { proved: this.#proved, codes: [...this.#codes] }
  }

  /** A code is of no use any more. How many were sent still counts. */
  #use(purpose: CodePurpose, meth: string): void {
    const key = keyOf(purpose, meth)
    const code = this.#codes.get(key)
    if (code === undefined || code.hash === '') return
    this.#set(key, { ...code, val: '', hash: '' })
  }

  #set(key: string, code: SentCode): void {
    this.#codes.set(key, code)
    this.dirty = true
  }
}

function isSpoiled({ isLong, tries }: SentCode): boolean {
  return !isLong && tries >= maxTries
}

function keyOf(purpose: CodePurpose, meth: string): string {
  return `${purpose} ${meth}`
}

/** Also if `then` is in the future: a clock that was ahead must keep nobody waiting until that day. */
function areApart(then: number, now: number, ms: number): boolean {
  return Math.abs(now - then) >= ms
}
