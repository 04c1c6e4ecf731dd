import { expect, test, vi } from 'vitest'
import { repeatMs } from '../../src/chat/repeats.ts'
import type { Trim } from '../../src/node/allocator.ts'
import type { RunningNode } from '../../src/node/running-node.ts'
import { silentLogger } from '../../src/ports.ts'
import { IdleMemory, shrinker } from '../../src/node/idle-memory.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

test('memory is given back long after a busy time, and then four times an hour', () => {
  const time = new VirtualTime()
  let cpuMs = 0
  let collected = 0
  const memory = new IdleMemory({
    clock: time,
    timers: time,
    cpuMs: () => cpuMs,
    shrink: () => collected++,
  })
  const pass = (seconds: number, share: number): number => {
    for (let i = 0; i < seconds; i++) {
      cpuMs += 1_000 * share
      time.advance(1_000)
    }
    return collected
  }
  expect(pass(60, 0.3)).toBe(0)
  expect(pass(240, 0.01)).toBe(0)
  expect(pass(10, 0.3)).toBe(0)
  expect(pass(240, 0.01)).toBe(0)
  expect(pass(60, 0.01)).toBe(1)
  expect(pass(repeatMs / 1_000, 0.01), 'topics stay while clients may repeat').toBe(1)
  expect(pass(480, 0.01)).toBe(4)
  expect(pass(20, 0.3)).toBe(4)
  expect(pass(600, 0.01)).toBe(8)
  expect(pass(3_600, 0.01)).toBe(12)
  memory.close()
})

const noTrim = (): Promise<Trim> => Promise.reject(new Error('no glibc'))

function nodeWith(topics: number, dropUnused: () => Promise<number>): RunningNode {
  return { facts: { status: () => ({ sessions: 0, topics }) }, dropUnused } as RunningNode
}

/** Only a collection of all garbage clears a weak reference. */
async function collects(shrink: () => Promise<void>): Promise<boolean> {
  const garbage = new WeakRef({})
  await new Promise((resolve) => setImmediate(resolve))
  await shrink()
  return garbage.deref() === undefined
}

test('garbage is collected without a flag of the process, also where malloc cannot be trimmed, which is said once', async () => {
  const info = vi.fn()
  const shrink = shrinker(
    nodeWith(0, async () => 0),
    { ...silentLogger, info },
    noTrim,
  )
  expect([await collects(shrink), await collects(shrink)]).toEqual([true, true])
  expect(info.mock.calls).toEqual([
    [{ error: 'Error: no glibc' }, expect.stringContaining('koffi')],
  ])
})

test('a large heap is collected only if the node holds little of it', async () => {
  const ballast = Array.from({ length: 120 }, () => Array.from({ length: 2 ** 17 }, () => 1))
  const round = async (topics: number, entityBytes: number) => {
    const drop = vi.fn(async () => entityBytes)
    const isCollected = await collects(shrinker(nodeWith(topics, drop), silentLogger, noTrim))
    return { drops: drop.mock.calls.length, isCollected }
  }
  expect(await round(100, 1e6)).toEqual({ drops: 1, isCollected: true })
  expect(await round(100, 200e6)).toEqual({ drops: 1, isCollected: false })
  expect(await round(50_000, 0)).toEqual({ drops: 0, isCollected: false })
  const mistaken = shrinker(
    nodeWith(0, async () => 0),
    silentLogger,
    noTrim,
  )
  expect([await collects(mistaken), await collects(mistaken)]).toEqual([true, false])
  expect(ballast).toHaveLength(120) // alive until here
})

test('a round that fails is logged, and does not end the process', async () => {
  const warn = vi.fn()
  const node = nodeWith(0, () => Promise.reject(new Error('the store is closed')))
  await shrinker(node, { ...silentLogger, warn }, noTrim)()
  expect(warn.mock.calls).toEqual([[{ error: 'Error: the store is closed' }, expect.any(String)]])
})
