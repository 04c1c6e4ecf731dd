import { readdirSync, readFileSync } from 'node:fs'
import { getPriority } from 'node:os'
import { expect, test } from 'vitest'
import { deriveKey, FloodWatch, maxCalmBurst } from '../../src/session/hash-threads.ts'

/** Which of `count` derivations are part of a flood, if one comes every `everyMs` from `fromMs` on. */
const floods = (watch: FloodWatch, count: number, everyMs: number, fromMs = 0): boolean[] =>
  Array.from({ length: count }, (_, n) => watch.count(fromMs + n * everyMs))

test('a burst, and then a login each second, are no flood', () => {
  const watch = new FloodWatch()
  expect(floods(watch, maxCalmBurst, 0)).not.toContain(true)
  expect(floods(watch, 1_000, 1_000, 1_000)).not.toContain(true)
})

test('a flood gets no more than the burst at the priority of the node, and is over 10 s later', () => {
  const watch = new FloodWatch()
  const seen = floods(watch, 10_001, 10)
  expect(seen.filter((isFlood) => !isFlood)).toHaveLength(maxCalmBurst)
  expect(watch.count(110_000)).toBe(false)
})

test('only the threads of a flood give way to the rest of the node', async () => {
  const derive = () => deriveKey('secret', new Uint8Array(16), 32, { N: 16 })
  const lowest = (): number => {
    const stats = readdirSync('/proc/self/task').map((id) =>
      readFileSync(`/proc/self/task/${id}/stat`, 'utf8'),
    )
    return Math.max(...stats.map((it) => Number(it.slice(it.lastIndexOf(')') + 2).split(' ')[16])))
  }
  await derive()
  expect(lowest()).toBe(getPriority())
  await Promise.all(Array.from({ length: 2 * maxCalmBurst }, derive))
  // 19 is the least that a thread can ask for, also when all of them have little already.
  expect(lowest()).toBe(Math.min(19, getPriority() + 10))
})
