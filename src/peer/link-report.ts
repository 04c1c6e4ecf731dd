import { asError } from '../errors.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { SeldomLines } from '../limits.ts'
import type { Clock, Counter, Logger, Metrics } from '../ports.ts'
import { handshakeRefusals, type HandshakeRefusal } from './handshake.ts'

export interface RefusedHandshake {
  /** Which side refused. */
  readonly by: 'us' | 'peer'
  readonly reason: HandshakeRefusal
  /** For people: name and address, as far as they are known. */
  readonly peer: string
}

/** Without a secret in common nobody can prove to a node that it was removed, so it does not stop by itself. */
const otherSecretCure =
  'run flotilla nodes on a node that is ready. If it does not list the node with the other secret, it was removed: stop it, and give it no secret. If it does: docs/operating/changing-the-secret.md. In a new cluster, compare the secret files with sha256sum: a line end counts, too'
const noTlsCure =
  'if it is a node of the cluster: set peer-tls to optional on all nodes, restart them one after another, and only then set it to required: docs/operating/tls-and-proxies.md'
const certificateCure =
  'if it is a node of the cluster: run flotilla config check on both, and compare their files of peer-tls-ca: docs/operating/tls-and-proxies.md'
const slowCure =
  'unless one of the two is an edge, requests may time out, and failover is slow. If they are far apart and leaders keep changing, raise tick-ms on all nodes; if the link is full, widen it: docs/operating/running.md'

/**
 * Metrics and log lines of all links. A refusal is logged at once. The same reason is then logged
 * at most once in `quietMs`, because a wrong node tries again every second.
 */
export class LinkReport {
  readonly #logger: Logger
  readonly #lines: SeldomLines
  readonly #refused: Readonly<Record<HandshakeRefusal, Counter>>
  readonly #resets: Counter
  readonly #overflows: Counter
  readonly #oversize: Counter
  readonly #kept: Counter
  readonly #tlsRefusals: Counter

  constructor(logger: Logger, metrics: Metrics, clock: Clock) {
    this.#logger = logger
    this.#lines = new SeldomLines(clock, quietMs)
    const counters = (Object.keys(handshakeRefusals) as HandshakeRefusal[]).map(
      (reason): [HandshakeRefusal, Counter] => {
        const name = `peer_refused_${reason.replaceAll('-', '_')}_total`
        return [reason, metrics.counter(name, `Handshakes refused: ${handshakeRefusals[reason]}`)]
      },
    )
    this.#refused = Object.fromEntries(counters) as Record<HandshakeRefusal, Counter>
    this.#resets = metrics.counter('peer_link_lost_total', 'Links to peers that broke while up')
    this.#overflows = metrics.counter(
      'peer_link_overflow_total',
      'Links reset because more waited for the peer than the bound',
    )
    this.#kept = metrics.counter(
      'peer_responses_kept_total',
      'Responses that had to wait for the link to the node that asked',
    )
    this.#tlsRefusals = metrics.counter(
      'peer_tls_refused_total',
      'Connections refused by TLS: no certificate of the cluster',
    )
    this.#oversize = metrics.counter(
      'peer_message_oversize_total',
      'Messages dropped because they were larger than a message may be',
    )
  }

  refused(handshake: RefusedHandshake): void {
    this.#refused[handshake.reason].add()
    if (!this.#lines.isDue(`${handshake.by} ${handshake.reason}`)) return
    // Nodes that join at the same time may not have heard of each other yet.
    const level = handshake.reason === 'unknown-member' ? 'warn' : 'error'
    const cure = handshake.reason === 'bad-proof' ? { cure: otherSecretCure } : {}
    this.#logger[level](
      { ...handshake, says: handshakeRefusals[handshake.reason], ...cure },
      handshake.by === 'us' ? 'peer: refused a node' : 'peer: a node refused us',
    )
  }

  lost(node: NodeIndex, wasUp: boolean, why: string): void {
    if (wasUp) this.#resets.add()
    const level = wasUp ? 'warn' : 'debug'
    this.#logger[level]({ node, why }, wasUp ? 'peer: link lost' : 'peer: link not made')
  }

  up(node: NodeIndex, bootId: number): void {
    this.#logger.info({ node, bootId }, 'peer: up')
  }

  down(node: NodeIndex, why: string): void {
    this.#logger.warn({ node, why }, 'peer: down')
  }

  slow(node: NodeIndex, rttMs: number): void {
    if (!this.#lines.isDue(`slow ${node}`)) return
    this.#logger.warn(
      { node, rttMs: Math.round(rttMs), cure: slowCure },
      'peer: round trips take more than half an election timeout',
    )
  }

  overflow(node: NodeIndex, bytes: number): void {
    this.#overflows.add()
    this.#logger.warn({ node, bytes }, 'peer: queue over its bound, link reset')
  }

  kept(): void {
    this.#kept.add()
  }

  oversize(node: NodeIndex, kind: number): void {
    this.#oversize.add()
    this.#logger.error({ node, kind }, 'peer: a message is larger than one may be; dropped')
  }

  serverFailed(error: Error): void {
    this.#logger.error({ error: error.message }, 'peer: the listening socket failed')
  }

  /** `reason`: what OpenSSL says, without the place in its source. */
  tlsRefused({ code, reason, message }: Error & { code?: string; reason?: string }): void {
    this.#tlsRefusals.add()
    const isPlain = code === 'ERR_SSL_WRONG_VERSION_NUMBER'
    if (!this.#lines.isDue(isPlain ? 'no tls' : 'tls')) return
    this.#logger.error(
      isPlain
        ? { error: 'it does not speak TLS, and this node requires that', cure: noTlsCure }
        : { error: reason ?? message, cure: certificateCure },
      'peer: refused a connection by TLS',
    )
  }

  bulkFailed(node: NodeIndex, error: unknown): void {
    const says = asError(error).message
    // Many groups send theirs at once to a node that lost its data, and are taken in one after the other.
    const level = this.#lines.isDue(`bulk ${node}`) ? 'warn' : 'debug'
    this.#logger[level]({ node, says }, 'peer: a bulk stream was not read to its end')
  }

  closedIncoming(peer: string, why: string): void {
    this.#logger.debug({ peer, why }, 'peer: incoming connection closed')
  }
}

/** A reason is logged at most once in this time, ms. There are few of them: sides times reasons. */
const quietMs = 10_000
