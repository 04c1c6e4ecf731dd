import { expect, test, vi } from 'vitest'
import type { Generator } from '../../jepsen-lite/generator.ts'
import type { LaneOptions } from '../../jepsen-lite/workload/lane.ts'
import { MemberLane } from '../../jepsen-lite/workload/member-lane.ts'
import type { MemberStep } from '../../jepsen-lite/workload/member-lane.ts'

const { sitDown } = vi.hoisted(() => ({ sitDown: vi.fn<() => Promise<object>>() }))
vi.mock('../../jepsen-lite/workload/seats.ts', () => ({ sitDown, doorsOf: () => ['n1'] }))

test.for([
  ['503 service unavailable (no-owner)', 2], // still attached: the old stream would count as the next
  ['403 permission denied', 1],
] as const)(
  'after a leave that fails with %s a member has had %i connections',
  async ([error, count]) => {
    sitDown.mockReset().mockImplementation(async () => ({
      isOpen: true,
      listen() {},
      close() {},
      subscribeFrom: async () => ({ outcome: 'ok', params: { seq: 0 } }),
      unsubscribe: async () => ({ outcome: 'fail', error }),
    }))
    const context = { history: { record() {} } }
    const prng = { pick: () => 'n1', between: () => 0 }
    const options = { context, prng, name: 'm0', seat: { user: 'usr' } }
    const until = { at: Infinity }
    let steps = 3 // it joins, leaves, and joins again
    const step = async (): Promise<MemberStep> => {
      if (--steps === 0) until.at = 0
      return 'leave'
    }
    const member = new MemberLane(options as unknown as LaneOptions)
    await member.run({ step } as unknown as Generator<MemberStep>, until, () => 'grp')
    expect(sitDown).toHaveBeenCalledTimes(count)
  },
)
