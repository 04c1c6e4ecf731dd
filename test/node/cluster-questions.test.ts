import { expect, test } from 'vitest'
import { ClusterQuestions } from '../../src/node/cluster-questions.ts'
import type { ClusterQuestionsDeps } from '../../src/node/cluster-questions.ts'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

test('vitals say that a member is draining, also if it does not answer', async () => {
  const time = new VirtualTime()
  const member = { index: 2, name: 'n2', role: 'data', state: 'draining' }
  const system = { clock: time, timers: time, metrics: new MetricRegistry({}) }
  const deps = { self: 1, members: () => [member], post: () => false, ...system }
  const { nodes } = await new ClusterQuestions(deps as unknown as ClusterQuestionsDeps).vitals()
  expect(nodes).toEqual([{ ...member, vitals: null }])
})
