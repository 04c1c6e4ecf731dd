import { readdirSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { joinTokenHash } from '../meta/join-token.ts'
import type { Clock } from '../ports.ts'
import { makeFolder } from '../store/make-folder.ts'
import { whyUnanswered } from './admin-call.ts'
import type { AdminCall, AdminReply } from './admin-call.ts'
import { adminRefusals, isAdminRefusal } from './admin-refusals.ts'
import type { AdminRefusal } from './admin-refusals.ts'
import type { Admission, JoinRequest } from './administration.ts'
import { ConfigRefused } from '../config/cluster-file.ts'
import { readIfThere, writeDurably } from '../config/durable-file.ts'
import { newIncarnation, storedIdentity, storeIdentity } from '../config/identity.ts'
import { isAdmissionProven, isJoinToken, unsealSecret } from './join-seal.ts'
import {
  membershipFile,
  readMembership,
  secretFile,
  writeMembership,
} from '../config/membership.ts'
import type { Membership } from '../config/membership.ts'
import { optionNames } from '../config/options.ts'
import type { Options } from '../config/options.ts'
import { readBundle, secretsFile } from '../config/secret-versions.ts'
import { readStoredJson } from '../config/stored-json.ts'

export interface JoinOptions {
  /** Admin addresses of members. If one cannot answer, the next is asked. */
  readonly members: readonly string[]
  readonly token: string
  /** The data folder. It is made if it does not exist. */
  readonly data: string
  readonly self: Membership['self']
  /** Chooses what the node keeps of the options of the member that lets it in. Missing: all. */
  readonly inherit?: (offered: Partial<Options>) => Promise<Partial<Options>>
}

export interface JoinDeps {
  readonly clock: Clock
  call(address: string, call: AdminCall): Promise<AdminReply>
  pause(ms: number): Promise<void>
  /** Tells people what the node is waiting for. */
  say(line: string): void
}

/** Why the cluster does not let the node in. `unreachable`: no member could answer in time. */
export class JoinRefused extends Error {
  override readonly name = 'JoinRefused'
  readonly code: AdminRefusal | 'unreachable' | 'forged'

  constructor(code: JoinRefused['code'], says: string) {
    super(says)
    this.code = code
  }
}

/** From the first attempt to the last, ms. */
const joinDeadlineMs = 60_000
/**
 * Time for one attempt, ms. The member asks its leader, and the leader must commit, so this is
 * longer than the deadline of that.
 */
const attemptMs = 8_000
const minPauseMs = 200
const maxPauseMs = 2_000
/** How long it may take until every member knows a new token, ms. */
const tokenSpreadsMs = 3_000

/** Holds what a join asks for, so that it asks for the same after a crash. */
const attemptFile = 'joining.json'
/** Holds the lock of a command that has chosen the data folder itself. */
export const takenFolder = 'taken'
/** What the folder may hold after a join that did not finish. */
const ownFiles = new Set([
  attemptFile,
  takenFolder,
  secretFile,
  secretsFile,
  'identity.json',
  'format',
  'lost+found',
])

type Attempt = Omit<JoinRequest, 'tokenHash'> & Pick<Membership['self'], 'admin' | 'role'>

/**
 * Makes the folder the home of a new member; if it is one already, nothing changes.
 *
 * Each file is written whole and synced, in an order that lets the next call finish the job after
 * any crash. The request is on disk before it is sent, so it is repeated with the same boot id and
 * gets the same node index. The membership comes last.
 *
 * Throws JoinRefused or ConfigRefused.
 */
export async function joinCluster(options: JoinOptions, deps: JoinDeps): Promise<Membership> {
  const data = resolve(options.data)
  const known = readMembership(data)
  if (known !== undefined) {
    rmSync(join(data, attemptFile), { force: true })
    return known
  }
  if (!isJoinToken(options.token)) {
    throw new JoinRefused(
      'token-unknown',
      'this is no join token. Was it copied whole? It begins with join- and has 48 characters',
    )
  }
  makeFolder(data)
  refuseUsed(data)
  const attempt = takeAttempt(data, options.self, deps.clock.now())
  const { admin: _admin, role: _role, ...asked } = attempt
  const request: JoinRequest = { ...asked, tokenHash: joinTokenHash(options.token) }
  let admission: Admission
  try {
    admission = await ask(options, request, deps)
  } catch (error) {
    const isRefused = error instanceof JoinRefused && error.code !== 'unreachable'
    if (isRefused) rmSync(join(data, attemptFile))
    throw error
  }
  const bundle = opened(admission, request, options.token)
  const { first, versions } = readBundle(bundle)
  const { index, clusterId, members } = admission
  const { options: changed, ...cluster } = admission.cluster
  const { bootId, incarnation, ...self } = attempt
  const shared = Object.fromEntries(
    optionNames.flatMap((it) => (changed[it] === undefined ? [] : [[it, changed[it]]])),
  )
  const membership: Membership = {
    format: 1,
    clusterId,
    index,
    cluster,
    self,
    members,
    options: (await options.inherit?.(shared)) ?? shared,
  }
  writeDurably(join(data, secretFile), first)
  if (versions[0]?.secret !== first) writeDurably(join(data, secretsFile), bundle)
  storeIdentity(data, { clusterId, name: self.name, index, bootId, incarnation })
  writeMembership(data, membership)
  rmSync(join(data, attemptFile))
  return membership
}

/** What an interrupted join from this folder asked for. */
export function attemptedSelf(data: string): Membership['self'] | undefined {
  const attempt = storedAttempt(data)
  if (attempt === undefined) return undefined
  const { bootId: _boot, incarnation: _disk, ...self } = attempt
  return self
}

function storedAttempt(data: string): Attempt | undefined {
  const cure =
    'join with an empty folder; if the name is taken by then: flotilla nodes remove NAME --dead'
  return readStoredJson<Attempt>(join(data, attemptFile), cure)
}

/** Throws unless the folder is empty or holds an unfinished join as the same node. */
function refuseUsed(data: string): void {
  const isAttempt = readIfThere(join(data, attemptFile)) !== undefined
  const foreign = readdirSync(data).filter((it) => !it.endsWith('.draft') && !ownFiles.has(it))
  const owner = isAttempt ? undefined : storedIdentity(data)
  if (foreign.length === 0 && owner === undefined) return
  const says =
    owner === undefined
      ? `there is ${foreign[0]} in it and no ${membershipFile}: it is no folder of a join`
      : `it belongs to node "${owner.name}" already`
  const cure = 'give the new node an empty folder with --data; a founder starts with --config'
  throw new ConfigRefused(data, [{ at: 'the data folder', says, cure }])
}

/**
 * Returns the join that the folder remembers, if it is for the same node. Otherwise begins a new
 * one and writes it down.
 */
function takeAttempt(data: string, self: Membership['self'], nowMs: number): Attempt {
  const path = join(data, attemptFile)
  const before = storedAttempt(data)
  const { name, peer, client, admin, zone, role } = self
  const isSame =
    before !== undefined &&
    before.name === name &&
    before.peer === peer &&
    before.client === client &&
    before.zone === zone &&
    before.role === role
  const attempt: Attempt = {
    name,
    peer,
    client,
    admin,
    zone,
    ...(role === undefined ? {} : { role }),
    bootId: isSame ? before.bootId : Math.max((before?.bootId ?? 0) + 1, nowMs),
    incarnation: before?.incarnation ?? newIncarnation(),
  }
  writeDurably(path, `${JSON.stringify(attempt)}\n`)
  return attempt
}

/**
 * Asks one member after the other until one lets the node in, one refuses for good, or the time is
 * up.
 */
async function ask(options: JoinOptions, request: JoinRequest, deps: JoinDeps): Promise<Admission> {
  const began = deps.clock.monotonic()
  const since = () => deps.clock.monotonic() - began
  let pauseMs = minPauseMs
  let reason = ''
  // The role is not in the body, where nodes of 0.3.9 refuse what they do not know.
  const path = `/v1/join?role=${options.self.role ?? 'data'}`
  const call = { method: 'POST', path, body: request, timeoutMs: attemptMs } as const
  for (let turn = 0; ; turn++) {
    const address = options.members[turn % options.members.length] as string
    const answer = await askOne(address, call, deps)
    if ('admission' in answer) return answer.admission
    const { code } = answer
    const mayPass =
      code === 'unreachable' ||
      adminRefusals[code].passing ||
      (code === 'token-unknown' && since() < tokenSpreadsMs)
    if (!mayPass) throw new JoinRefused(code, answer.says)
    if (since() + pauseMs > joinDeadlineMs) {
      throw new JoinRefused('unreachable', `nobody could let this node in: ${answer.says}`)
    }
    if (answer.says !== reason) deps.say(`${address}: ${answer.says} (trying again)`)
    reason = answer.says
    await deps.pause(pauseMs)
    pauseMs = Math.min(pauseMs * 2, maxPauseMs)
  }
}

type Asked =
  | { readonly admission: Admission }
  | { readonly code: AdminRefusal | 'unreachable'; readonly says: string }

async function askOne(address: string, call: AdminCall, deps: JoinDeps): Promise<Asked> {
  let reply: AdminReply
  try {
    reply = await deps.call(address, call)
  } catch (error) {
    return { code: 'unreachable', says: whyUnanswered(error) }
  }
  const { error, says } = (reply.body ?? {}) as { error?: unknown; says?: unknown }
  if (reply.code === 200) return { admission: reply.body as Admission }
  if (isAdminRefusal(error)) return { code: error, says: String(says) }
  return { code: 'unreachable', says: `this is no admin address of Flotilla (${reply.code})` }
}

function opened(admission: Admission, request: JoinRequest, token: string): Uint8Array {
  const { sealed, clusterId, cluster, members, proof } = admission
  const isForm =
    [sealed, clusterId, proof].every((it) => typeof it === 'string') &&
    typeof cluster?.options === 'object' &&
    Array.isArray(members)
  const bundle = isForm ? unsealSecret(sealed, token, clusterId) : null
  const newest = bundle === null ? undefined : readBundle(bundle).versions[0]?.secret
  if (newest !== undefined && isAdmissionProven(newest, request, admission)) return bundle!
  throw new JoinRefused(
    'forged',
    'the answer was not made by the cluster that made this token, or was changed on the way. Check the address and the token',
  )
}
