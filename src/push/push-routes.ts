import type { Device } from '../chat/devices.ts'
import { hasLogin } from '../config/url-password.ts'
import { timeText } from '../edge/times.ts'
import type { Topics } from '../edge/topics.ts'
import { Unanswered } from '../edge/topics.ts'
import { errors } from '../errors.ts'
import type { ErrorCode } from '../errors.ts'
import { isPublic } from '../hooks/http-sender.ts'
import type { Clock } from '../ports.ts'
import { claimDevice, despiteClocks } from '../session/devices.ts'
import type { HttpCall, HttpRoute } from '../session/http-route.ts'
import { readMessageBody } from '../session/message-body.ts'
import { isRefusal } from '../session/refusal.ts'
import { isIP } from 'node:net'

const maxBodyBytes = 8 * 1024
const bodyBounds = { maxBytes: maxBodyBytes, maxSkippedBytes: maxBodyBytes }
const maxEndpoint = 1_024
const maxLang = 35
/** An uncompressed point of P-256, and 16 random bytes (RFC 8291), base64url. */
const keyForm = /^[A-Za-z0-9_-]{87}=?$/
const authForm = /^[A-Za-z0-9_-]{22}(==)?$/

export interface PushRoutesDeps {
  readonly topics: Pick<Topics, 'order'>
  readonly clock: Clock
  /** By which browsers subscribe, base64url. */
  readonly publicKey: string
  readonly allowsPrivate: boolean
}

/** What browsers need for Web Push: the key of this cluster, and where to leave their subscription. */
export function pushRoutes(deps: PushRoutesDeps): HttpRoute[] {
  return [
    {
      path: '/v0/push/key',
      methods: ['GET'],
      needsKey: false,
      handle: (call) => answer(call, deps, 200, { key: deps.publicKey }),
    },
    {
      path: '/v0/push/subscription',
      methods: ['POST', 'DELETE'],
      needsKey: true,
      handle: (call) => subscribe(call, deps),
    },
  ]
}

async function subscribe(call: HttpCall, deps: PushRoutesDeps): Promise<void> {
  const refuse = (error: ErrorCode): void => answer(call, deps, errors[error].ctrl, {}, error)
  // Whoever sends slowly may have lost the login meanwhile.
  const body = await readMessageBody(call, bodyBounds, () => {}).catch(() => null)
  if (body === null) return // its connection has broken
  const who = await call.who()
  if (who === null) return refuse('auth-required')
  if (isRefusal(who)) return refuse(who.error)
  if (body.kind !== 'message') return refuse('too-large')
  const device = deviceIn(body.bytes.toString('utf8'), deps)
  if (device === null) return refuse('malformed')
  const isRemoval = call.request.method === 'DELETE'
  // A removal carries no time. If it is held up, it may end a later subscription; but no wrong clock keeps one alive.
  const done = await (isRemoval
    ? deps.topics.order(who.uid, { kind: 'device-remove', id: device.id })
    : claimDevice(despiteClocks(deps.topics, deps.clock), who, device))
  if (done instanceof Unanswered) return refuse(done.why)
  if (done === 'taken') return refuse(done)
  if (done === null) return refuse('denied') // the account is suspended, or the login was revoked just now
  answer(call, deps, 200, {})
}

/** Reads what `PushSubscription.toJSON()` gives, and `lang`. Null: it is something else, or names a private address. */
export function deviceIn(
  json: string,
  { allowsPrivate, clock }: Pick<PushRoutesDeps, 'allowsPrivate' | 'clock'>,
): Device | null {
  let said: unknown
  try {
    said = JSON.parse(json)
  } catch {
    return null
  }
  const { endpoint, keys, lang } = (said ?? {}) as Record<string, unknown>
  if (typeof endpoint !== 'string' || endpoint.length > maxEndpoint) return null
  const url = URL.canParse(endpoint) ? new URL(endpoint) : null
  if (url === null || !(url.protocol === 'https:' || (allowsPrivate && url.protocol === 'http:')))
    return null
  if (hasLogin(url)) return null
  const host = url.hostname.replace(/^\[|\]$/g, '')
  if (!allowsPrivate && isIP(host) !== 0 && !isPublic(host)) return null
  const { p256dh, auth } = (keys ?? {}) as Record<string, unknown>
  if (typeof p256dh !== 'string' || !keyForm.test(p256dh)) return null
  if (typeof auth !== 'string' || !authForm.test(auth)) return null
  return {
    id: endpoint,
    keys: { p256dh, auth },
    platform: 'web',
    lang: typeof lang === 'string' ? lang.slice(0, maxLang) : '',
    at: clock.now(),
    sid: '',
  }
}

/** `ctrl` as in every other answer by HTTP (protocol.md 10). */
function answer(
  { response }: HttpCall,
  { clock }: PushRoutesDeps,
  code: number,
  params: Readonly<Record<string, string>>,
  error?: ErrorCode,
): void {
  const text = error === undefined ? 'ok' : errors[error].text
  const why = error === undefined ? params : { ...params, error }
  const body = JSON.stringify({ ctrl: { code, text, params: why, ts: timeText(clock.now()) } })
  const headers = { 'content-type': 'application/json', 'cache-control': 'no-store' }
  response.writeHead(code, headers).end(body)
}
