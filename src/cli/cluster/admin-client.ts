import type { Agent } from 'node:http'
import { userInfo } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import { adminCall, silenceOf, whyNotNode, whyUnanswered } from '../../admin/admin-call.ts'
import type { AdminCall, AdminReply } from '../../admin/admin-call.ts'
import { isAdminRefusal } from '../../admin/admin-refusals.ts'
import type {
  KnownInvitation,
  NewInvitation,
  SignUpInvitations,
} from '../../admin/sign-up-invitations.ts'
import type { NewSecret, SecretReport } from '../../admin/secret-rotation.ts'
import type { KnownToken, NewToken } from '../../admin/administration.ts'
import type { ProfileKind } from '../../admin/profile.ts'
import type { PurgeReport } from '../../admin/purge-routes.ts'
import type { TraceReport } from '../../admin/trace.ts'
import type { VitalsReport } from '../../admin/vitals.ts'
import type {
  ClockFacts,
  DigestReport,
  GroupDigest,
  LocateReport,
  NodesReport,
  NodeStatus,
  Readiness,
  RingReport,
} from '../../admin/facts.ts'
import {
  AdminRefused,
  AdminUnanswered,
  AdminUnclear,
  despiteBreaks,
  isBreak,
  isCut,
  maxCutTries,
  UnknownRequest,
  withGrowingTime,
} from './admin-failures.ts'
import { sentChanges } from './sent-changes.ts'

export { AdminRefused, AdminUnanswered, AdminUnclear, refusesToken } from './admin-failures.ts'

/** Returns the admin tokens to try, the most likely first. `realm`: the name of the cluster, as the node gave it. */
export type Credentials = (realm: string) => readonly string[]
type WhyNot = () => string | undefined

export const otherToken =
  'this cluster does not take the admin token that was sent. Was its secret changed, or is it another cluster? `secrets.json` in the data folder of a node has the secret that counts: say --secret-file'
const changedSecret =
  'the secret of the cluster was changed while this command ran. Run it again; if no node runs on this machine, give --secret-file a new copy of `secrets.json` from the data folder of a node'

/** A command that loses its token to a new secret waits so long for that to reach the node of this machine, ms. Above: it fails. */
const newSecretMs = 3_000
const lookEveryMs = 100

/** A request for facts is sent so often if it is late, or is cut where no node has answered yet. Above: the node counts as not answering. */
const factTries = 2
/** So long a node that has let a request wait in vain has to show that it lives, ms. */
const lifeSignMs = 10_000
/** A change waits for the meta leader, and perhaps for another node in between, ms. */
const changeTimeoutMs = 9_000
/** To read the rows of a group may take so long, ms. */
const digestTimeoutMs = 3_600_000
/** A node prepares a purge at once, unless it waits for others, ms. */
const prepareTimeoutMs = 600_000
/** A node answers with these words to `setState`, and if messages were deleted already. All else that it sends is JSON or bytes. */
const plainAnswers = ['active', 'draining', 'gone']

/**
 * Sends requests to the admin address of one node. Rejects if the node does not answer in time, or
 * refuses.
 */
export class AdminClient {
  readonly address: string
  readonly #timeoutMs: number
  readonly #credentials: Credentials
  /** Asked before each request. If it gives a reason, nothing is sent, and the request fails as if nobody listened. */
  readonly #whyNot: WhyNot | undefined
  /** Known once a node has wanted it. */
  #adminToken: string | undefined
  /** The node has taken a token. If it refuses that later, the secret was changed. */
  #wasLetIn = false
  /** The address has answered in a way that only a node does. */
  #isNode = false

  constructor(
    address: string,
    timeoutMs = 2_000,
    credentials: Credentials = () => [],
    whyNot?: WhyNot,
  ) {
    this.address = address
    this.#timeoutMs = timeoutMs
    this.#credentials = credentials
    this.#whyNot = whyNot
  }

  /** Another node of the same cluster. */
  at(address: string): AdminClient {
    return new AdminClient(address, this.#timeoutMs, this.#credentials)
  }

  /** The admin token, if it can be had. Rejects if the node does not take it. */
  async token(): Promise<string | undefined> {
    // This needs the token even on this machine, and no majority.
    const reply = await this.#call('GET', '/v1/deliveries', undefined, changeTimeoutMs)
    // Without a token only 401 is expected, and with one anything else.
    if ((reply.code === 401) === (this.#adminToken !== undefined)) throw this.#refusal(reply)
    return this.#adminToken
  }

  async ready(): Promise<Readiness> {
    return (await this.#get('/readyz', [200, 503])) as Readiness
  }

  async status(): Promise<NodeStatus> {
    return (await this.#get('/v1/status', [200])) as NodeStatus
  }

  async ring(): Promise<RingReport> {
    return (await this.#get('/v1/ring', [200])) as RingReport
  }

  async nodes(): Promise<NodesReport> {
    return (await this.#get('/v1/nodes', [200])) as NodesReport
  }

  async trace(topic: string): Promise<TraceReport> {
    const path = `/v1/trace?topic=${encodeURIComponent(topic)}`
    return (await this.#get(path, [200])) as TraceReport
  }

  /** As V8 writes profiles. Takes so many `seconds`. */
  async profile(kind: ProfileKind, seconds: number): Promise<object> {
    const path = `/v1/profile?kind=${kind}&seconds=${seconds}`
    const reply = await this.#call('GET', path, undefined, seconds * 1_000 + changeTimeoutMs)
    return (await this.#accepted(reply)).body as object
  }

  /**
   * Null: the group is not open there now. Nodes up to 0.3.38 read all their groups for it. A repeated request gets the digest
   * that is being made.
   */
  async digest(group: number): Promise<GroupDigest | null> {
    const reply = await withGrowingTime(digestTimeoutMs, (ms) =>
      this.#call('GET', `/v1/digest?group=${group}`, undefined, ms),
    )
    const { groups } = (await this.#accepted(reply)).body as DigestReport
    return groups.find((it) => it.group === group) ?? null
  }

  async vitals(): Promise<VitalsReport> {
    return (await this.#get('/v1/vitals', [200])) as VitalsReport
  }

  async clock(): Promise<ClockFacts> {
    return (await this.#get('/v1/clock', [200])) as ClockFacts
  }

  async trustClock(): Promise<ClockFacts> {
    return (await this.#change('POST', '/v1/clock/trust')) as ClockFacts
  }

  async preparePurge(): Promise<Pick<PurgeReport, 'error'>> {
    const reply = await withGrowingTime(prepareTimeoutMs, (ms) =>
      this.#call('POST', '/v1/purge/prepare', undefined, ms),
    )
    return (await this.#accepted(reply)).body as Pick<PurgeReport, 'error'>
  }

  /** If it is repeated, the node may purge once more, which only takes time. */
  async startPurge(): Promise<PurgeReport> {
    return (await despiteBreaks(() => this.#change('POST', '/v1/purge'))) as PurgeReport
  }

  /** False: it is silent on a new connection, too. */
  async lives(): Promise<boolean> {
    const call = { method: 'GET', path: '/healthz', timeoutMs: lifeSignMs } as const
    const [reply] = await Promise.allSettled([
      despiteBreaks(() => this.#send(call, false), isCut, maxCutTries),
    ])
    return reply.status === 'fulfilled'
  }

  async purgeReport(): Promise<PurgeReport> {
    return (await this.#get('/v1/purge', [200])) as PurgeReport
  }

  async locate(topic: string): Promise<LocateReport> {
    const path = `/v1/locate?topic=${encodeURIComponent(topic)}`
    return (await this.#get(path, [200])) as LocateReport
  }

  async tokens(): Promise<readonly KnownToken[]> {
    return ((await this.#get('/v1/tokens', [200])) as { tokens: KnownToken[] }).tokens
  }

  async newToken(validForMs: number): Promise<NewToken> {
    return (await this.#change('POST', '/v1/tokens', { validForMs })) as NewToken
  }

  async revokeToken(id: string): Promise<void> {
    await this.#change('DELETE', `/v1/tokens/${encodeURIComponent(id)}`)
  }

  async secret(): Promise<SecretReport> {
    return (await this.#get('/v1/secret', [200])) as SecretReport
  }

  /** Later requests use the admin token of the new secret. */
  async rotateSecret(from: number, keepLoginsMs: number): Promise<SecretReport> {
    const body = { from, keepLoginsMs }
    const { adminToken, ...report } = (await this.#change(
      'POST',
      '/v1/secret/rotate',
      body,
    )) as NewSecret
    this.#adminToken = adminToken
    return report
  }

  async endSecrets(): Promise<SecretReport> {
    return (await this.#change('POST', '/v1/secret/end')) as SecretReport
  }

  async invite(options: Parameters<SignUpInvitations['create']>[0]): Promise<NewInvitation> {
    return (await this.#change('POST', '/v1/invitations', options)) as NewInvitation
  }

  async invitations(): Promise<readonly KnownInvitation[]> {
    return (await this.#change('GET', '/v1/invitations')) as readonly KnownInvitation[]
  }

  /**
   * A request about users, topics or messages. docs/operating/admin-endpoints.md lists them. `path`: its
   * parts behind `/v1`. `key`: so that a repetition is known as one.
   */
  async people<T>(
    method: AdminCall['method'],
    path: readonly string[],
    {
      query = {},
      body,
      key,
    }: { query?: Record<string, string>; body?: unknown; key?: string } = {},
  ): Promise<T> {
    const behind = new URLSearchParams(query).toString()
    const whole = `/v1/${path.map(encodeURIComponent).join('/')}${behind === '' ? '' : `?${behind}`}`
    return (await this.#change(method, whole, body, key)) as T
  }

  /** A part of a backup, from a node that has said that it is ready. `agent` keeps the connection for the next one. */
  async part(
    method: 'GET' | 'POST' | 'DELETE',
    path: string,
    { body, agent, timeoutMs }: { body?: Uint8Array; agent: Agent; timeoutMs: number },
  ): Promise<AdminReply> {
    const reply = await this.#call(method, path, body, timeoutMs, { agent })
    if (reply.code === 200) return reply
    throw this.#refusal(reply)
  }

  async setState(node: string, state: 'active' | 'draining'): Promise<void> {
    const verb = state === 'active' ? 'activate' : 'drain'
    await this.#change('POST', `/v1/nodes/${encodeURIComponent(node)}/${verb}`)
  }

  async remove(node: string, force: boolean, loseFiles = false): Promise<void> {
    const body = loseFiles ? { force, loseFiles } : { force } // older nodes know only `force`
    await this.#change('POST', `/v1/nodes/${encodeURIComponent(node)}/remove`, body)
  }

  async #get(path: string, expected: readonly number[]): Promise<unknown> {
    // A node that has never answered has its time only once: commands that ask all nodes would be slow whenever one is down.
    const isRepeated = (error: unknown, failed: number): boolean =>
      isCut(error)
        ? this.#isNode || failed < factTries
        : this.#isNode && failed < factTries && isBreak(error)
    const ask = () => this.#call('GET', path, undefined, this.#timeoutMs)
    return (await this.#accepted(await despiteBreaks(ask, isRepeated, maxCutTries), expected)).body
  }

  async #change(
    method: AdminCall['method'],
    path: string,
    body?: unknown,
    key?: string,
  ): Promise<unknown> {
    const isChange = method !== 'GET'
    const reply = await this.#call(method, path, body, changeTimeoutMs, { key, isChange })
    return (await this.#accepted(reply)).body
  }

  /** Throws unless a node has sent the reply, with an expected status. Other services answer 200 with JSON, too. */
  async #accepted(reply: AdminReply, expected: readonly number[] = [200]): Promise<AdminReply> {
    if (!expected.includes(reply.code)) throw this.#refusal(reply)
    if (this.#isNode) return reply
    const call = { method: 'GET', path: '/healthz', timeoutMs: this.#timeoutMs } as const
    const { body } = await despiteBreaks(() => this.#send(call, false), isBreak, factTries)
    const isAlive = (body as { alive?: unknown } | null)?.alive === true
    if (!isAlive) throw new AdminUnanswered(this.address, whyNotNode(reply.code))
    this.#isNode = true
    return reply
  }

  /** The first time without the admin token. If the node wants it, or another one by now, the node names its cluster. */
  async #call(
    method: AdminCall['method'],
    path: string,
    body: unknown,
    timeoutMs: number,
    { isChange = false, ...more }: Pick<AdminCall, 'agent' | 'key'> & { isChange?: boolean } = {},
  ): Promise<AdminReply> {
    const call = { method, path, body, timeoutMs, ...more, operator: operatorName() }
    const sent = this.#adminToken // another call may set it meanwhile
    let reply = await this.#send({ ...call, adminToken: sent }, isChange && sent !== undefined)
    const { realm } = reply
    if (reply.code !== 401 || realm === null) return reply
    // Another service that asks for a token does not get it.
    if ((reply.body as { error?: unknown } | null)?.error !== 'not-allowed')
      throw this.#refusal(reply)
    this.#isNode = true
    const tried = new Set([undefined, sent])
    const end = performance.now() + newSecretMs
    for (;;) {
      for (const adminToken of [this.#adminToken, ...this.#credentials(realm)]) {
        if (tried.has(adminToken)) continue
        tried.add(adminToken)
        reply = await this.#send({ ...call, adminToken }, isChange)
        this.#adminToken = adminToken
        if (reply.code === 401) continue
        this.#wasLetIn = true
        return reply
      }
      if (!this.#wasLetIn || performance.now() > end) return reply
      await pause(lookEveryMs)
    }
  }

  /** Throws AdminUnanswered. `mayChange`: it asks for a change, and has the token for that. */
  async #send(call: AdminCall, mayChange: boolean): Promise<AdminReply> {
    const whyNot = this.#whyNot?.()
    if (whyNot !== undefined) throw new AdminUnanswered(this.address, whyNot, 'absent')
    const reply = await adminCall(this.address, call).catch((error: NodeJS.ErrnoException) => {
      const silence = silenceOf(error)
      if (mayChange && silence !== 'absent') sentChanges.inDoubt++
      throw new AdminUnanswered(this.address, whyUnanswered(error), silence)
    })
    // A web page with status 200 must not pass for the consent of a node.
    const isText = typeof reply.body === 'string' && !plainAnswers.includes(reply.body)
    if (mayChange && (isText || reply.code === 504)) sentChanges.inDoubt++
    if (isText) throw new AdminUnanswered(this.address, whyNotNode(reply.code))
    if (mayChange && reply.code === 200) sentChanges.confirmed++
    return reply
  }

  #refusal({ code, body }: AdminReply): Error {
    const { error, says, type } = (body ?? {}) as {
      error?: unknown
      says?: unknown
      type?: unknown
    }
    if (String(type).startsWith('urn:flotilla:error:')) {
      return new AdminUnclear(this.address, 'programs call the API there; name the admin address')
    }
    if (error === 'not-allowed' && this.#adminToken !== undefined) {
      return new AdminRefused(error, this.#wasLetIn ? changedSecret : otherToken)
    }
    if (isAdminRefusal(error)) return new AdminRefused(error, String(says))
    if (error === 'starting') return new AdminUnclear(this.address, 'it is still starting')
    if (typeof error !== 'string') return new AdminUnanswered(this.address, whyNotNode(code))
    if (code === 400) return new AdminUnclear(this.address, error, true)
    if (code === 404) return new UnknownRequest(this.address, error)
    return new AdminUnclear(this.address, `it answered ${code}, ${error}`)
  }
}

/** Who asks, for the audit log. The user of a container may have no name. */
function operatorName(): string {
  try {
    return userInfo().username.replaceAll(/[^\w.@-]/g, '') // the node takes no others
  } catch {
    return ''
  }
}
