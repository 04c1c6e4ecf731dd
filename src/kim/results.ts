import type { ProtocolServices } from '../session/client-protocol.ts'
import type { KimAccounts } from './accounts.ts'
import type { BacklogMemory } from './backlog.ts'
import { bodies, encodeBody } from './bodies.ts'
import { statuses } from './packets.ts'
import type { KimTokens } from './tokens.ts'

export interface KimClientDeps extends ProtocolServices {
  readonly accounts: KimAccounts
  readonly backlogs: BacklogMemory
  readonly tokens: KimTokens
  /** The largest packet that is carried out, bytes. */
  readonly maxPacketBytes: number
}

/** What a request came to: a status, and the body of the answer. */
export interface KimResult {
  readonly status: number
  readonly body?: Buffer
  /** Runs when the answer was sent. */
  readonly sent?: () => void
}

export function failed(status: number, text: string): KimResult {
  return { status, body: encodeBody(bodies.error, { message: text }) }
}

/**
 * The status for a code of the session. Null: nobody knows whether it was done. Then the client gets no
 * answer, because after one it would send the request again.
 */
export function kimResultOf(code: number, changes: boolean): KimResult | null {
  if (code < 300) return { status: statuses.ok }
  if (code >= 500 && code !== 503 && changes) return null
  if (code >= 500 || code === 429) return failed(statuses.failed, 'not now')
  if (code === 404) return failed(statuses.noDestination, 'there is no such account or group')
  if (code === 403 || code === 401) return failed(statuses.unauthorized, 'you may not do that')
  return failed(statuses.malformed, 'that cannot be done')
}

/** Why a login was refused. After "not allowed" clients ask people for another account. */
export function loginStatusOf(code: number): number {
  return code >= 500 || code === 429 ? statuses.failed : statuses.unauthorized
}
