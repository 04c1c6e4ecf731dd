import { afterEach, expect, test, vi } from 'vitest'
import { WaitingDeliveries } from '../../src/admin/waiting-deliveries.ts'
import { summary } from '../../src/cli/commands/hooks.ts'
import { program } from '../../src/cli/program.ts'

/** How many of two partitions each node owns. Null: an older node, which owns one and does not say so. */
let owned: readonly (number | null | 'down')[]

async function replayAt(count: number | null): Promise<unknown> {
  if (count === null) return { events: 5 }
  const deliveries = new WaitingDeliveries({
    node: 'n',
    topics: { order: async () => true },
    clock: { now: () => 0, monotonic: () => 0 },
    isConfigured: true,
    partitions: 2,
    owned: () => Array.from({ length: count }, () => ({ status: [], replay: async () => 5 })),
  })
  const answer = await deliveries.replay(0, 'operator')
  return answer.ok && answer.value
}

vi.mock('../../src/cli/cluster/members.ts', async (original) => ({
  ...(await original<object>()),
  askMembers: () =>
    Promise.all(
      owned.map(async (it) => ({
        answer: it === 'down' ? { error: it } : { value: await replayAt(it) },
      })),
    ),
}))

afterEach(() => vi.restoreAllMocks())

test.for([
  [[1, 1, 0], 'ok'],
  [[1, null], 'ok'],
  [[1, 1, 'down'], 'ok'],
  [[1, 0, 'down'], expect.stringContaining('These nodes replay nothing')],
  [[null, 'down'], expect.stringContaining('These nodes replay nothing')],
  [[1, 0, 0], expect.stringContaining('Only 1 of 2 partitions')],
] as const)('a replay fails if it leaves out a partition: %j', async ([counts, end]) => {
  vi.spyOn(process.stdout, 'write').mockReturnValue(true)
  owned = counts
  const ended = program(['hooks', 'replay', '--since', '1h', '--admin', '127.0.0.1:1'])
    .parseAsync()
    .then(() => 'ok', String)
  expect(await ended).toEqual(end)
})

test('of what waits in 4,096 partitions, an event that was not tried waits for the one before it', () => {
  const partitions = 4_096
  const receivers = Array.from({ length: partitions }, (_, partition) =>
    ['hooks', 'push'].map((receiver) => {
      const open = Array.from({ length: 8 }, (_, i) => ({
        id: `${partition}-${i}`,
        entity: `grp${partition}-${i % 4}`,
        event: 'message' as const,
        at: i,
        tries: i === 7 ? 1 : 0,
        why: '',
      }))
      return { partition, receiver, waiting: open.length, lost: 0, open }
    }),
  ).flat()
  const { open } = summary([{ isConfigured: true, seen: partitions, partitions, receivers }])
  const behind = open.filter(({ why }) => why === 'waits for the one before')
  expect(new Set(behind.map(({ at }) => at))).toEqual(new Set([4, 5, 6]))
  expect(behind).toHaveLength(3 * receivers.length)
})
