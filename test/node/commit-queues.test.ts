import { expect, onTestFinished, test, vi } from 'vitest'
import { CommitQueues } from '../../src/partition/commit-queues.ts'
import { loneNode } from './lone-node.ts'

test('the queues that a node asks about are those that its partitions report to', async () => {
  const asked = vi.spyOn(CommitQueues.prototype, 'stands')
  const reported = vi.spyOn(CommitQueues.prototype, 'period', 'get')
  onTestFinished(() => void vi.restoreAllMocks())
  const { people } = await loneNode()
  await people.createAdministrator('boss', { admin: 'operator' })
  expect(reported).toHaveBeenCalled()
  await expect.poll(() => asked.mock.contexts.length).toBeGreaterThan(0)
  expect(asked.mock.contexts[0]).toBe(reported.mock.contexts[0])
}, 30_000)
