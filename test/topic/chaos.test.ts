import { expect, test } from 'vitest'
import { ChaosRun } from './chaos-run.ts'

/** `CHAOS_SEED=n` plays one seed and says what happens; `CHAOS_SEEDS=a-b` plays others. */
const { CHAOS_SEED, CHAOS_SEEDS } = process.env

function seeds(last = 40): number[] {
  if (CHAOS_SEED !== undefined) return [Number(CHAOS_SEED)]
  const [from = 1, to = last] = (CHAOS_SEEDS ?? '').split('-').filter(Boolean).map(Number)
  return Array.from({ length: to - from + 1 }, (_, i) => from + i)
}

test('chaos: whatever fails, each message is stored once, in one order, and reaches everybody', async () => {
  for (const seed of seeds()) {
    const run = new ChaosRun(seed)
    run.trace = CHAOS_SEED !== undefined
    expect(await run.play(), `seed ${seed}`).toEqual([])
  }
}, 600_000)

test('a second after a short fault nobody waits for an answer or a message', async () => {
  for (const seed of seeds()) {
    const run = new ChaosRun(seed)
    run.trace = CHAOS_SEED !== undefined
    expect(await run.playBursts(), `seed ${seed}`).toEqual([])
  }
}, 600_000)

test.for(['play', 'playBursts'] as const)(
  'cramped: the same holds with little memory and large messages: %s',
  { timeout: 600_000 },
  async (play) => {
    for (const seed of seeds(play === 'play' ? 3 : 1)) {
      const run = new ChaosRun(seed, true)
      run.trace = CHAOS_SEED !== undefined
      expect(await run[play](), `seed ${seed}`).toEqual([])
    }
  },
)
