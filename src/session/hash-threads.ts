import type { ScryptOptions } from 'node:crypto'
import { Worker } from 'node:worker_threads'

/** As many as derivations run at the same time (password-queue.ts). */
const floodThreadCount = 2
/** More derivations than so many at once, and then one each `calmEveryMs`, are a flood. */
export const maxCalmBurst = 16
const calmEveryMs = 1_000
/** A flood is over at most so long after its last derivation, ms. */
const floodLastsMs = 10_000

/**
 * The program of a thread, as text: the server is one file, and has no second one to start. On Linux the
 * priority is that of the thread alone. Elsewhere it would be that of the whole process.
 */
const program = `
const { scryptSync } = require('node:crypto')
const { getPriority, setPriority } = require('node:os')
const { parentPort, workerData } = require('node:worker_threads')
if (workerData.givesWay && process.platform === 'linux') setPriority(Math.min(getPriority() + 10, 19))
parentPort.on('message', ({ password, salt, bytes, options }) =>
  parentPort.postMessage(scryptSync(password, salt, bytes, options)))
`

interface Derivation {
  readonly password: string
  readonly salt: Uint8Array
  readonly bytes: number
  readonly options: ScryptOptions
}

interface Waiting {
  readonly resolve: (key: Buffer) => void
  readonly reject: (error: Error) => void
}

/** Tells a flood of derivations from the few that people cause. */
export class FloodWatch {
  /** When all derivations so far would have come, if they came calmly, monotonic ms. */
  #calmAt = -Infinity

  /** Counts one at `now`, monotonic ms. True: it is part of a flood. */
  count(now: number): boolean {
    const burstEndsAt = now + maxCalmBurst * calmEveryMs
    this.#calmAt = Math.min(
      Math.max(this.#calmAt, now) + calmEveryMs,
      burstEndsAt + floodLastsMs - calmEveryMs,
    )
    return this.#calmAt > burstEndsAt
  }
}

/** A thread that derives keys from passwords, one after the other. It is started when it is first needed. */
class HashThread {
  readonly #givesWay: boolean
  #worker: Worker | null = null
  readonly #waiting: Waiting[] = []

  /** `givesWay`: it has a lower priority than the rest of the node. */
  constructor({ givesWay }: { givesWay: boolean }) {
    this.#givesWay = givesWay
  }

  get length(): number {
    return this.#waiting.length
  }

  derive(derivation: Derivation): Promise<Buffer> {
    const worker = (this.#worker ??= this.#start())
    worker.ref()
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject })
      worker.postMessage(derivation)
    })
  }

  #start(): Worker {
    // Flags of the program that has started the node could change what `program` means.
    const workerData = { givesWay: this.#givesWay }
    const worker = new Worker(program, { eval: true, execArgv: [], workerData })
    worker.on('message', (key: Uint8Array) => {
      this.#waiting.shift()?.resolve(Buffer.from(key))
      // An idle thread does not keep the process alive.
      if (this.#waiting.length === 0) worker.unref()
    })
    worker.on('error', (error) => {
      this.#worker = null
      for (const { reject } of this.#waiting.splice(0)) reject(error)
    })
    return worker
  }
}

const watch = new FloodWatch()
const calmThread = new HashThread({ givesWay: false })
const floodThreads = Array.from(
  { length: floodThreadCount },
  () => new HashThread({ givesWay: true }),
)

/**
 * Derives a key on one of the threads. A flood only gets processor time that nobody else wants. Others get their share: on a busy
 * machine what is left is too little to log anybody in. Rejects if scrypt refuses the options.
 */
export function deriveKey(
  password: string,
  salt: Uint8Array,
  bytes: number,
  options: ScryptOptions,
): Promise<Buffer> {
  const threads = watch.count(performance.now()) ? floodThreads : [calmThread]
  const idlest = threads.reduce((a, b) => (b.length < a.length ? b : a))
  return idlest.derive({ password, salt, bytes, options })
}
