import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { poolBytes } from '../limits.ts'
import type { Cancel, Clock, Logger, Timers } from '../ports.ts'
import { endIdleHashThreads } from '../session/hash-threads.ts'
import { loadTrim, type Trim } from './allocator.ts'
import type { RunningNode } from './running-node.ts'

const lookEveryMs = 10_000
/** A node that takes less than this share of a core has nothing to do. */
const idleShare = 0.05
/**
 * So often in a row, because it costs more than time: V8 then drops the machine code of whatever has no object left,
 * as every publish in a pause has. When that was after 10 s, publishes behind a pause took 1.7 times the processor time.
 */
const idleLooks = 30
/** The second round drops the entities that nobody has needed since the first. V8 makes room smaller only when it collects twice more. */
const rounds = 4
/** Looks between them: longer than `repeatMs` of chat/repeats.ts, because a topic that is read anew recognises fewer of the messages that clients send again. */
const roundLooks = 7
/** A node that stays idle collects again after so many looks. Signs of life leave garbage that V8 by itself would keep for hours. */
const againLooks = 90
/** With more in use a collection would hold up the node for too long, bytes. */
const maxHeapBytes = 100 * 1024 * 1024
/** What of that is taken by a node without clients, and by a session or an open topic (docs/performance.md), bytes. */
const emptyBytes = 32 * 1024 * 1024
const openBytes = 10_000

/**
 * Lets V8's old space triple between two collections of all garbage. In a process that was idle once it may grow by only 30 %,
 * which also counts buffers, and V8 does not notice for a long time that there is much to do again. While a file was uploaded at 13 MB/s,
 * each node then stood still for 10 to 40 ms twice a second.
 */
const heapGrowth = '--heap-growing-percent=200'
/**
 * Where it has once seen objects survive, as the rows of a batch do while LevelDB writes it, V8 makes them in its old space from then on.
 * There they keep all that they point to. With many topics three times as much became old, and all garbage was collected that much more often.
 */
const allYoung = '--no-allocation-site-pretenuring'

/** For a process that is a node and nothing else. Call it after the start: from then on V8 takes no cached code. */
export function tuneHeap(): void {
  setFlagsFromString(`${heapGrowth} ${allYoung}`)
  Buffer.poolSize = poolBytes
}

export interface IdleMemoryDeps {
  readonly clock: Clock
  readonly timers: Timers
  /** CPU time that the process has used, ms. */
  readonly cpuMs: () => number
  readonly shrink: () => void
}

/**
 * Gives memory back when a busy time is over. V8 takes room for new objects while there is much to do,
 * and returns it only when it collects all garbage, which an idle process never needs to.
 */
export class IdleMemory {
  readonly #deps: IdleMemoryDeps
  readonly #looking: Cancel
  #lookedAt: number
  #cpuMs: number
  #idle = 0

  constructor(deps: IdleMemoryDeps) {
    this.#deps = deps
    this.#lookedAt = deps.clock.monotonic()
    this.#cpuMs = deps.cpuMs()
    this.#looking = deps.timers.every(lookEveryMs, () => this.#look())
  }

  close(): void {
    this.#looking()
  }

  #look(): void {
    const [now, cpuMs] = [this.#deps.clock.monotonic(), this.#deps.cpuMs()]
    const share = (cpuMs - this.#cpuMs) / (now - this.#lookedAt)
    this.#lookedAt = now
    this.#cpuMs = cpuMs
    this.#idle = share > idleShare ? 0 : this.#idle + 1
    const since = this.#idle - idleLooks
    const every = since < rounds * roundLooks ? roundLooks : againLooks
    if (since >= 0 && since % every === 0) this.#deps.shrink()
  }
}

/** Returns what an idle node does in each round. Its promise is never rejected. */
export function shrinker(node: RunningNode, logger: Logger, load = loadTrim): () => Promise<void> {
  let loading: Promise<Trim> | undefined
  let wasLarge = false
  // V8 counts garbage as used, so after a busy time only the node can tell how much is alive. It is believed until it was wrong.
  const mayCollect = (heldBytes: number): boolean =>
    !isLarge() || (!wasLarge && emptyBytes + heldBytes <= maxHeapBytes)
  const freeUnused = async (): Promise<void> => {
    const { sessions, topics } = node.facts.status()
    const clientBytes = (sessions + topics) * openBytes
    await endIdleHashThreads()
    if (!mayCollect(clientBytes)) return // then it would gain nothing to drop entities
    if (!mayCollect(clientBytes + (await node.dropUnused()))) return
    collectGarbage()
    wasLarge = isLarge()
  }
  return async () => {
    const trim = await (loading ??= load().catch((error: unknown): Trim => {
      logger.info(
        { error: String(error) },
        'malloc keeps what was freed: to trim it takes glibc and the package koffi',
      )
      return (freeing) => freeing()
    }))
    await trim(freeUnused).catch((error: unknown) =>
      logger.warn({ error: String(error) }, 'memory was not given back'),
    )
  }
}

function isLarge(): boolean {
  return getHeapStatistics().used_heap_size > maxHeapBytes
}

function collectGarbage(): void {
  collector ??= exposed()
  collector()
}

let collector: (() => void) | undefined

/** Node has the function only when it is started with a flag. A new context has it from then on. */
function exposed(): () => void {
  setFlagsFromString('--expose-gc')
  return runInNewContext('gc') as () => void
}
