import type { NodeIndex } from '../ids/node-index.ts'
import type { Clock, Link } from '../ports.ts'

/** Up to this round trip, ms, it does no harm to ask one thing after the other. */
const nearMs = 4
const maxSpread = 16
/** A batch should take at most so much longer than its round trips, ms. On a narrow line everybody waits behind its answers. */
const slackMs = 250
/** A batch is at most so many times as large as the one before. */
const maxGain = 4

interface DistanceDeps {
  /** The other members. */
  nodes(): Iterable<NodeIndex>
  linkTo?(node: NodeIndex): Pick<Link, 'leastRttMs'> | undefined
  readonly clock: Pick<Clock, 'monotonic'>
}

/** The questions that one long answer asks at the same time. */
export interface Batches {
  /** How many the next batch may have. */
  readonly size: number
  /** Runs a batch, and learns from its time. */
  run<T>(ask: () => Promise<T>): Promise<T>
}

/**
 * Lets long answers ask more at once where other nodes are far away. Each question takes two round trips, one to the owner and one for
 * its confirmation. Among near nodes more at once would only cost memory.
 */
export class Distance {
  readonly #deps: DistanceDeps

  constructor(deps: DistanceDeps) {
    this.#deps = deps
  }

  /** How many times as much may be asked at once: 1 to 16. By itself it is only for answers that are sure to be small. */
  get spread(): number {
    return Math.min(maxSpread, Math.ceil(Math.max(nearMs, this.#farthestMs()) / nearMs))
  }

  /** They begin with `least` questions, and grow to `spread` times as many while that hardly makes them slower. */
  batches(least: number, most = Infinity): Batches {
    const { clock } = this.#deps
    const batches = {
      size: least,
      run: async <T>(ask: () => Promise<T>): Promise<T> => {
        const began = clock.monotonic()
        const answer = await ask()
        const queuedMs = Math.max(1, clock.monotonic() - began - 2 * this.#farthestMs())
        const fitting = Math.floor(batches.size * Math.min(maxGain, slackMs / queuedMs))
        batches.size = Math.max(least, Math.min(fitting, least * this.spread, most))
        return answer
      },
    }
    return batches
  }

  #farthestMs(): number {
    let farthestMs = 0
    for (const node of this.#deps.nodes())
      farthestMs = Math.max(farthestMs, this.#deps.linkTo?.(node)?.leastRttMs ?? 0)
    return farthestMs
  }
}
