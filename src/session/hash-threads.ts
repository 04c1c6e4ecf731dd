import type { ScryptOptions } from 'node:crypto'
import { Worker } from 'node:worker_threads'

/** `normal`: that of the node. `low`: only processor time that nobody else wants. */
export type HashPriority = 'normal' | 'low'

export const hashThreadCounts: Readonly<Record<HashPriority, number>> = { normal: 1, low: 2 }

/**
 * The program of a thread, as text: the server is one file, and has no second one to start. On Linux the
 * priority is that of the thread alone. Elsewhere it would be that of the whole process.
 */
const program = `
const { scryptSync } = require('node:crypto')
const { getPriority, setPriority } = require('node:os')
const { parentPort, workerData } = require('node:worker_threads')
if (workerData === 'low' && process.platform === 'linux') setPriority(Math.min(getPriority() + 10, 19))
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

/** A thread that derives keys from passwords, one after the other. It is started when it is first needed. */
class HashThread {
  readonly #priority: HashPriority
  #worker: Worker | null = null
  readonly #waiting: Waiting[] = []

  constructor(priority: HashPriority) {
    this.#priority = priority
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

  async endIfIdle(): Promise<void> {
    if (this.#waiting.length > 0) return
    const worker = this.#worker
    this.#worker = null
    await worker?.terminate()
  }

  #start(): Worker {
    // Flags of the program that has started the node could change what `program` means.
    const worker = new Worker(program, { eval: true, execArgv: [], workerData: this.#priority })
    worker.on('message', (key: Uint8Array) => {
      this.#waiting.shift()?.resolve(Buffer.from(key))
      // An idle thread does not keep the process alive.
      if (this.#waiting.length === 0) worker.unref()
    })
    worker.on('error', (error: Error) => {
      this.#worker = null
      for (const { reject } of this.#waiting.splice(0)) reject(error)
    })
    return worker
  }
}

const threads: Readonly<Record<HashPriority, readonly HashThread[]>> = {
  normal: Array.from({ length: hashThreadCounts.normal }, () => new HashThread('normal')),
  low: Array.from({ length: hashThreadCounts.low }, () => new HashThread('low')),
}

/** Derives a key on one of the threads. Rejects if scrypt refuses the options. */
export function deriveKey(derivation: Derivation, priority: HashPriority): Promise<Buffer> {
  const idlest = threads[priority].reduce((a, b) => (b.length < a.length ? b : a))
  return idlest.derive(derivation)
}

/** A thread has a heap of its own, and keeps the memory of its last derivation. The next derivation starts one again. */
export async function endIdleHashThreads(): Promise<void> {
  await Promise.all(
    Object.values(threads)
      .flat()
      .map((thread) => thread.endIfIdle()),
  )
}
