import { expect, test } from 'vitest'
import { bereaved, goesOn } from './world/deaths.ts'

/** More with CHAOS_SEEDS; from another place with CHAOS_FROM. A failing run names its seed. */
const from = Number(process.env['CHAOS_FROM'] ?? 1)
const count = Number(process.env['CHAOS_SEEDS'] ?? 200)
const seeds = Array.from({ length: count }, (_, i) => from + i)

test.for(seeds)('under seed %i the survivors of a change of members go on', (seed) => {
  expect(goesOn(bereaved(seed))).toBe(true)
})
