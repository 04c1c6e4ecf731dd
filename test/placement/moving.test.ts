import { expect, test } from 'vitest'
import { MovingStory } from './moving-story.ts'

/** `CHAOS_SEED=n` plays one seed and says what happens; `CHAOS_SEEDS=a-b` plays others. */
const { CHAOS_SEED, CHAOS_SEEDS = CHAOS_SEED } = process.env
const factors = [1, 2, 3, 5]

/** In 3 a group comes back while it is removed. In 268 a disk hangs as a node leaves. In 618 a cut log is set aside. */
function seeds(): number[] {
  if (CHAOS_SEEDS === undefined) return [3, 268, 618]
  const [from = 1, to = from] = CHAOS_SEEDS.split('-').map(Number)
  return Array.from({ length: to - from + 1 }, (_, i) => from + i)
}

test.for(seeds())(
  'P8: partitions move away and back while nodes fail, and nothing is lost or left: seed %i',
  { timeout: 600_000 },
  async (seed) => {
    const story = new MovingStory(seed, factors[seed % factors.length]!, seed % 7 !== 3)
    story.run.trace = CHAOS_SEED !== undefined
    expect(await story.play(100)).toEqual([])
  },
)
