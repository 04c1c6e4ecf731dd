import type { IncomingMessage } from 'node:http'
import type { ClientAuth, Configuration, IDToken } from 'openid-client'
import type { Json } from '../chat/command.ts'
import { errors } from '../errors.ts'
import { SeldomLines } from '../limits.ts'
import type { Clock, Logger } from '../ports.ts'
import type { HttpCall, HttpRoute } from '../session/http-route.ts'
import type { ProvedLogin } from '../session/login-providers.ts'
import { isRefusal } from '../session/refusal.ts'
import type { Refusal } from '../session/refusal.ts'
import { provedBy } from './jwt-logins.ts'
import { LoginPlaces, otherSystem } from './other-system.ts'
import type { OpenIdSettings } from './settings.ts'

/** Where people are sent to log in, and where the other system sends them back. */
export const openIdPath = '/login/openid'
const backPath = `${openIdPath}/back`
const scriptPath = `${openIdPath}/done.js`
const cookie = 'flotilla-openid'
/** How long people may take at the other system, s. */
const patienceS = 600
/** How long the other system may take to answer this node, s. Above: that request has failed. */
const answerS = 10
const notNow = 'The chat cannot let you in at the moment.'

/** Keeps the login where the chat page looks for it, and opens the page. Chats of an unknown user are not this one's (web/one-user.js). */
const script = (base: string): string => `const { login, chat } = document.body.dataset
localStorage.setItem('kept-for', localStorage.getItem('kept-for') ?? 'unknown')
localStorage.setItem('auth-token', login)
localStorage.setItem('keep-logged-in', 'true')
location.replace('${base}/' + (chat ? '#/' + chat : ''))
`

/** What only the browser knows that began. */
interface Begun {
  readonly verifier: string
  readonly state: string
  readonly nonce: string
  /** To which a link has led the person, or ''. The page opens it after the login. */
  readonly chat?: string
}

export interface OpenIdDeps {
  /** The params of a login, with a token; or why the user is not let in. */
  admit(proved: ProvedLogin): Promise<{ readonly [key: string]: Json } | Refusal>
  readonly clock: Clock
  readonly logger: Logger
}

/** Logs people in to the chat page with OpenID Connect: authorization code with PKCE. */
export class OpenIdLogin {
  readonly routes: readonly HttpRoute[]
  readonly #settings: OpenIdSettings
  readonly #deps: OpenIdDeps
  readonly #lines: SeldomLines
  /** The path below which browsers see this node, or ''. A proxy takes it off their requests. */
  readonly #base: string
  /** Loaded at the start: a package that Node once could not open, for lack of descriptors, stays missing. */
  readonly #library = import('openid-client')
  readonly #fetch = otherSystem(answerS * 1_000)
  readonly #places = new LoginPlaces()
  #found: Promise<Configuration> | undefined

  constructor(settings: OpenIdSettings, deps: OpenIdDeps) {
    this.#settings = settings
    this.#deps = deps
    this.#lines = new SeldomLines(deps.clock)
    this.#base = new URL(settings.page).pathname.replace(/\/$/, '')
    const route = (path: string, handle: HttpRoute['handle']): HttpRoute => {
      return { path, methods: ['GET'], needsKey: false, handle }
    }
    this.routes = [
      route(openIdPath, (call) => this.#guarded(call, () => this.#begin(call))),
      route(backPath, (call) => this.#guarded(call, () => this.#end(call))),
      route(scriptPath, ({ response }) => {
        response
          .writeHead(200, { 'content-type': 'text/javascript; charset=utf-8' })
          .end(script(this.#base))
      }),
    ]
  }

  async #begin(call: HttpCall): Promise<void> {
    const openid = await this.#library
    const begun: Begun = {
      verifier: openid.randomPKCECodeVerifier(),
      state: openid.randomState(),
      nonce: openid.randomNonce(),
      chat: chatOf(call),
    }
    const to = openid.buildAuthorizationUrl(await this.#configuration(), {
      redirect_uri: this.#settings.page + backPath,
      scope: this.#settings.scope ?? 'openid profile',
      code_challenge: await openid.calculatePKCECodeChallenge(begun.verifier),
      code_challenge_method: 'S256',
      state: begun.state,
      nonce: begun.nonce,
    })
    const kept = Buffer.from(JSON.stringify(begun)).toString('base64url')
    call.response
      .writeHead(302, {
        ...headers,
        location: to.href,
        'set-cookie': this.#cookie(kept, patienceS),
      })
      .end()
  }

  async #end(call: HttpCall): Promise<void> {
    const { request, response } = call
    const begun = begunIn(request)
    if (begun === null)
      return this.#refuse(call, 400, 'This login was not begun here, or took too long.')
    const openid = await this.#library
    const here = new URL(this.#settings.page + (request.url ?? ''))
    const configuration = await this.#configuration()
    // Anybody can make up a cookie and a code.
    const tokens = await this.#places.with(call.address, () =>
      openid.authorizationCodeGrant(configuration, here, {
        pkceCodeVerifier: begun.verifier,
        expectedState: begun.state,
        expectedNonce: begun.nonce,
        idTokenExpected: true,
      }),
    )
    if (tokens === null) return this.#refuse(call, 503, notNow)
    const claims = await this.#named(tokens.claims()!, tokens.access_token)
    const login = await this.#deps.admit(provedBy(this.#settings.source, claims))
    if (isRefusal(login)) {
      return errors[login.error].ctrl < 500
        ? this.#refuse(call, 403, 'You may not use this chat.')
        : this.#refuse(call, 503, notNow)
    }
    const { token, expires } = login
    const kept = JSON.stringify({ token, expires: new Date(Number(expires)).toISOString() })
    response.writeHead(200, { ...headers, 'set-cookie': this.#cookie('', 0) })
    response.end(
      page(
        `<body data-login="${kept.replaceAll('"', '&quot;')}" data-chat="${chatOf(call)}"><script src="${this.#base}${scriptPath}"></script>`,
      ),
    )
  }

  /** By the standard, name and picture come from UserInfo, and need not be in the ID token. */
  async #named(claims: IDToken, accessToken: string): Promise<IDToken> {
    if (claims['name']) return claims
    const { name, preferred_username, picture } = {
      ...claims,
      ...(await this.#userInfo(claims.sub, accessToken)),
    } as IDToken
    return { ...claims, name: name || preferred_username, picture }
  }

  /** Nobody is kept out for lack of a name. */
  async #userInfo(sub: string, accessToken: string): Promise<object> {
    const [openid, configuration] = await Promise.all([this.#library, this.#configuration()])
    if (configuration.serverMetadata().userinfo_endpoint === undefined) return {}
    try {
      return await openid.fetchUserInfo(configuration, accessToken, sub)
    } catch (error) {
      this.#deps.logger.warn(
        faultOf(error),
        'UserInfo of OpenID Connect failed: a new user may get no name',
      )
      return {}
    }
  }

  /** Whoever comes back with something wrong may begin again; the log says what it was. */
  async #guarded(call: HttpCall, work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (error) {
      const { AuthorizationResponseError } = await this.#library
      if (error instanceof AuthorizationResponseError && error.error === 'access_denied') {
        if (this.#lines.isDue('refused'))
          this.#deps.logger.info(
            faultOf(error),
            'a login by OpenID Connect was cancelled or refused',
          )
        return this.#refuse(call, 403, 'The login was cancelled or refused.')
      }
      // The code is of the library or of Node. By it, nonsense of strangers hides no outage.
      if (this.#lines.isDue((error as NodeJS.ErrnoException).code))
        this.#deps.logger.warn(faultOf(error), 'a login by OpenID Connect failed')
      this.#refuse(call, 502, 'The login did not succeed.')
    }
  }

  /** Asked for again after a failure. */
  #configuration(): Promise<Configuration> {
    const { issuer, clientId, clientSecret } = this.#settings
    this.#found ??= this.#library.then((openid) => {
      const url = new URL(issuer)
      const options = url.protocol === 'http:' ? { execute: [openid.allowInsecureRequests] } : {}
      const auth = clientSecret
        ? asOffered(openid.ClientSecretPost(clientSecret), openid.ClientSecretBasic(clientSecret))
        : openid.None()
      const way = { timeout: answerS, [openid.customFetch]: this.#fetch }
      return openid.discovery(url, clientId, clientSecret, auth, { ...options, ...way })
    })
    this.#found.catch(() => (this.#found = undefined))
    return this.#found
  }

  #refuse(call: HttpCall, status: number, says: string): void {
    const chat = chatOf(call)
    const again = `<a href="${this.#base}${openIdPath}${chat && `?chat=${chat}`}">Try again</a>`
    call.response.writeHead(status, headers).end(page(`<p>${says} ${again}</p>`))
  }

  #cookie(value: string, maxAgeS: number): string {
    const secure = this.#settings.page.startsWith('https:') ? '; Secure' : ''
    return `${cookie}=${value}; Path=${this.#base}${openIdPath}; Max-Age=${maxAgeS}; HttpOnly; SameSite=Lax${secure}`
  }
}

/** The secret goes in the form, unless the other system says that it takes it only in the header. */
function asOffered(inForm: ClientAuth, inHeader: ClientAuth): ClientAuth {
  return (server, ...request) => {
    const offered = server.token_endpoint_auth_methods_supported ?? []
    const isHeaderOnly =
      offered.includes('client_secret_basic') && !offered.includes('client_secret_post')
    return (isHeaderOnly ? inHeader : inForm)(server, ...request)
  }
}

/** How another system says what is wrong (RFC 6749). */
interface OAuthError {
  readonly error?: string
  readonly error_description?: string
}

/** For the log. The other system gives its reason in its answer, or in a challenge of `WWW-Authenticate`. */
function faultOf(error: unknown): object {
  const { cause } = error as Error
  const said = (Array.isArray(cause) ? cause[0]?.parameters : error) as OAuthError | undefined
  const status = cause instanceof Response ? cause.status : undefined
  return {
    error: String(error),
    cause: cause instanceof Error ? cause.message : '',
    answer: { error: said?.error, error_description: said?.error_description, status },
    cure: issuerCureFor(cause),
  }
}

/** The library only says that the two differ. Often it is by a slash, or by the name behind a proxy. */
function issuerCureFor(cause: unknown): string | undefined {
  const { attribute, body } = (cause ?? {}) as { attribute?: string; body?: { issuer?: string } }
  if (attribute !== 'issuer') return undefined
  return `the other system calls itself ${JSON.stringify(body?.issuer)}: write that as openid.issuer, or change it there`
}

const headers = {
  'content-type': 'text/html; charset=utf-8',
  'cache-control': 'no-store',
  'content-security-policy': "default-src 'none'; script-src 'self'; frame-ancestors 'none'",
  'referrer-policy': 'no-referrer',
} as const

function page(body: string): string {
  return `<!doctype html><html lang="en"><meta charset="utf-8"><title>Login</title>${body}</html>`
}

/** The chat of this login, or ''. It is written into pages, and others choose it: so only what a name may hold. */
function chatOf({ path, query, request }: HttpCall): string {
  const chat = path === openIdPath ? query.get('chat') : begunIn(request)?.chat
  return typeof chat === 'string' && /^[\w-]{1,64}$/.test(chat) ? chat : ''
}

function begunIn({ headers: { cookie: all = '' } }: IncomingMessage): Begun | null {
  const found = new RegExp(`(?:^|; )${cookie}=([\\w-]+)`).exec(all)?.[1]
  if (found === undefined) return null
  try {
    return JSON.parse(Buffer.from(found, 'base64url').toString('utf8')) as Begun
  } catch {
    return null // not written here
  }
}
