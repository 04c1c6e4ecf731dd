import { expect, test, vi } from 'vitest'
import { playDrawn } from '../topic/drawn-links.ts'
import { imports } from './drawn-imports.ts'

// The progress is in memory, so that a seed always means the same run.
vi.mock('level', () => {
  const folders = new Map<string, Map<string, string>>()
  class Level {
    readonly #rows: Map<string, string>

    constructor(folder: string) {
      this.#rows = folders.getOrInsert(folder, new Map())
    }

    async get(key: string): Promise<unknown> {
      return this.#rows.has(key) ? JSON.parse(this.#rows.get(key)!) : undefined
    }

    async batch(changes: readonly { key: string; value: unknown }[]): Promise<void> {
      for (const { key, value } of changes) this.#rows.set(key, JSON.stringify(value))
    }

    iterator({ gte, lt }: { gte: string; lt: string }): [string, unknown][] {
      const rows = [...this.#rows].filter(([key]) => key >= gte && key < lt)
      return rows.map(([key, value]) => [key, JSON.parse(value)])
    }

    values(range: { gte: string; lt: string }): unknown[] {
      return this.iterator(range).map(([, value]) => value)
    }
  }
  return { Level }
})

/** As in test/topic/drawn.test.ts. */
const [first = 1, last = 4] = process.env['CHAOS_SEEDS']?.split('-').map(Number) ?? []

test('an import ends as if nothing had disturbed it', { timeout: 600_000 }, async () => {
  for (let seed = first; seed <= last; seed++) {
    const faults = { isSkewed: seed % 2 === 0, isMortal: seed % 4 >= 2, rounds: 3 }
    expect(await playDrawn(imports, seed, faults), `seed ${seed}`).toEqual([])
  }
})
