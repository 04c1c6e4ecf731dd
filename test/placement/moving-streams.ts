import type { NodeIndex } from '../../src/ids/node-index.ts'
import type { BulkSink } from '../../src/peer/bulk-port.ts'
import type { Dice } from '../topic/chaos-time.ts'
import type { MovingNode } from './moving-node.ts'
import type { MovingWorld } from './moving-world.ts'

/** Streams of snapshots. Some take seconds to begin or to end, so that a move can be taken back meanwhile. */
export class MovingStreams {
  readonly #world: MovingWorld
  readonly #dice: Dice

  constructor(world: MovingWorld, dice: Dice) {
    this.#world = world
    this.#dice = dice
  }

  open(from: MovingNode, to: NodeIndex, header: unknown): BulkSink {
    const chunks: Uint8Array[] = []
    return {
      write: (chunk) => Promise.resolve(void chunks.push(chunk)),
      end: () => this.#carry(from, this.#world.node(to), header, chunks),
      abort: () => {},
    }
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
