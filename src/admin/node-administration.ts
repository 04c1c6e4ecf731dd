import type { AddMember, MetaCommand } from '../meta/command.ts'
import { joinTokenHash } from '../meta/join-token.ts'
import type { MetaGroup } from '../meta/meta-group.ts'
import { dataMembers, joinedDataMembers, liveMembers, memberNamed } from '../meta/meta-state.ts'
import type { ClusterMember, MemberState, MetaState } from '../meta/meta-state.ts'
import type { NodeReport } from '../meta/placement.ts'
import { removalFault } from '../meta/removal.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { Clock } from '../ports.ts'
import { refusalOf } from './admin-refusals.ts'
import type { AdminRefusal } from './admin-refusals.ts'
import type {
  AdminAnswer,
  Administration,
  Admission,
  JoinRequest,
  KnownToken,
  NewToken,
} from './administration.ts'
import type { NodeConfig } from '../config/config.ts'
import { admissionProof, isOfOlderSecret, newJoinToken, sealForToken } from './join-seal.ts'
import { changedOptions } from '../config/options.ts'
import type { ClusterSecrets } from '../config/secret-versions.ts'
import { SecretRotation } from './secret-rotation.ts'

const minValidMs = 1_000
const maxValidMs = 30 * 24 * 3_600_000
/** So many digits of a token's hash name the token. */
const tokenIdDigits = 12

export interface AdministrationDeps {
  readonly meta: Pick<MetaGroup, 'state' | 'submit'>
  readonly config: Pick<NodeConfig, 'cluster' | 'options'>
  readonly clusterId: string
  /** New nodes get them, sealed. */
  readonly secrets: ClusterSecrets
  /** Members that have not said that they have the newest secret. */
  missing(): readonly NodeIndex[]
  /** The latest report of each node about itself. */
  reports(): ReadonlyMap<NodeIndex, NodeReport>
  readonly clock: Clock
}

/**
 * Administration through the meta group. Each request becomes a command that says which state the
 * caller saw. Of two that contradict each other the group carries out one and refuses the other. A
 * request for what is so already succeeds, so every request may be repeated.
 */
export class NodeAdministration implements Administration {
  readonly secret: SecretRotation
  readonly #deps: AdministrationDeps

  constructor(deps: AdministrationDeps) {
    this.#deps = deps
    this.secret = new SecretRotation(deps)
  }

  async newToken(validForMs: number): Promise<AdminAnswer<NewToken>> {
    const { clock, secrets, clusterId } = this.#deps
    if (!(validForMs >= minValidMs && validForMs <= maxValidMs)) return refusalOf('bad-validity')
    const token = newJoinToken()
    const hash = joinTokenHash(token)
    const nowMs = clock.now()
    const expiresAtMs = nowMs + Math.floor(validForMs)
    const sealed = sealForToken(secrets, token, clusterId)
    const command = { kind: 'new-token', hash, expiresAtMs, nowMs, sealed } as const
    const value = { id: hash.slice(0, tokenIdDigits), token, expiresAtMs }
    return this.#submit(command, 'the token', () => value)
  }

  tokens(): readonly KnownToken[] {
    const now = this.#deps.clock.now()
    return this.#currentTokens()
      .filter((it) => it.expiresAtMs > now)
      .map(({ hash, expiresAtMs }) => ({ id: hash.slice(0, tokenIdDigits), expiresAtMs }))
  }

  async revokeToken(id: string): Promise<AdminAnswer<null>> {
    const token = this.#deps.meta.state()?.tokens.find((it) => it.hash.startsWith(id))
    if (token === undefined || id.length < tokenIdDigits) return refusalOf('token-unknown')
    return this.#submit({ kind: 'revoke-token', hash: token.hash }, id, () => null)
  }

  /**
   * Refuses a token that this node does not know without writing to the log. Strangers cannot fill
   * the log.
   */
  async admit(request: JoinRequest, holdsData = false): Promise<AdminAnswer<Admission>> {
    const { meta, clock } = this.#deps
    const { name, peer, client, zone, bootId, incarnation, tokenHash } = request
    const token = this.#currentTokens().find((it) => it.hash === tokenHash)
    if (token === undefined) return refusalOf('token-unknown')
    // Not a rule of the group: older versions must come to the same result there.
    const isRepeated = meta.state()?.members.some((it) => it.incarnation === incarnation) === true
    const zones = holdsData && zone === '' && !isRepeated ? this.#zonesOfAll() : []
    if (zones.length > 0) {
      const says = `it names no zone, and every node here has one (${zones.join(', ')}). Say with --zone where this one is`
      return refusalOf('bad-request', says)
    }
    const command: AddMember = {
      kind: 'add-member',
      name,
      address: peer,
      clientAddress: client,
      zone,
      bootId,
      incarnation,
      tokenHash,
      nowMs: clock.now(),
    }
    return this.#submit(command, name, (index) => this.#admission(index, token.sealed, request))
  }

  preview(tokenHash: string): AdminAnswer<Pick<Admission, 'cluster'>> {
    const token = this.#currentTokens().find((it) => it.hash === tokenHash)
    if (token === undefined) return refusalOf('token-unknown')
    if (token.expiresAtMs <= this.#deps.clock.now()) return refusalOf('token-expired')
    return { ok: true, value: { cluster: this.#cluster() } }
  }

  async setState(node: string, state: 'active' | 'draining'): Promise<AdminAnswer<MemberState>> {
    const found = this.#member(node)
    if ('ok' in found) return found
    const { index, state: expect } = found
    // Only the node itself says that it has joined. It may be dead, and the table would give it partitions.
    if (expect === 'joining') return refusalOf('bad-transition', node)
    const isSo = expect === state
    if (!isSo && state === 'draining' && this.#isLastHolder(index)) {
      return refusalOf('last-member', node)
    }
    // This node may be behind or cut off, so the group is asked in any case. It compares `expect`
    // first, and only then refuses a step that leads nowhere.
    const answer = await this.#submit(
      { kind: 'set-state', index, expect, state },
      node,
      () => state,
    )
    const isConfirmed = isSo && !answer.ok && answer.error === 'bad-transition'
    return isConfirmed ? { ok: true, value: state } : answer
  }

  async remove(node: string, force: boolean, loseFiles = false): Promise<AdminAnswer<null>> {
    const found = this.#member(node)
    if ('ok' in found) return found
    const { index, state: expect, role } = found
    // An edge holds nothing, so it needs no drain.
    const isEdge = role === 'edge'
    if (!isEdge && this.#isLastHolder(index)) return refusalOf('last-member', node)
    const how = { force: force || isEdge, keepsFiles: !loseFiles }
    const command = { kind: 'remove-member', index, expect, ...how } as const
    const view = { state: this.#deps.meta.state() as MetaState, reports: this.#deps.reports() }
    // The leader looks as well, unless it runs an older version.
    const fault = removalFault(view, command)
    if (fault !== null) return refusalOf(fault, node)
    return this.#submit(command, node, () => null)
  }

  /** A change of the secret revokes the tokens that it finds. It misses those that are made meanwhile, or by a node that is behind. */
  #currentTokens(): MetaState['tokens'] {
    const { meta, secrets } = this.#deps
    return (meta.state()?.tokens ?? []).filter(({ sealed }) => !isOfOlderSecret(sealed, secrets))
  }

  /**
   * True if only edges would be left. The group itself counts them as members, because versions that
   * know no edges must come to the same result.
   */
  #isLastHolder(index: NodeIndex): boolean {
    const state = this.#deps.meta.state() as MetaState
    return !dataMembers(state).some((it) => it.state === 'active' && it.index !== index)
  }

  /** The zones of the nodes that hold data. Empty unless each has one. */
  #zonesOfAll(): string[] {
    const all = joinedDataMembers(this.#deps.meta.state() as MetaState)
    const zones = new Set(all.map(({ zone }) => zone))
    return zones.has('') ? [] : [...zones].toSorted()
  }

  #member(name: string): ClusterMember | { readonly ok: false; error: AdminRefusal; says: string } {
    const state = this.#deps.meta.state()
    if (state === null) return refusalOf('not-bootstrapped')
    return memberNamed(state, name) ?? refusalOf('no-such-member', name)
  }

  #admission(index: number, sealed: string, request: JoinRequest): Admission {
    const { clusterId, secrets, meta } = this.#deps
    const state = meta.state() as MetaState
    const facts = {
      index,
      clusterId,
      cluster: this.#cluster(),
      members: liveMembers(state)
        .filter((it) => it.index !== index)
        .map((it) => ({ index: it.index, name: it.name, peer: it.address })),
      sealed,
    }
    return { ...facts, proof: admissionProof(secrets.newest.secret, request, facts) }
  }

  #cluster(): Admission['cluster'] {
    const { config, meta } = this.#deps
    const { name, profile } = config.cluster
    const { partitions, replicationFactor, vnodes: virtualNodes } = meta.state() as MetaState
    const options = changedOptions(config.options)
    return { name, profile, partitions, replicationFactor, virtualNodes, options }
  }

  async #submit<T>(
    command: MetaCommand,
    what: string,
    value: (granted: number) => T,
  ): Promise<AdminAnswer<T>> {
    const outcome = await this.#deps.meta.submit(command)
    if (outcome.ok) return { ok: true, value: value(outcome.value) }
    return refusalOf('failed' in outcome ? outcome.failed : outcome.error, what)
  }
}
