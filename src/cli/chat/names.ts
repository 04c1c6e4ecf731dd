import type { SubRow } from '../../client/protocol.ts'
import { harmless } from '../harmless.ts'

/** The names that people gave themselves, by id of the user or topic. */
export class Names {
  readonly #names = new Map<string, string>()

  learn(id: string | undefined, publicPart: unknown): void {
    if (id === undefined || typeof publicPart !== 'object' || publicPart === null) return
    const { fn } = publicPart as { fn?: unknown }
    if (typeof fn !== 'string' || fn === '' || this.#names.size >= maxNames) return
    const name = harmless(fn).slice(0, 40)
    if (!readsAsMe(name)) this.#names.set(id, name)
  }

  learnRows(rows: readonly SubRow[]): void {
    for (const row of rows) this.learn(row.user ?? row.topic, row.public)
  }

  has(id: string): boolean {
    return this.#names.has(id)
  }

  /** Returns the name, or the id if there is none. */
  of(id: string): string {
    return this.#names.get(id) ?? harmless(id)
  }
}

/** One's own lines begin with `me:`. U+0435 is the Cyrillic e. */
function readsAsMe(name: string): boolean {
  const [start = ''] = name.normalize('NFKC').split(':')
  return /^m[e\u0435]$/iu.test(start.replaceAll(/[^\p{L}\p{N}]/gu, ''))
}

/** Above: later names are shown as ids. */
const maxNames = 10_000
