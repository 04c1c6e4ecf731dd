import type { Clock, Logger } from '../ports.ts'
import type { HttpRoute } from '../session/http-route.ts'
import type { LoginProviders, ProvedLogin } from '../session/login-providers.ts'
import { refusal } from '../session/refusal.ts'
import type { Refusal } from '../session/refusal.ts'
import { JwtLogins } from './jwt-logins.ts'
import { OpenIdLogin, openIdPath } from './openid-login.ts'
import type { OpenIdDeps } from './openid-login.ts'
import { RestLogins } from './rest-logins.ts'
import type { OpenIdSettings, ProviderSettings } from './settings.ts'

type Check = (secret: Buffer, address: string) => Promise<ProvedLogin | Refusal>

/** The login schemes `jwt` and `rest`, as far as they are configured. */
export class Providers implements LoginProviders {
  readonly schemes: readonly string[]
  readonly #checks: ReadonlyMap<string, Check>

  readonly #openid: OpenIdSettings | undefined
  readonly #deps: Omit<OpenIdDeps, 'admit'>

  constructor(settings: ProviderSettings, deps: { clock: Clock; logger: Logger }) {
    this.#openid = settings.openid
    this.#deps = deps
    const checks: [string, Check][] = []
    const { jwt = [], rest } = settings
    if (jwt.length > 0) {
      const logins = new JwtLogins(jwt, deps.clock, deps.logger)
      checks.push(['jwt', (secret) => logins.check(secret)])
    }
    if (rest !== undefined) {
      const logins = new RestLogins(rest, deps.clock, deps.logger)
      checks.push(['rest', (secret, address) => logins.check(secret, address)])
    }
    this.#checks = new Map(checks)
    this.schemes = [...this.#checks.keys()]
  }

  /** What the chat page says of logins with OpenID Connect. Undefined: there are none. */
  get signIn(): { readonly name: string; readonly address: string } | undefined {
    if (this.#openid === undefined) return undefined
    const { name, source, page } = this.#openid
    return { name: name ?? source, address: page + openIdPath }
  }

  /** What the chat page needs for logins with OpenID Connect. */
  routes(admit: OpenIdDeps['admit']): readonly HttpRoute[] {
    if (this.#openid === undefined) return []
    return new OpenIdLogin(this.#openid, { ...this.#deps, admit }).routes
  }

  async check(scheme: string, secret: Buffer, address: string): Promise<ProvedLogin | Refusal> {
    return this.#checks.get(scheme)?.(secret, address) ?? refusal('unknown-scheme')
  }
}
