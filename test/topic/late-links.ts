import type { NodeIndex } from '../../src/ids/node-index.ts'
import type { World } from './world.ts'
import { sentCopy } from './sent-copy.ts'

/** Links of a world that can be held. Each keeps its order, so only what goes over different links can overtake. */
export class LateLinks {
  readonly #world: World
  /** By `from to`. */
  readonly #held = new Map<string, (() => void)[]>()
  readonly #broken = new Set<string>()
  /** Broken links whose senders do not know that the taker has died. */
  readonly #unnoticed = new Set<string>()

  constructor(world: World) {
    this.#world = world
    const post = world.post.bind(world)
    world.post = (from, to, message) => {
      if (this.#broken.has(`${from} ${to}`)) return this.#unnoticed.has(`${from} ${to}`)
      const held = this.#held.get(`${from} ${to}`)
      if (held === undefined) return post(from, to, message)
      const copy = sentCopy(message)
      return held.push(() => post(from, to, copy)) > 0
    }
  }

  hold(from: NodeIndex, to: NodeIndex): void {
    if (!this.#held.has(`${from} ${to}`)) this.#held.set(`${from} ${to}`, [])
  }

  /** The first messages that wait arrive, and the link stays held. */
  pass(from: NodeIndex, to: NodeIndex, count: number): void {
    for (const send of this.#held.get(`${from} ${to}`)?.splice(0, count) ?? []) send()
  }

  release(from: NodeIndex, to: NodeIndex): void {
    this.pass(from, to, Infinity)
    this.#held.delete(`${from} ${to}`)
  }

  /** What waits on the link is lost. Both nodes notice, and it is held again if it was. */
  reset(from: NodeIndex, to: NodeIndex): void {
    this.#notice(from, to)
    this.#held.get(`${from} ${to}`)?.splice(0)
    const [sender, taker] = [this.#world.node(from).topics, this.#world.node(to).topics]
    sender.nodeDown(to)
    taker.nodeDown(from)
    sender.nodeUp(to)
    taker.nodeUp(from)
  }

  /** The links between two nodes lose what waits, and take nothing until they are mended. */
  cut(one: NodeIndex, other: NodeIndex): void {
    for (const [from, to] of [
      [one, other],
      [other, one],
    ] as const) {
      this.#held.get(`${from} ${to}`)?.splice(0)
      this.#broken.add(`${from} ${to}`)
      this.#unnoticed.delete(`${from} ${to}`)
      this.#world.node(from).topics.nodeDown(to)
    }
  }

  /** The two directions come up one after the other. */
  mend(from: NodeIndex, to: NodeIndex): void {
    this.#notice(from, to)
    if (this.#broken.delete(`${from} ${to}`)) this.#world.node(from).topics.nodeUp(to)
  }

  /** The node has started again, without links. The other does not notice yet, and may still get what the earlier run has sent. */
  died(node: NodeIndex, other: NodeIndex): void {
    const [to, from] = [`${other} ${node}`, `${node} ${other}`]
    if (!this.#broken.has(to) || !this.#broken.has(from)) this.#unnoticed.add(to)
    this.#unnoticed.delete(from)
    this.#held.get(to)?.splice(0)
    this.#broken.add(to).add(from)
  }

  /** A link to an earlier run ends before a new one comes up (src/peer/peer.ts). */
  #notice(one: NodeIndex, other: NodeIndex): void {
    if (this.#unnoticed.has(`${one} ${other}`) || this.#unnoticed.has(`${other} ${one}`))
      this.cut(one, other)
  }
}
