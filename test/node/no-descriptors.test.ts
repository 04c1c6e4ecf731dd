import { expect, onTestFinished, test, vi } from 'vitest'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import { ClusterQuestions } from '../../src/node/cluster-questions.ts'
import type { ClusterQuestionsDeps } from '../../src/node/cluster-questions.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

test('a node that may open no file still says how it is doing', async () => {
  const rss = vi.spyOn(process.memoryUsage, 'rss').mockImplementation(() => {
    throw Object.assign(new Error('uv_resident_set_memory'), { code: 'EMFILE' })
  })
  onTestFinished(() => rss.mockRestore())
  const time = new VirtualTime()
  const node = { self: 1, ready: () => ({}), sessions: () => 0, topics: () => 0 }
  const others = { members: () => [{ index: 1 }], busy: { busiest: () => [] } }
  const system = { clock: time, timers: time, metrics: new MetricRegistry({}) }
  const deps = { ...node, ...others, ...system } as unknown as ClusterQuestionsDeps
  const { nodes } = await new ClusterQuestions(deps).vitals()
  expect(nodes[0]?.vitals?.memoryBytes).toBeGreaterThan(0)
})
