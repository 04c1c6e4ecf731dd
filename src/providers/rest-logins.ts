import type { Json } from '../chat/command.ts'
import { errors } from '../errors.ts'
import type { ErrorCode } from '../errors.ts'
import { parseUserId } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { SeldomLines } from '../limits.ts'
import type { Clock, Logger } from '../ports.ts'
import type { ProvedLogin } from '../session/login-providers.ts'
import { policyRefusal, refusal } from '../session/refusal.ts'
import type { Refusal } from '../session/refusal.ts'
import { LoginPlaces, otherSystem } from './other-system.ts'
import type { RestSettings } from './settings.ts'

/** How long the service may take, ms. */
const answerMs = 3_000
/** Largest answer that is read, bytes. */
const maxAnswerBytes = 256 * 1024

/** What Tinode's `rest` services answer (protocol.md 8.1). Null counts as left out, as it does there. */
interface RestAnswer {
  readonly err?: string | null
  /** Many services say this for `err`. */
  readonly error?: string | null
  readonly rec?: {
    readonly uid?: string
    readonly tags?: unknown
    readonly state?: string
  } | null
  readonly newacc?: { readonly public?: Json } | null
}

/** The words of `err`. Others count as a fault of the service. */
const refusals: Readonly<Record<string, ErrorCode>> = {
  malformed: 'malformed',
  failed: 'auth-failed',
  credentials: 'auth-failed',
  expired: 'auth-failed',
  'not found': 'auth-failed',
  denied: 'denied',
  policy: 'policy',
  unsupported: 'not-implemented',
  'duplicate value': 'taken',
}

/** Lets a service of the operator check secrets, as Tinode's scheme `rest` does. */
export class RestLogins {
  readonly #settings: RestSettings
  readonly #logger: Logger
  readonly #lines: SeldomLines
  readonly #fetch = otherSystem(answerMs, maxAnswerBytes)
  readonly #places = new LoginPlaces()

  constructor(settings: RestSettings, clock: Clock, logger: Logger) {
    this.#settings = settings
    this.#logger = logger
    this.#lines = new SeldomLines(clock)
  }

  /** The service names the user, or lets a new account begin and is told its id. */
  async check(secret: Buffer, address: string): Promise<ProvedLogin | Refusal> {
    const said = { secret: secret.toString('base64'), addr: address }
    const answer = await this.#places.with(address, () => this.#ask('auth', said))
    if (answer === null) return refusal('provider-away')
    if ('error' in answer) return answer
    const rec = answer.rec ?? {}
    const { newacc } = answer
    const isDisabled = ['suspended', 'susp', 'deleted', 'del'].includes(rec.state ?? '')
    if (rec.uid) {
      const uid = parseUserId(`usr${rec.uid}`)
      if (uid !== null) return { uid, isDisabled }
      return this.#nonsense('rec.uid must be the id of a user here without "usr", as LELEQHDWbgY')
    }
    if (!newacc) return this.#nonsense('it names neither a user nor a new account')
    const tags = rec.tags ?? []
    if (!Array.isArray(tags) || !tags.every((tag) => typeof tag === 'string'))
      return this.#nonsense('its tags are no list of texts')
    const profile = {
      ...(newacc.public === undefined ? {} : { public: newacc.public }),
      tags,
    }
    return { profile, isDisabled, link: (uid) => this.#link(said, uid) }
  }

  /** Null: the service knows the new user now. */
  async #link(said: object, uid: UserId): Promise<Refusal | null> {
    const rec = { uid: uid.slice(3), authlvl: 'auth' }
    const answer = await this.#ask('link', { ...said, rec })
    return 'error' in answer ? answer : null
  }

  async #ask(endpoint: string, said: object): Promise<Omit<RestAnswer, 'err' | 'error'> | Refusal> {
    const { url, useSeparateEndpoints = false, headers = {} } = this.#settings
    const to = useSeparateEndpoints ? `${url.replace(/\/$/, '')}/${endpoint}` : url
    try {
      const answer = await this.#fetch(to, {
        method: 'POST',
        headers: { 'content-type': 'application/json', ...headers },
        body: JSON.stringify({ endpoint, ...said }),
      })
      if (!answer.ok) return this.#nonsense(`it answered ${answer.status}`)
      const { err, error: otherErr, ...found } = (await answer.json()) as RestAnswer
      const word = err || otherErr
      if (!word) return found
      const error = Object.hasOwn(refusals, word) ? refusals[word] : undefined
      if (error === undefined) return this.#nonsense(`it answered ${JSON.stringify(word)}`)
      if (error !== 'policy') return refusal(error, whyOf(error))
      return policyRefusal('a rule of the system that knows this login forbids it')
    } catch (error) {
      return this.#nonsense(String(error))
    }
  }

  /** It may be well again in a moment, so the client keeps its secret. */
  #nonsense(why: string): Refusal {
    if (this.#lines.isDue('nonsense'))
      this.#logger.warn({ why }, 'the login service gave no usable answer')
    return refusal('provider-away')
  }
}

function whyOf(error: ErrorCode): { readonly what: string } | undefined {
  return errors[error].ctrl === 401 ? { what: 'auth' } : undefined
}
