import { constants, PerformanceObserver } from 'node:perf_hooks'
import { setFlagsFromString } from 'node:v8'
import { measureMemory, runInNewContext } from 'node:vm'
import { expect, onTestFinished, test, vi } from 'vitest'
import { watchHeap } from '../../src/admin/heap-watch.ts'
import { silentLogger } from '../../src/ports.ts'
import { countingMetrics } from '../session/edge-fixture.ts'

test('the gauge of the heap follows what is alive', async () => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  const values = new Map<string, number>()
  onTestFinished(watchHeap(countingMetrics(values), 1_000, silentLogger).close)
  const liveMb = (): number => (collect(), (values.get('heap_live_bytes') ?? 0) / 1e6)
  const patient = { timeout: 10_000 }
  const held = [Array<number>(10_000_000).fill(0.5)]
  await expect.poll(liveMb, patient).toBeGreaterThan(80)
  const full = liveMb()
  held.pop()
  await expect.poll(liveMb, patient).toBeLessThan(full - 60)
  expect(values.get('heap_limit_bytes')).toBe(1_000)
})

test('a process that makes no garbage learns by measuring that memory is free again', async () => {
  const heap = watchHeap(countingMetrics(new Map()), 1e6, silentLogger)
  const warned = vi.spyOn(process, 'emitWarning')
  onTestFinished(() => (heap.close(), warned.mockRestore()))
  let liveMb = 0
  onTestFinished(heap.watch((share) => (liveMb = share)))
  const measured = (): Promise<number> => new Promise((done) => heap.measure(() => done(liveMb)))
  const patient = { timeout: 10_000 }
  const held = [Array<number>(10_000_000).fill(0.5)]
  await measured()
  await expect.poll(measured, patient).toBeGreaterThan(80)
  const full = await measured()
  held.pop()
  await expect.poll(measured, patient).toBeLessThan(full - 60)
  expect(warned).not.toHaveBeenCalled()
  expect(Reflect.get(process, 'emitWarning')).toBe(warned)
})

test('a collection that is under way is left to its steps', async () => {
  const heap = watchHeap(countingMetrics(new Map()), 1e6, silentLogger)
  onTestFinished(heap.close)
  const order: string[] = []
  onTestFinished(heap.watch(() => order.push('collected')))
  // A chain cannot be visited side by side, so its collection takes many turns.
  let chain: object = {}
  for (let n = 0; n < 1_000_000; n++) chain = { chain }
  const askMeanwhile = async (): Promise<string | undefined> => {
    const observer = new PerformanceObserver((list) => {
      const { detail } = list.getEntries().at(-1) as { detail?: { kind?: number } }
      if (detail?.kind !== constants.NODE_PERFORMANCE_GC_INCREMENTAL) return
      order.length = 0
      heap.measure(() => order.push('done'))
    })
    observer.observe({ entryTypes: ['gc'] })
    await measureMemory({ execution: 'eager' })
    observer.disconnect()
    return order[0]
  }
  await expect.poll(askMeanwhile, { timeout: 10_000 }).toBe('done')
  expect(chain).toBeDefined()
})
