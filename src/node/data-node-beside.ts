import { closeSync, existsSync, readdirSync, readlinkSync } from 'node:fs'
import { dirname } from 'node:path'
import type { LimitName, SharedLimit, SharedLimits } from '../session/shared-limits.ts'

/** What a data node and the edges beside it tell each other. */
export type BesideMessage =
  /** From an edge, and passed on to the others: see SharedLimit. */
  | {
      readonly kind: 'used'
      readonly limit: LimitName
      readonly by: string
      readonly count: number
      /** By `machineMs`. Edges up to 0.3.3 do not say it. */
      readonly at?: number
    }
  /** From the data node, and at once back from the edge: it runs. */
  | { readonly kind: 'ping' }
  /** From the data node. */
  | ({ readonly kind: 'stop' } & EdgeStop)

/** What an edge must know when its data node stops. */
export interface EdgeStop {
  /** The data node is no member any more, and so the edge shall be none. */
  readonly isRemoved: boolean
  /** How long files under way may still take, ms. The data node has used some of the time for its handover. */
  readonly transfersMs: number
}

/** The end of the channel between two processes. */
type Send = (message: BesideMessage, sent: () => void) => boolean | undefined

/**
 * Passes on what was used up of limits. While the other process does not read and too much waits for it, the rest is left
 * out: then the limits of a process that stands still are late, and nobody's memory fills.
 */
export function limitNews(send: Send): (message: BesideMessage) => void {
  let isFull = false
  return (message) => {
    if (!isFull) isFull = send(message, () => (isFull = false)) === false
  }
}

/** The data node that started this process, as an edge sees it. */
export class DataNodeBeside {
  readonly #listeners = new Map<string, Parameters<SharedLimit['onUsed']>[0]>()
  readonly #tell = limitNews((message, sent) =>
    process.send?.(message, undefined, undefined, () => sent()),
  )

  /** `data`: the folder of this edge, in that of the data node. `onStop`: called when the data node stops. */
  constructor(data: string, onStop: (how: EdgeStop) => void) {
    closeInherited(dirname(dirname(data)))
    process.on('message', (message: BesideMessage) => {
      if (message.kind === 'ping') process.send?.(message, undefined, undefined, () => {})
      else if (message.kind === 'stop') onStop(message)
      else if (message.kind === 'used') {
        const ageMs = Math.max(0, machineMs() - (message.at ?? Infinity))
        this.#listeners.get(message.limit)?.(message.by, message.count, performance.now() - ageMs)
      }
    })
  }

  readonly limits: SharedLimits = (limit) => ({
    used: (by, count) => this.#tell({ kind: 'used', limit, by, count, at: machineMs() }),
    onUsed: (listener) => void this.#listeners.set(limit, listener),
  })
}

/** The monotonic clock that all processes of a machine share. */
function machineMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n)
}

/**
 * LevelDB opens its files in a way that lets child processes inherit them. A file that the data node deletes would
 * take its space for as long as this process runs. Only Linux tells what is open.
 */
function closeInherited(folder: string): void {
  const open = '/proc/self/fd'
  for (const name of existsSync(open) ? readdirSync(open) : []) {
    const isOutput = Number(name) <= 2
    if (!isOutput && targetOf(`${open}/${name}`).startsWith(`${folder}/`)) closeSync(Number(name))
  }
}

/** Empty for the descriptor with which the folder was read: it is closed by now. */
function targetOf(link: string): string {
  try {
    return readlinkSync(link)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return ''
    throw error
  }
}
