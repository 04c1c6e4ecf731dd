import { readdirSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { joinTokenHash } from '../meta/join-token.ts'
import type { Clock } from '../ports.ts'
import { makeFolder } from '../store/make-folder.ts'
import { whyNotNode, whyUnanswered } from './admin-call.ts'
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
import type { DraftMembership, Membership } from '../config/membership.ts'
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
  /** Rejects if the node could not start like that. Then it does not join. Missing: nothing is checked. */
  readonly check?: ((draft: DraftMembership) => Promise<void>) | undefined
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

type Preview = Pick<Admission, 'cluster'> & Partial<Pick<Admission, 'index'>>
type Attempt = Omit<JoinRequest, 'tokenHash'> & Pick<Membership['self'], 'admin' | 'role'>

/**
 * Makes the folder the home of a new member; if it is one already, nothing changes.
 *
 * Each file is written whole and synced, in an order that lets the next call finish the job after
 * any crash. The request is on disk before it is sent, so it is repeated with the same boot id and
 * gets the same node index. The membership comes last.
 *
 * Throws JoinRefused, ConfigRefused, or what `check` throws.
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
  const mayBeMember = storedAttempt(data) !== undefined
  const { bootId, incarnation, ...self } = takeAttempt(data, options.self, deps.clock.now())
  const { admin: _admin, role: _role, ...asked } = self
  const tokenHash = joinTokenHash(options.token)
  const request: JoinRequest = { ...asked, bootId, incarnation, tokenHash }
  const draftOf = async ({ options: changed, ...cluster }: Admission['cluster']) => {
    const shared = Object.fromEntries(
      optionNames.flatMap((it) => (changed[it] === undefined ? [] : [[it, changed[it]]])),
    )
    return { cluster, self, options: (await options.inherit?.(shared)) ?? shared }
  }
  let checked:
    | { readonly offered: Admission['cluster']; readonly draft: DraftMembership }
    | undefined
  if (options.check !== undefined) {
    const { cluster: offered, index } = await ask<Preview>(options, request, deps, '&preview=yes')
    if (!hasOptions(offered)) throw forged()
    checked = { offered, draft: await draftOf(offered) }
    try {
      // A member up to 0.3.24 knows no preview, and has admitted the node. Then the join is finished, with the same
      // index: only a node that has joined can take another peer address.
      if (index === undefined) await options.check(checked.draft)
    } catch (error) {
      if (mayBeMember) deps.say(giveUpCure(self.name))
      else rmSync(join(data, attemptFile))
      throw error
    }
  }
  const admission = await ask<Admission>(options, request, deps)
  const bundle = opened(admission, request, options.token)
  const { first, versions } = readBundle(bundle)
  const { index, clusterId, members } = admission
  // Only the admission is proven, and another member may have given it.
  const isChecked = isDeepStrictEqual(checked?.offered, admission.cluster)
  const draft = isChecked ? checked!.draft : await draftOf(admission.cluster)
  const membership: Membership = { format: 1, clusterId, index, ...draft, members }
  writeDurably(join(data, secretFile), first)
  if (versions[0]?.secret !== first) writeDurably(join(data, secretsFile), bundle)
  storeIdentity(data, { clusterId, name: self.name, index, bootId, incarnation })
  writeMembership(data, membership)
  rmSync(join(data, attemptFile))
  return membership
}

function giveUpCure(name: string): string {
  return `the cluster may have ${name} as a member. The same command goes on with the join; to give it up: flotilla nodes remove ${name}`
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
 * up. After a refusal the folder forgets the attempt.
 */
async function ask<T>(
  options: JoinOptions,
  request: JoinRequest,
  deps: JoinDeps,
  moreQuery = '',
): Promise<T> {
  const began = deps.clock.monotonic()
  const since = () => deps.clock.monotonic() - began
  let pauseMs = minPauseMs
  let reason = ''
  // The role is not in the body, where nodes of 0.3.9 refuse what they do not know.
  const path = `/v1/join?role=${options.self.role ?? 'data'}${moreQuery}`
  const call = { method: 'POST', path, body: request, timeoutMs: attemptMs } as const
  for (let turn = 0; ; turn++) {
    const address = options.members[turn % options.members.length] as string
    const answer = await askOne(address, call, deps)
    if ('body' in answer) return answer.body as T
    const { code } = answer
    const mayPass =
      code === 'unreachable' ||
      adminRefusals[code].passing ||
      (code === 'token-unknown' && since() < tokenSpreadsMs)
    if (!mayPass) {
      rmSync(join(options.data, attemptFile))
      throw new JoinRefused(code, answer.says)
    }
    if (since() + pauseMs > joinDeadlineMs) {
      const says = `nobody has let this node in. ${address}: ${answer.says}\nRun the same command again when a member answers`
      throw new JoinRefused('unreachable', says)
    }
    if (answer.says !== reason) deps.say(`${address}: ${answer.says} (trying again)`)
    reason = answer.says
    await deps.pause(pauseMs)
    pauseMs = Math.min(pauseMs * 2, maxPauseMs)
  }
}

type Asked =
  | { readonly body: object }
  | { readonly code: AdminRefusal | 'unreachable'; readonly says: string }

async function askOne(address: string, call: AdminCall, deps: JoinDeps): Promise<Asked> {
  let reply: AdminReply
  try {
    reply = await deps.call(address, call)
  } catch (error) {
    return { code: 'unreachable', says: whyUnanswered(error) }
  }
  const { error, says } = (reply.body ?? {}) as { error?: unknown; says?: unknown }
  if (reply.code === 200 && typeof reply.body === 'object') return { body: reply.body ?? {} }
  if (isAdminRefusal(error)) return { code: error, says: String(says) }
  return { code: 'unreachable', says: whyNotNode(reply.code) }
}

function opened(admission: Admission, request: JoinRequest, token: string): Uint8Array {
  const { sealed, clusterId, cluster, members, proof } = admission
  const isForm =
    [sealed, clusterId, proof].every((it) => typeof it === 'string') &&
    hasOptions(cluster) &&
    Array.isArray(members)
  const bundle = isForm ? unsealSecret(sealed, token, clusterId) : null
  const newest = bundle === null ? undefined : readBundle(bundle).versions[0]?.secret
  if (newest !== undefined && isAdmissionProven(newest, request, admission)) return bundle!
  throw forged()
}

function hasOptions(cluster: Admission['cluster'] | undefined): boolean {
  return typeof cluster?.options === 'object' && cluster.options !== null
}

function forged(): JoinRefused {
  return new JoinRefused(
    'forged',
    'the answer was not made by the cluster that made this token, or was changed on the way. Check the address and the token',
  )
}
