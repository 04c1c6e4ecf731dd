import { noNode } from '../ids/node-index.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { MetaGroup } from '../meta/meta-group.ts'
import { liveMembers, memberAt } from '../meta/meta-state.ts'
import type { ClusterMember, MetaState } from '../meta/meta-state.ts'
import { isPeerAddress } from '../meta/names.ts'
import type { Cancel, Logger, Timers } from '../ports.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { peerKinds } from '../wire/peer-kinds.ts'
import { isCount, isName } from '../wire/peer-frames.ts'
import { adminRefusals, isAdminRefusal } from '../admin/admin-refusals.ts'
import type { AdminRefusal } from '../admin/admin-refusals.ts'

/** How often the node repeats its announcement until the cluster knows it, ms. It is not ready before. */
const againMs = 100
/**
 * After this many attempts somebody should find out why the cluster does not take the announcement.
 */
const patientTries = 100
const maxAddressLength = 300
/** Stands for the address of a node between its old one and its new one. No name server knows a name that ends so. */
const noAddress = (node: NodeIndex): string => `node-${node}-moves.invalid:1`

export type Announced = Pick<
  ClusterMember,
  'index' | 'address' | 'clientAddress' | 'bootId' | 'incarnation'
>

export interface AnnounceDeps {
  readonly self: Announced
  readonly meta: Pick<MetaGroup, 'state' | 'submit' | 'onChange'>
  /** The leader of meta, as far as this node knows. */
  lead(): NodeIndex
  /** The other nodes to which messages can be posted now. */
  linked(): readonly NodeIndex[]
  /** The names of the others, and why each is not linked. */
  unlinked(): Record<string, string>
  post(to: NodeIndex, m: PeerMessage): boolean
  /** Called once, before anybody is told. From then on the cluster may know this start. */
  beforeTelling(): void
  /** Another node has said where it is. The cluster may not have committed that yet. */
  onHeard(announced: Announced): void
  /** The cluster has committed that this node is no longer a member. */
  onRemoved(): void
  readonly timers: Timers
  readonly logger: Logger
}

/**
 * After each start a node tells the cluster where it can be reached, and that this is its newest
 * start. If its address has changed, nobody can connect to it and no answer reaches it, not even
 * the committed state. But it can connect to the others. So it tells one linked node after the
 * other, beginning with the leader. Each connects to it there, and passes it on to the leader, until
 * the committed state shows the new address:
 *
 *     [53, address, client address, boot id, incarnation]          and when it is refused      [53, why]
 */
export class AddressAnnouncer {
  readonly #deps: AnnounceDeps
  readonly #watching: Cancel
  #telling: Cancel = () => {}
  #turn = 0
  #tries = 0
  #hasBegun = false
  /** For each node, 0 for this one: the refusal that was logged last. */
  readonly #loggedRefusals = new Map<NodeIndex, string>()
  /** What each node has announced last, also this one. */
  readonly #heard = new Map<NodeIndex, Announced>()

  constructor(deps: AnnounceDeps) {
    this.#deps = deps
    this.#heard.set(deps.self.index, deps.self)
    this.#watching = deps.meta.onChange((state) => this.#watch(state))
    this.#telling = deps.timers.every(againMs, () => this.#tell())
  }

  close(): void {
    this.#watching()
    this.#telling()
  }

  /** A node that was away may have missed the address, and no leader may be there to tell it. */
  up(node: NodeIndex): void {
    const state = this.#deps.meta.state()
    if (state !== null && isKnown(state, this.#deps.self)) this.#post(node)
  }

  /** Returns true if the message was an announcement, or the answer to one. */
  receive(from: NodeIndex, m: PeerMessage): void {
    if (m.length === 2) this.#hearRefusal(0, this.#deps.self.address, m[1])
    else void this.#handOn(from, m)
  }

  #tell(): void {
    const { self, meta } = this.#deps
    const state = meta.state()
    if (state !== null && isKnown(state, self)) {
      this.#telling()
      // As in `up`: the leader may be lost before it has told them.
      for (const node of this.#deps.linked()) this.#post(node)
      return
    }
    const lead = this.#deps.lead()
    if (lead === self.index) {
      this.#begin()
      void this.#submit(self).then((why) => this.#hearRefusal(0, self.address, why))
      return
    }
    const nodes = this.#deps.linked()
    if (++this.#tries === patientTries) {
      this.#deps.logger.warn(
        { address: self.address, linked: nodes.length, unlinked: this.#deps.unlinked(), lead },
        lead === noNode
          ? 'this node waits for the others: a majority of the nodes must run and reach each other'
          : 'the cluster has not taken the address of this node yet; the log of its leader says why',
      )
    }
    const isFirst = this.#turn++ % 2 === 0 && lead !== noNode && nodes.includes(lead)
    const to = isFirst ? lead : nodes[this.#turn % nodes.length]
    if (to !== undefined) this.#post(to)
  }

  #post(to: NodeIndex): void {
    this.#begin()
    const { address, clientAddress, bootId, incarnation } = this.#deps.self
    this.#deps.post(to, [peerKinds.announce, address, clientAddress, bootId, incarnation])
  }

  #begin(): void {
    if (!this.#hasBegun) this.#deps.beforeTelling()
    this.#hasBegun = true
  }

  async #handOn(from: NodeIndex, m: PeerMessage): Promise<void> {
    const [, address, clientAddress, bootId, incarnation] = m
    const isWhole =
      isName(address, maxAddressLength) &&
      (clientAddress === '' || isName(clientAddress, maxAddressLength)) &&
      isCount(bootId) &&
      isName(incarnation, 64)
    if (!isWhole) return
    const announced = { index: from, address, clientAddress, bootId, incarnation }
    if (isPeerAddress(address)) {
      this.#heard.set(from, announced)
      this.#deps.onHeard(announced)
    }
    const refusal = await this.#submit(announced)
    this.#hearRefusal(from, address, refusal)
    // If the node cannot be reached at that address, only this log says why it is refused.
    if (refusal !== null) this.#deps.post(from, [peerKinds.announce, refusal])
  }

  /** Returns null if it is done, or if a later attempt may succeed. */
  async #submit(announced: Announced): Promise<AdminRefusal | null> {
    const { meta, self } = this.#deps
    const state = meta.state()
    // The cluster has not begun, so the leader would refuse it.
    if (state === null && this.#deps.lead() === self.index) return null
    if (state !== null && isKnown(state, announced)) return null
    const outcome = await meta.submit({ kind: 'set-address', ...announced })
    if (outcome.ok || 'failed' in outcome || outcome.error === 'not-bootstrapped') return null
    if (outcome.error === 'address-taken' && (await this.#vacate(announced.address))) return null
    return outcome.error
  }

  /**
   * Takes the address from a member that has started at another one since. Otherwise nodes that swap theirs would wait for each
   * other. Its boot id stays, so the cluster refuses this once it has that later start. Returns false if there is no such member.
   */
  async #vacate(address: string): Promise<boolean> {
    const { meta } = this.#deps
    const state = meta.state()
    const holder = state && liveMembers(state).find((it) => it.address === address)
    const said = holder && this.#heard.get(holder.index)
    if (!said || said.bootId <= holder.bootId || said.address === address) return false
    const { index, clientAddress, bootId, incarnation } = holder
    const same = { index, clientAddress, bootId, incarnation }
    await meta.submit({ kind: 'set-address', ...same, address: noAddress(index) })
    return true
  }

  /**
   * Logs a refusal once for each reason. `node`: the node that announced the address; 0: this one.
   */
  #hearRefusal(node: NodeIndex, address: string, reason: unknown): void {
    if (!isAdminRefusal(reason) || reason === this.#loggedRefusals.get(node)) return
    this.#loggedRefusals.set(node, reason)
    const whose = node === noNode ? 'this node' : `node ${node}`
    this.#deps.logger.error(
      { address, reason, says: adminRefusals[reason].says(address) },
      `the cluster does not take the address of ${whose}: others may not reach it`,
    )
  }

  #watch(state: MetaState): void {
    if (memberAt(state, this.#deps.self.index)?.state === 'removed') this.#deps.onRemoved()
  }
}

function isKnown(state: MetaState, self: Announced): boolean {
  const member = memberAt(state, self.index)
  return (
    member?.bootId === self.bootId &&
    member.address === self.address &&
    member.clientAddress === self.clientAddress &&
    member.incarnation === self.incarnation
  )
}
