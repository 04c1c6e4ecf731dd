import { setTimeout as pause } from 'node:timers/promises'
import type { MemberProgress } from '../../admin/facts.ts'
import { CommandFailed } from '../exit-codes.ts'
import { changeSpreadsMs } from './change-cluster.ts'
import type { ClusterChange, ProgressListener } from './change-cluster.ts'
import { askAll } from './find-cluster.ts'

/** Two commands that have both stepped back try again at random moments within this time, ms. */
const stepBackMs = 2_000

/** Finds the node that takes the place of `old`. */
export class Replacement {
  readonly #change: ClusterChange
  readonly #listener: ProgressListener
  readonly #old: MemberProgress
  /** Since when no node lists the join token, monotonic ms. */
  #tokenMissedAt: number | null = null

  constructor(change: ClusterChange, listener: ProgressListener, old: MemberProgress) {
    this.#change = change
    this.#listener = listener
    this.#old = old
  }

  /** Waits until the member of that name is active. Throws CommandFailed `refused` if it cannot take the place. */
  named(name: string): Promise<MemberProgress> {
    return this.#change.watch(({ nodes }) => {
      const node = nodes.find((it) => it.name === name)
      if (node === undefined || !this.#canReplace(node)) {
        const says = `${name} cannot take what ${this.#old.name} holds. Name the new node: flotilla nodes lists all`
        throw new CommandFailed('refused', says)
      }
      if (node.state === 'joining' || node.up) return this.#ifFit(node)
      throw new CommandFailed('refused', `${name} does not answer. Start it, or name another node`)
    })
  }

  /**
   * Waits for an active member that was none `before`, and that no other node has left for. Nothing says for whom
   * a node has joined. But the cluster puts drains in an order: so drain, count again, and step back if another was first.
   * Throws CommandFailed `refused` if the join token with the id `token` ends before a node has come.
   */
  async joined(before: readonly MemberProgress[], token?: string): Promise<MemberProgress> {
    const { name, index, role, state } = this.#old
    for (;;) {
      let isGone = false
      const fresh = await this.#change.watch(async ({ nodes }) => {
        // Its name or its address may have been needed for the new node.
        isGone = nodes.every((it) => it.index !== index)
        const hasCome = this.#comers(before, nodes).spare !== undefined
        if (!hasCome && token !== undefined) await this.#needToken(token, isGone)
        return this.#spare(before, nodes)
      })
      if (isGone || role === 'edge' || state !== 'active') return fresh
      await this.#setState('draining')
      const nodes = await this.#change.whenDraining(name)
      if (nodes.every((it) => it.index !== index) || this.#spare(before, nodes)) return fresh
      await this.#setState('active')
      await pause(Math.random() * stepBackMs)
    }
  }

  async #setState(state: 'active' | 'draining'): Promise<void> {
    const { name } = this.#old
    await this.#change.unlessRemoved(name, this.#change.setState(name, state))
  }

  /** Makes no other token: somebody may have ended this one to keep nodes out. A node that is behind lists it late. */
  async #needToken(id: string, isGone: boolean): Promise<void> {
    const lists = await askAll(this.#change.nodes, (admin) => admin.tokens())
    const known = lists.flatMap((it) => ('value' in it ? [it.value] : []))
    const isMissed = known.length > 0 && known.flat().every((it) => it.id !== id)
    const now = performance.now()
    this.#tokenMissedAt = isMissed ? (this.#tokenMissedAt ?? now) : null
    if (now - (this.#tokenMissedAt ?? now) < changeSpreadsMs) return
    const cure = isGone
      ? `${this.#old.name} is removed already, so only make a new one: flotilla token new`
      : 'Run this command again for a new one'
    throw new CommandFailed(
      'refused',
      `the join token has ended before the new node came: it has expired or was revoked, or the secret was changed. ${cure}`,
    )
  }

  #spare(
    before: readonly MemberProgress[],
    now: readonly MemberProgress[],
  ): MemberProgress | undefined {
    const { spare, fresh, left } = this.#comers(before, now)
    if (spare !== undefined) return this.#ifFit(spare)
    this.#listener.progress(
      fresh.length === 0
        ? 'waiting for the new node to join'
        : `waiting for another new node: ${namesOf(fresh)} came, but ${namesOf(left)} went`,
    )
    return undefined
  }

  /** Who has come and who has left. `spare`: one that has come for none of those, fit or not. */
  #comers(before: readonly MemberProgress[], now: readonly MemberProgress[]) {
    const staying = (nodes: readonly MemberProgress[]): MemberProgress[] =>
      nodes.filter((it) => this.#canReplace(it) && it.state !== 'draining')
    // One that was still joining, as for a command that was interrupted, counts when it has got further. It may never.
    const hasJoined = ({ index }: MemberProgress): boolean =>
      now.some((it) => it.index === index && it.state === 'active')
    const known = before.filter((it) => it.state !== 'joining' || !hasJoined(it))
    const fresh = without(staying(now), known)
    // An edge says that it is one only after it has joined.
    const active = staying(before).filter((it) => it.state === 'active')
    const left = without(active, staying(now))
    const spare = fresh.toSorted((a, b) => Number(isFit(b)) - Number(isFit(a)))[left.length]
    return { spare, fresh, left }
  }

  /** Otherwise says what it waits for. */
  #ifFit(node: MemberProgress): MemberProgress | undefined {
    if (isFit(node)) return node
    const hint = node.state === 'joining' ? '; if that lasts: flotilla doctor' : ''
    this.#listener.progress(
      `${node.name} ${node.up ? `is ${node.state}` : 'does not answer'}${hint}`,
    )
    return undefined
  }

  /** Edges hold nothing, and join by themselves whenever a node starts with more of them. */
  #canReplace({ index, role }: MemberProgress): boolean {
    return index !== this.#old.index && (role !== 'edge' || this.#old.role === 'edge')
  }
}

function isFit({ state, up }: MemberProgress): boolean {
  return state === 'active' && up
}

function without(
  nodes: readonly MemberProgress[],
  others: readonly MemberProgress[],
): MemberProgress[] {
  return nodes.filter(({ index }) => others.every((it) => it.index !== index))
}

function namesOf(nodes: readonly MemberProgress[]): string {
  return nodes.map(({ name }) => name).join(', ')
}
