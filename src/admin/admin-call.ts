import { request } from 'node:http'
import type { Agent, ClientRequest } from 'node:http'
import { splitAddress } from '../config/address.ts'
import { allowEarlyAnswers } from '../tcp/early-answer.ts'
import { gatewayStatuses } from '../tcp/gateway-statuses.ts'
import { afterLookup, machineTimers, sharedLookup } from '../tcp/name-lookups.ts'
import { answerAtUpgrade } from '../tcp/switched-protocol.ts'
import { parseKeepingNumbers } from '../wire/exact-numbers.ts'

/** One request to the admin address of a node. */
export interface AdminCall {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE'
  readonly path: string
  /** Bytes are sent as they are, anything else as JSON. */
  readonly body?: unknown
  /** Keeps connections for later calls. Missing: there is one for each. */
  readonly agent?: Agent | undefined
  readonly adminToken?: string | undefined
  /** Who asks, for the audit log. */
  readonly operator?: string | undefined
  /** The same again is a repetition of this call. */
  readonly key?: string | undefined
  /** Begins when the name has been looked up, and anew with each `stepBytes` of the reply. */
  readonly timeoutMs: number
}

export interface AdminReply {
  readonly code: number
  /** Parsed JSON, or the text when it is none. Null if the reply is bytes. */
  readonly body: unknown
  readonly bytes: Buffer
  /** Where the next part of the answer begins. Null: there is none. */
  readonly next: string | null
  /**
   * The cluster's name, which comes with a 401. Whoever has the secret can then derive the admin
   * token.
   */
  readonly realm: string | null
}

/** Where an answer goes on that did not fit into one reply. */
export const nextHeader = 'x-flotilla-next'
const bytesType = 'application/octet-stream'

/** The longest reply that is read. No node sends a longer one. */
export const maxReplyBytes = 16 * 1024 * 1024
/** A reply that brings so much within the time of the call is on its way, bytes. */
const stepBytes = 16 * 1024
/** A call may have many minutes, for a slow line. So often it asks whether the node lives, and so long it waits for that, ms. */
const lifeMs = { every: 100_000, within: 90_000 } as const
/** After so much silence TCP probes the connection, ms. Then no NAT or firewall forgets it, and one that is dead ends. */
const keepAliveMs = 15_000

/** Resolves with any reply, whatever its status. Rejects when none comes in time; only the caller knows whether it may ask again. */
export function adminCall(address: string, call: AdminCall): Promise<AdminReply> {
  const { host, port } = splitAddress(address)
  const { method, path, timeoutMs, adminToken, operator, key } = call
  const isBytes = call.body instanceof Uint8Array
  const body = call.body === undefined || isBytes ? call.body : JSON.stringify(call.body)
  const headers = {
    ...(adminToken === undefined ? {} : { authorization: `Bearer ${adminToken}` }),
    ...(operator === undefined ? {} : { 'x-flotilla-operator': operator }),
    ...(key === undefined ? {} : { 'idempotency-key': key }),
    ...(body === undefined ? {} : { 'content-type': isBytes ? bytesType : 'application/json' }),
  }
  return new Promise((resolve, reject) => {
    let beginAnew: () => void
    const sent = request(
      { host, port, path, method, headers, agent: call.agent ?? false, lookup: sharedLookup },
      (answer) => {
        const parts: Buffer[] = []
        let bytes = 0
        answer.on('data', (part: Buffer) => {
          if ((bytes % stepBytes) + part.length >= stepBytes) beginAnew()
          bytes += part.length
          if (bytes > maxReplyBytes) sent.destroy(new Error('it answers without end'))
          else parts.push(part)
        })
        answer.on('error', reject)
        answer.on('end', () => {
          const whole = Buffer.concat(parts)
          const next = answer.headers[nextHeader]
          resolve({
            code: answer.statusCode ?? 0,
            body: answer.headers['content-type'] === bytesType ? null : parsed(whole.toString()),
            bytes: whole,
            next: typeof next === 'string' ? next : null,
            realm: /realm="([^"]*)"/.exec(answer.headers['www-authenticate'] ?? '')?.[1] ?? null,
          })
        })
      },
    )
    sent.once('socket', (socket) => {
      socket.setKeepAlive(true, keepAliveMs)
      const begin = () =>
        afterLookup({ socket, host }, machineTimers, timeoutMs, (why) => {
          const says = why === 'deadline' ? `it did not answer in ${timeoutMs} ms` : why
          sent.destroy(Object.assign(new Error(says), { code: why }))
        })
      let cancel = begin()
      beginAnew = () => {
        cancel()
        if (!sent.destroyed) cancel = begin()
      }
      sent.on('close', () => cancel())
    })
    allowEarlyAnswers()
    endIfFrozen(sent)
    answerAtUpgrade(sent)
    sent.on('error', reject)
    sent.end(body)
  })
}

/**
 * The buffers on the way take megabytes, so the request itself does not show whether anybody reads it. Only silence ends the
 * call: a node that hangs up or refuses may just have no room for a further connection.
 */
function endIfFrozen(sent: ClientRequest): void {
  let asked: ClientRequest | undefined
  const asking = setInterval(() => {
    // Its name may stand for several nodes.
    const { remoteAddress: host, remotePort: port } = sent.socket ?? {}
    if (host === undefined) return
    const says = `it did not answer in ${lifeMs.within} ms whether it lives`
    const late = setTimeout(() => sent.destroy(new Error(says)), lifeMs.within)
    const heard = (): void => clearTimeout(late)
    asked = request({ host, port, path: '/healthz', agent: false }, (answer) => answer.resume())
    asked.on('error', heard).on('close', heard).end()
  }, lifeMs.every)
  sent.on('close', () => {
    clearInterval(asking)
    asked?.destroy()
  })
}

const hungUp = 'it has hung up: the node has ended, or this is no admin address of a node'
const unanswered: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'nobody listens there',
  ECONNRESET: hungUp,
  EPIPE: hungUp,
  HPE_INVALID_CONSTANT: 'this is no admin address of a node',
  ENOTFOUND: 'no machine has this name',
  EAI_AGAIN: 'no machine has this name, as far as this one can find out',
  EHOSTUNREACH: 'no way leads to this machine',
  ENETUNREACH: 'no way leads to this machine',
  ETIMEDOUT: 'the machine does not answer',
}

/**
 * `absent`: nobody listens, so the request has not arrived. `cut`, `late`: the connection has ended, or has brought no answer in
 * time. A NAT or a firewall does that to single connections, so another one may work.
 */
export type Silence = 'absent' | 'cut' | 'late' | 'other'

const silences: Readonly<Record<string, Silence>> = {
  ECONNREFUSED: 'absent',
  ECONNRESET: 'cut',
  ECONNABORTED: 'cut',
  EPIPE: 'cut',
  ETIMEDOUT: 'cut',
  deadline: 'late',
}

/** Why `adminCall` rejected, for programs. */
export function silenceOf({ code }: NodeJS.ErrnoException): Silence {
  return silences[String(code)] ?? 'other'
}

/** Why `adminCall` rejected, for people. */
export function whyUnanswered(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  const { code, message, name } = error as NodeJS.ErrnoException
  return unanswered[String(code)] ?? (message || (code ?? name))
}

/** For people, about a reply with this status that is not of a node's admin address. */
export function whyNotNode(status: number): string {
  return gatewayStatuses.has(status)
    ? `a proxy answers there, and does not reach the node (status ${status})`
    : `something else answers there (status ${status}). Name the admin address of a node, which has no TLS`
}

function parsed(text: string): unknown {
  try {
    const value: unknown = JSON.parse(text)
    return parseKeepingNumbers(text) ?? value
  } catch {
    return text
  }
}
