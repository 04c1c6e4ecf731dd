import type { ClusterSecrets } from '../config/secret-versions.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { isMajority } from '../majority.ts'
import type { MetaGroup } from '../meta/meta-group.ts'
import { joinedDataMembers, memberAt } from '../meta/meta-state.ts'
import type { NodeReport } from '../meta/node-report.ts'
import type { Clock } from '../ports.ts'
import { refusalOf } from './admin-refusals.ts'
import type { AdminAnswer } from './administration.ts'
import { keepsMostPartitions } from './reach.ts'

/** How far a change of the cluster's secret has got. */
export interface SecretReport {
  /** Of the secret that counts. 1: it was never changed. */
  readonly version: number
  /** Members that do not have it yet. */
  readonly missing: readonly string[]
  /** True while nodes accept an older one from each other. */
  readonly acceptsOlder: boolean
  /** Until when logins of the time before are accepted, ms since 1970. Null: there are none. */
  readonly loginsUntilMs: number | null
}

export interface NewSecret extends SecretReport {
  /** From now on this node takes requests of administrators only with this token. */
  readonly adminToken: string
}

export interface SecretRotationDeps {
  readonly meta: Pick<MetaGroup, 'state' | 'submit'>
  readonly secrets: ClusterSecrets
  /** Members that have not said that they have the newest secret. */
  missing(): readonly NodeIndex[]
  reports(): ReadonlyMap<NodeIndex, Pick<NodeReport, 'secrets'>>
  readonly clock: Clock
}

/** Changes the secret of the cluster while it runs. placement/secret-spread.ts gives it to all nodes. */
export class SecretRotation {
  readonly #deps: SecretRotationDeps

  constructor(deps: SecretRotationDeps) {
    this.#deps = deps
  }

  report(): SecretReport {
    const { secrets, clock } = this.#deps
    const untils = secrets.versions.slice(1).map((it) => it.loginsUntilMs ?? 0)
    const last = Math.max(0, ...untils)
    return {
      version: secrets.newest.version,
      missing: this.#deps.missing().map((node) => this.#nameOf(node)),
      acceptsOlder: secrets.accepted.length > 1,
      loginsUntilMs: last > clock.now() ? last : null,
    }
  }

  /**
   * `from`: the version that the caller saw, so that a repeated request changes nothing. Join tokens
   * end, because whoever has the old secret may have made some.
   */
  async rotate(from: number, keepLoginsMs: number): Promise<AdminAnswer<NewSecret>> {
    const { secrets, meta, clock } = this.#deps
    if (from !== secrets.newest.version) return refusalOf('conflict', 'the secret')
    const [missing] = this.#deps.missing()
    if (secrets.accepted.length > 1 && missing !== undefined) {
      return refusalOf('secret-spreads', this.#nameOf(missing))
    }
    // A minority would leave out the most numbers, and overrule the command that is repeated elsewhere.
    const refusal = this.#refuseMinority()
    if (refusal !== null) return refusal
    for (const [node, { secrets: known }] of this.#deps.reports()) {
      if (known === undefined) return refusalOf('old-program', this.#nameOf(node))
    }
    for (const { hash } of meta.state()?.tokens ?? []) {
      const outcome = await meta.submit({ kind: 'revoke-token', hash })
      if (!outcome.ok && !('error' in outcome)) return refusalOf(outcome.failed, 'the secret')
    }
    if (from !== secrets.newest.version) return refusalOf('conflict', 'the secret')
    secrets.rotate(clock.now(), keepLoginsMs, this.#deps.missing().length)
    return { ok: true, value: { ...this.report(), adminToken: secrets.adminToken } }
  }

  /** Nodes that lack the newest secret are shut out from now on. Refused unless a majority of the data nodes stays. */
  endOlder(): AdminAnswer<SecretReport> {
    const { secrets } = this.#deps
    const refusal = secrets.accepted.length > 1 ? this.#refuseMinority() : null
    if (refusal !== null) return refusal
    secrets.endOlder()
    return { ok: true, value: this.report() }
  }

  /** Null: a majority of the data nodes is known to have the newest secret, and most partitions can do with those. */
  #refuseMinority(): AdminAnswer<never> | null {
    const state = this.#deps.meta.state()
    if (state === null) return refusalOf('not-bootstrapped')
    const all = joinedDataMembers(state)
    const missing = this.#deps.missing()
    const out = all.filter(({ index }) => missing.includes(index))
    const stays = (node: NodeIndex): boolean => !missing.includes(node)
    const keepsMost = isMajority(all.length - out.length, all.length)
    if (keepsMost && keepsMostPartitions(state.table, stays)) return null
    return refusalOf('secret-of-minority', out.map(({ name }) => name).join(', '))
  }

  #nameOf(node: NodeIndex): string {
    const state = this.#deps.meta.state()
    return (state === null ? undefined : memberAt(state, node)?.name) ?? String(node)
  }
}
