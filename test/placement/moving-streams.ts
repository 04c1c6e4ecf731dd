import type { GroupId } from '../../src/ids/group-id.ts'
import type { NodeIndex } from '../../src/ids/node-index.ts'
import type { BulkSink } from '../../src/peer/bulk-port.ts'
import type { Dice } from '../topic/chaos-time.ts'
import type { MovingNode } from './moving-node.ts'
import type { MovingWorld } from './moving-world.ts'

/** Streams of snapshots. Some take seconds to begin or to end, so that a move can be taken back meanwhile. */
export class MovingStreams {
  readonly #world: MovingWorld
  readonly #dice: Dice
  /** `end`: Infinity while it is under way. */
  readonly #streams: { to: NodeIndex; group: GroupId; end: number }[] = []

  constructor(world: MovingWorld, dice: Dice) {
    this.#world = world
    this.#dice = dice
  }

  open(from: MovingNode, to: NodeIndex, header: unknown): BulkSink {
    const chunks: Uint8Array[] = []
    const end = (): Promise<void> => {
      const stream = { to, group: (header as [unknown, GroupId])[1], end: Infinity }
      this.#streams.push(stream)
      const carried = this.#carry(from, this.#world.node(to), header, chunks)
      return carried.finally(() => (stream.end = this.#world.time.monotonic()))
    }
    return { write: (chunk) => Promise.resolve(void chunks.push(chunk)), end, abort: () => {} }
  }

  /** When the last snapshot of the group for this node has ended. */
  lastTo(to: NodeIndex, group: GroupId): number {
    const own = this.#streams.filter((it) => it.to === to && it.group === group)
    return Math.max(...own.map(({ end }) => end))
  }

  async #carry(from: MovingNode, to: MovingNode, header: unknown, sent: Uint8Array[]) {
    const { links, time } = this.#world
    const wait = (): Promise<void> => {
      const ms = this.#dice.below(!links.calm && this.#dice.chance(20) ? 4_000 : 30)
      return new Promise((resolve) => time.after(ms, resolve))
    }
    const isLinked = (): boolean =>
      to.up && to.isOpen && !links.cut.has(`${from.index} ${to.index}`)
    let isAborted = false
    async function* chunks(): AsyncGenerator<Uint8Array> {
      for (const chunk of sent) {
        yield chunk
        await wait()
        if (isAborted || !isLinked()) throw new Error('the stream broke')
      }
    }
    await wait()
    if (!isLinked()) throw new Error('the stream broke')
    const stream = Object.assign(chunks(), { abort: () => void (isAborted = true) })
    await Promise.race([to.host.receiveBulk(from.index, header, stream), this.#death(to)])
  }

  #death(node: MovingNode): Promise<never> {
    return new Promise((_, reject) => node.atDeath.push(() => reject(new Error('it has died'))))
  }
}
