import { expect, onTestFinished, test, vi } from 'vitest'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import { ClusterQuestions } from '../../src/node/cluster-questions.ts'
import type { ClusterQuestionsDeps } from '../../src/node/cluster-questions.ts'
import { OpenIdLogin } from '../../src/providers/openid-login.ts'
import { WebPush } from '../../src/push/web-push.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const loaded = vi.hoisted(() => new Set<string>())
vi.mock('web-push', () => ({ default: loaded.add('web-push') }))
vi.mock('openid-client', () => ({ default: loaded.add('openid-client') }))

test('packages that a node will need are loaded at its start, when it has descriptors', async () => {
  void new WebPush({ contact: '', keys: {} as never, allowsPrivate: false })
  void new OpenIdLogin({ page: 'https://chat.example.com' } as never, {} as never)
  await vi.dynamicImportSettled()
  expect(loaded).toEqual(new Set(['web-push', 'openid-client']))
})

test('a node that may open no file still says how it is doing', async () => {
  const rss = vi.spyOn(process.memoryUsage, 'rss').mockImplementation(() => {
    throw Object.assign(new Error('uv_resident_set_memory'), { code: 'EMFILE' })
  })
  onTestFinished(() => rss.mockRestore())
  const time = new VirtualTime()
  const node = { self: 1, ready: () => ({}), sessions: () => 0, topics: () => 0, store: {} }
  const others = { members: () => [{ index: 1 }], busy: { busiest: () => [] } }
  const system = { clock: time, timers: time, metrics: new MetricRegistry({}) }
  const deps = { ...node, ...others, ...system } as unknown as ClusterQuestionsDeps
  const { nodes } = await new ClusterQuestions(deps).vitals()
  expect(nodes[0]?.vitals?.memoryBytes).toBeGreaterThan(0)
})
