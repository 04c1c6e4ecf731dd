import { createHash, randomInt } from 'node:crypto'
import type { EntityResponse } from '../chat/ask.ts'
import { maxProved } from '../chat/proved-addresses.ts'
import type { CodePurpose, Proved, RightCode } from '../chat/proved-addresses.ts'
import type { SessionId } from '../chat/command.ts'
import { Unanswered } from '../edge/topics.ts'
import type { Topics } from '../edge/topics.ts'
import { uniqueNameKey } from '../ids/routing-key.ts'
import { userIdFromBytes } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock, Logger } from '../ports.ts'
import { AddressGate } from './address-gate.ts'
import { cardOf, refuseLesserLogin } from './accounts.ts'
import type { Person } from './check-secret.ts'
import { normalAddress } from './addresses.ts'
import type { Owed } from './owed.ts'
import { isRefusal, malformed, policyRefusal, refusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import type { CredBody, Maybe } from './schema.ts'
import { ownLimits } from './shared-limits.ts'
import type { SharedLimits } from './shared-limits.ts'
import { isInvitation } from './sign-up.ts'

/** A code on its way to somebody. */
export interface CodeMessage extends Proved {
  readonly purpose: CodePurpose
  readonly code: string
  /** BCP 47, as the client said in `{hi}`; perhaps empty. */
  readonly lang: string
}

/** The session that asks for a code: its language, and its network address. */
export interface CodeAsker {
  readonly lang: string
  readonly address: string
}

/** Brings codes to people, by e-mail and the like. */
export interface CodeSender {
  /** The methods that it knows: `email`, `tel`. */
  readonly methods: readonly string[]
  /**
   * Keeps a place for a message until the result is called. `network`: the address of whoever asked. Null: too many wait.
   * Missing: there is room for all.
   */
  hold?(meth: string, network: string): (() => void) | null
  /** Takes a message for which a place is held, and delivers it soon. */
  send(message: CodeMessage, network: string): void
  /** Messages that it has taken, and has neither delivered nor given up. Missing: it keeps none. */
  readonly open?: number
  /** The node stops: each message has one more attempt, without a pause. */
  hurry?(): void
}

export interface CodesDeps {
  readonly topics: Pick<Topics, 'ask' | 'order'>
  readonly clock: Clock
  readonly logger: Logger
  readonly sender: CodeSender
  /** Methods by which new users must prove an address. */
  readonly required: readonly string[]
  /** In development, every code is this one. Empty: codes are random. */
  readonly fixedCode: string
  /** Missing: no other process takes clients at this address. */
  readonly limits?: SharedLimits | undefined
  /** Missing: no stop waits for a code that is being made. */
  readonly owed?: Owed
}

/** Codes for one purpose to one e-mail address or phone number per hour and node, whoever asks. Above: none is sent. */
const codesPerHour = 20
/** Requests for a new password from one network address per minute. Above: 429. */
const resetsPerMinute = 10
/**
 * Strangers may guess 360 times a day at the password code of each address that they know. With six digits and a hundred
 * addresses they would have an account within a month. Tinode's page takes up to ten.
 */
const digits: Readonly<Record<CodePurpose, number>> = { proof: 6, reset: 9 }
/**
 * Guesses at a long code are not counted. Each costs a node the hash of a password, and even with 100,000 a second they have
 * less than a thousandth of the chance that the short codes give.
 */
export const longCodeDigits = 20
/** Claims of a name that are tried while it, or another of the user's, is being given up. Above: 503. */
const maxClaims = 3

/** Sends codes to the addresses of users, and takes their answers (protocol.md 8.5, 8.6). */
export class Codes {
  readonly #deps: CodesDeps
  readonly #resets: AddressGate
  readonly #targets: AddressGate

  /** `of`: both count against the same limits. */
  constructor(deps: CodesDeps, of?: Codes) {
    const { limits = ownLimits } = deps
    this.#deps = deps
    this.#resets = of ? of.#resets : new AddressGate(resetsPerMinute, 60, limits('resets'))
    this.#targets = of ? of.#targets : new AddressGate(codesPerHour, 3_600, limits('codes'))
  }

  /** The same for one request, whose `topics` have its deadline. */
  through(topics: CodesDeps['topics']): Codes {
    return new Codes({ ...this.#deps, topics }, this)
  }

  get required(): readonly string[] {
    return this.#deps.required
  }

  /**
   * The addresses that a new user brings: the first of each method, because a second code would replace the first. Methods
   * that are unknown here are ignored. `isForced`: those that are required may be missing.
   */
  given(credentials: readonly Maybe<CredBody>[], isForced: boolean): readonly Proved[] | Refusal {
    const found: Proved[] = []
    for (const credential of credentials) {
      const { meth, val } = credential ?? {}
      if (!meth || !this.#deps.sender.methods.includes(meth)) continue
      if (isInvitation({ meth, val })) continue
      const address = normalAddress(meth, val ?? '')
      if (address === null) return malformed(`cred.val is no address for ${meth}`, { what: meth })
      if (!found.some((it) => it.meth === meth)) found.push(address)
    }
    const missing = this.required.filter((meth) => !found.some((it) => it.meth === meth))
    if (missing.length === 0 || isForced) return found
    const reason = `a new account needs an address of each of these kinds: ${missing.join(', ')}`
    return policyRefusal(reason, { creds: missing })
  }

  /** Refuses addresses that somebody else has proved. */
  async refuseTaken(addresses: readonly Proved[], uid: UserId): Promise<Refusal | null> {
    for (const address of addresses) {
      const why = await this.#askHolder('proof-find', address, uid)
      if (why !== null) return why
    }
    return null
  }

  /** The holder of the name says whether the address is theirs: a node may have died between the claim and the proof. */
  async #askHolder(
    kind: 'proof-find' | 'proof-or-free',
    { meth, val }: Proved,
    uid: UserId,
  ): Promise<Refusal | null> {
    const { topics } = this.#deps
    const holder = await topics.ask(nameOf(meth, val), { kind: 'name-find' })
    if (holder === undefined) return refusal('no-owner')
    if (holder === null || holder === uid) return null
    const isTheirs = await topics.ask(holder as UserId, { kind, meth, val })
    if (isTheirs === undefined) return refusal('no-owner')
    return isTheirs === false ? null : refusal('taken', { what: meth })
  }

  /** `{set cred}`: sends a code to the address, or takes the answer to one. */
  async set(
    { uid, level, serial, limit }: Pick<Person, 'uid' | 'level' | 'serial' | 'limit'>,
    cred: CredBody,
    asker: CodeAsker,
  ): Promise<Refusal | null> {
    const meth = cred.meth ?? ''
    if (!this.#deps.sender.methods.includes(meth))
      return malformed(`meth is one of ${this.#deps.sender.methods.join(', ')}`)
    const card = await cardOf(this.#deps, uid)
    if (card === undefined) return refusal('no-owner')
    // A session that was revoked, and does not know it yet, could set a password by its address.
    if (card?.serial !== serial) return refusal('denied')
    const lesser = refuseLesserLogin({ level, limit }, card)
    if (lesser !== null) return lesser
    if (cred.resp) return this.confirm({ uid, serial }, meth, cred.resp)
    const address = normalAddress(meth, cred.val ?? '')
    if (address === null) return malformed(`val is no address for ${meth}`)
    return (await this.refuseTaken([address], uid)) ?? this.begin(uid, address, asker)
  }

  /** Sends a code that proves the address. */
  begin(uid: UserId, address: Proved, asker: CodeAsker): Promise<Refusal | null> {
    return this.#sendRationed(
      uid,
      { ...address, purpose: 'proof', lang: asker.lang },
      asker.address,
    )
  }

  /** The user cannot log in before they answer, and perhaps the last code was lost. */
  async again(uid: UserId, meth: string, asker: CodeAsker): Promise<void> {
    const val = await this.#deps.topics.ask(uid, { kind: 'code-pending', meth })
    if (typeof val === 'string') await this.begin(uid, { meth, val }, asker)
  }

  /** The user answers with the code: the address is theirs from now on. */
  async confirm(
    { uid, serial }: Pick<Person, 'uid' | 'serial'>,
    meth: string,
    code: string,
  ): Promise<Refusal | null> {
    for (let tries = 0; tries < maxClaims; tries++) {
      const right = await this.#check(uid, 'proof', meth, code)
      if (isRefusal(right)) return right
      const { val, epoch } = right
      const claim = { kind: 'name-claim', holder: uid, epoch } as const
      const claimed = await this.#deps.topics.order(nameOf(meth, val), claim)
      if (claimed instanceof Unanswered) return refusal(claimed.why)
      if (claimed !== 'ok') {
        // Only who has the right code ends the claim of another, or anybody could disturb a proof.
        const why = await this.#askHolder('proof-or-free', { meth, val }, uid)
        if (why !== null) return why
        continue
      }
      const proof = { kind: 'proof-add', meth, val, epoch, serial } as const
      const added = await this.#deps.topics.order(uid, proof)
      if (added instanceof Unanswered) return refusal(added.why)
      if (added === 'ok') return null
      if (added === 'denied' || added === null) return refusal('denied')
      if (added !== 'stale')
        return policyRefusal(`an account has at most ${maxProved} proved addresses`)
    }
    return refusal('no-owner')
  }

  /**
   * `{login reset}`: sends a code to the address, if somebody has proved it. Whoever asks gets the same
   * answer at once, so it does not tell who has an account.
   */
  beginReset(text: string, network: string, lang: string): Refusal | null {
    const [scheme = '', meth = '', ...rest] = text.split(':')
    if (scheme !== 'basic' || !this.#deps.sender.methods.includes(meth)) {
      return refusal('not-implemented')
    }
    const address = normalAddress(meth, rest.join(':'))
    if (address === null) return malformed(`this is no address for ${meth}`)
    const { clock, logger, owed } = this.#deps
    if (!this.#resets.admits(network, clock.monotonic())) return refusal('rate-limited')
    const sent = this.#sendReset(address, network, lang)
    const ended = owed?.until(sent, { request: 'code-create', entity: '' }) ?? sent
    ended.catch((error: unknown) => {
      logger.error({ error: String(error) }, 'a code for a new password could not be sent')
    })
    return null
  }

  async #sendReset(address: Proved, network: string, lang: string): Promise<void> {
    const uid = await this.#deps.topics.ask(nameOf(address.meth, address.val), {
      kind: 'name-find',
    })
    if (typeof uid !== 'string') return
    await this.#sendRationed(uid as UserId, { ...address, purpose: 'reset', lang }, network)
  }

  /**
   * The user of an address who answers with the code for a new password: `code:method:address`. Two resets at once would
   * set their passwords by turns, so other sessions than `by` are refused for a while.
   */
  async whoResets(text: string, by: SessionId): Promise<(RightCode & { uid: UserId }) | Refusal> {
    const [code = '', meth = '', ...rest] = text.split(':')
    const isOffered = this.#deps.sender.methods.includes(meth)
    const address = isOffered ? normalAddress(meth, rest.join(':')) : null
    if (address === null) return refusal('auth-failed', { what: 'auth' })
    const holder = await this.#deps.topics.ask(nameOf(meth, address.val), { kind: 'name-find' })
    if (holder === undefined) return refusal('no-owner')
    // An unknown address takes the same steps as a wrong code. Only the commit that counts the guess is missing.
    const uid = typeof holder === 'string' ? (holder as UserId) : nobodyAt(address)
    const right = await this.#check(uid, 'reset', meth, code, by)
    if (isRefusal(right)) {
      return right.error === 'no-owner' ? right : refusal('auth-failed', { what: 'auth' })
    }
    return { ...right, uid }
  }

  async #check(
    uid: UserId,
    purpose: CodePurpose,
    meth: string,
    code: string,
    by?: SessionId,
  ): Promise<RightCode | Refusal> {
    const hash = hashOf(uid, purpose, meth, code.trim())
    const order = { kind: 'code-check', purpose, meth, hash, ...(by && { by }) } as const
    const checked = await this.#deps.topics.order(uid, order)
    if (checked instanceof Unanswered) return refusal('no-owner')
    if (isRightCode(checked)) return checked
    if (checked === 'wrong') return refusal('wrong-code')
    if (checked !== 'spent') return refusal('not-found')
    return policyRefusal('this code has expired, or was wrong too often; ask for another')
  }

  /**
   * Nobody can have an address flooded with codes, not even by many accounts. Its ration comes first, because a code that
   * is stored can be guessed at. A code that the account refuses does not count, or one account could use it up.
   * The place in the line comes first, too: a stored code ends the one before, and no other replaces a long one. So it must be sent.
   */
  async #sendRationed(
    uid: UserId,
    message: Omit<CodeMessage, 'code'>,
    network: string,
  ): Promise<Refusal | null> {
    const target = `${message.purpose} ${message.meth}:${message.val}`
    const { sender, clock } = this.#deps
    const leave = sender.hold?.(message.meth, network)
    if (leave === null) return refusal('queue-full')
    try {
      if (!this.#targets.admits(target, clock.monotonic())) return refusal('rate-limited')
      const why = await this.#send(uid, message, network)
      if (why?.error === 'rate-limited' || why?.error === 'denied') this.#targets.giveBack(target)
      return why
    } finally {
      leave?.()
    }
  }

  /** For a password the account chooses between a short code and a long one. */
  async #send(
    uid: UserId,
    message: Omit<CodeMessage, 'code'>,
    network: string,
  ): Promise<Refusal | null> {
    const { purpose, meth, val } = message
    const { fixedCode, topics, sender } = this.#deps
    const short = fixedCode || randomDigits(digits[purpose])
    const long = fixedCode || randomDigits(longCodeDigits)
    const hashes = {
      hash: hashOf(uid, purpose, meth, short),
      ...(purpose === 'reset' && { longHash: hashOf(uid, purpose, meth, long) }),
    }
    const created = await topics.order(uid, { kind: 'code-create', purpose, meth, val, ...hashes })
    if (created instanceof Unanswered) return refusal(created.why)
    if (created === 'too-many') return refusal('rate-limited')
    if (created !== 'ok' && created !== 'long') return refusal('denied')
    sender.send({ ...message, code: created === 'long' ? long : short }, network)
    return null
  }
}

function randomDigits(length: number): string {
  return Array.from({ length }, () => randomInt(10)).join('')
}

function isRightCode(answer: EntityResponse): answer is RightCode {
  return typeof answer === 'object' && answer !== null && 'epoch' in answer
}

function nameOf(meth: string, val: string): string {
  return uniqueNameKey(`${meth}:${val}`)
}

/** What is stored of a code. */
function hashOf(uid: UserId, purpose: CodePurpose, meth: string, code: string): string {
  const text = `flotilla code ${uid} ${purpose} ${meth} ${code}`
  return createHash('sha256').update(text).digest('hex').slice(0, 32)
}

/** An id that no account has. */
function nobodyAt({ meth, val }: Proved): UserId {
  return userIdFromBytes(createHash('sha256').update(`${meth}:${val}`).digest().subarray(0, 8))
}
