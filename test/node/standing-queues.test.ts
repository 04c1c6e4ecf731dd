import { expect, onTestFinished, test, vi } from 'vitest'
import { StandingQueues } from '../../src/edge/standing-queues.ts'
import { Peers } from '../../src/peer/peers.ts'
import { loneNode } from './lone-node.ts'

vi.mock('../../src/peer/peers.ts', { spy: true })

test('the queues that a node asks about are those that its partitions and links report to', async () => {
  const asked = vi.spyOn(StandingQueues.prototype, 'stands')
  const watched = vi.spyOn(StandingQueues.prototype, 'watch')
  onTestFinished(() => void vi.restoreAllMocks())
  await loneNode()
  // It does not ask while its own event loop is late.
  await expect.poll(() => asked.mock.calls.length, { timeout: 90_000 }).toBeGreaterThan(0)
  const [queues] = asked.mock.contexts
  expect(watched.mock.contexts[0]).toBe(queues) // it has no link, so this was its partition
  expect(vi.mocked(Peers).mock.calls[0]?.[0].queues).toBe(queues)
}, 120_000)
