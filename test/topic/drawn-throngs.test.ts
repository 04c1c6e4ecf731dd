import { expect, test } from 'vitest'
import { playDrawn } from './drawn-links.ts'
import { throngs } from './drawn-throngs.ts'

// As drawn.test.ts, but vitest.config.ts loads the source with small bounds for this file.

const [first = 1, last = 4] = process.env['CHAOS_SEEDS']?.split('-').map(Number) ?? []

test('in any order of links all ends well: throngs', { timeout: 600_000 }, async () => {
  for (let seed = first; seed <= last; seed++) {
    const faults = { isSkewed: seed % 2 === 0, isMortal: seed % 4 >= 2 }
    expect(await playDrawn(throngs, seed, faults), `seed ${seed}`).toEqual([])
  }
})
