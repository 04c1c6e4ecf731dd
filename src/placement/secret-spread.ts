import { sealSecret, unsealSecret } from '../admin/join-seal.ts'
import { secretId } from '../config/secret-versions.ts'
import type { ClusterSecrets, SecretVersion } from '../config/secret-versions.ts'
import { isNoSpace } from '../errors.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { NodeReport } from '../meta/node-report.ts'
import type { Cancel, Logger, Timers } from '../ports.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { peerKinds } from '../wire/peer-kinds.ts'

const lookEveryMs = 500

export interface SecretSpreadDeps {
  readonly secrets: ClusterSecrets
  readonly clusterId: string
  /** The other members. Null: this node does not know them yet. */
  members(): readonly NodeIndex[] | null
  /** The newest reports of the nodes. */
  reports(): ReadonlyMap<NodeIndex, Pick<NodeReport, 'secrets'>>
  post(to: NodeIndex, message: PeerMessage): boolean
  readonly timers: Timers
  readonly logger: Logger
}

/**
 * Tells every member what it does not know about the secrets, sealed under one that both have. When all
 * members have said that they have it, this node accepts no older one from other nodes. Each node
 * decides that for itself: whoever still has two can prove either.
 */
export class SecretSpread {
  readonly #deps: SecretSpreadDeps
  readonly #looking: Cancel

  constructor(deps: SecretSpreadDeps) {
    this.#deps = deps
    this.#looking = deps.timers.every(lookEveryMs, () => this.#stored(() => this.#look()))
  }

  close(): void {
    this.#looking()
  }

  /** Members that have not said that they have the newest secret. */
  missing(): readonly NodeIndex[] {
    const newest = secretId(this.#deps.secrets.newest)
    const reports = this.#deps.reports()
    return (this.#deps.members() ?? []).filter((it) => reports.get(it)?.secrets?.[0] !== newest)
  }

  /** Only members are believed. One that this node does not know yet says it again. */
  receive(from: NodeIndex, message: PeerMessage): void {
    if (this.#deps.members()?.includes(from) === true) this.#stored(() => this.#take(message))
  }

  #take([, id, sealed]: PeerMessage): void {
    const { secrets, clusterId, logger } = this.#deps
    const known = secrets.versions.find((it) => secretId(it) === id)
    const bundle =
      known === undefined ? null : unsealSecret(String(sealed), sealWord(known), clusterId)
    if (bundle === null || !secrets.take(bundle)) return
    logger.info({ version: secrets.newest.version }, 'this node has the new secret of the cluster')
  }

  /** On a full disk nothing changes, and the next turn tries again. */
  #stored(task: () => void): void {
    try {
      task()
    } catch (error) {
      if (!isNoSpace(error)) throw error
      this.#deps.logger.warn({ error: String(error) }, 'a new secret could not be stored')
    }
  }

  #look(): void {
    const { secrets, clusterId, logger } = this.#deps
    if (secrets.versions.length === 1 || this.#deps.members() === null) return
    if (secrets.accepted.length > 1 && this.missing().length === 0) {
      secrets.endOlder()
      const { version } = secrets.newest
      logger.info({ version }, 'all nodes have the new secret: older ones do not count any more')
    }
    const accepted = secrets.accepted.map(secretId)
    const known = secrets.versions.map(secretId)
    const reports = this.#deps.reports()
    for (const node of this.#deps.members() ?? []) {
      const theirs = reports.get(node)?.secrets ?? []
      // It lacks the newest, or accepts one that has ended.
      const isBehind = theirs[0] !== known[0] || theirs.some((it) => !accepted.includes(it))
      if (!isBehind) continue
      const common = secrets.versions.find((it) => theirs.includes(secretId(it)))
      if (common === undefined) continue
      const sealed = sealSecret(secrets.bundle(), sealWord(common), clusterId)
      this.#deps.post(node, [peerKinds.secrets, secretId(common), sealed])
    }
  }
}

/** What both sides can make a key from. Join tokens begin with another word. */
function sealWord({ secret }: SecretVersion): string {
  return `secret-${Buffer.from(secret).toString('base64url')}`
}
