import { expect, test } from 'vitest'
import { memberNemeses } from '../../jepsen-lite/nemesis/member-nemeses.ts'
import { Prng } from '../../jepsen-lite/prng.ts'
import { ChangeRefused } from '../../jepsen-lite/world/world.ts'
import type { Administrator } from '../../jepsen-lite/world/world.ts'
import { ToyWorld } from './toy-world.ts'

async function played(nodes: number, change: Partial<Administrator> = {}) {
  /** Who was down when the first node was removed, and whom the cluster was asked to be without. */
  const seen: { down?: string[]; without?: readonly string[] } = {}
  class Watched extends ToyWorld {
    override readonly administrator: Administrator = {
      ...this.toyAdministrator,
      settled: async (without) => {
        if (without && this.down.size === 0) seen.without = without
        return true
      },
      remove: (node, how) => {
        seen.down ??= [...this.down].toSorted()
        return this.toyAdministrator.remove(node, how)
      },
      ...change,
    }
  }
  const world = new Watched(nodes)
  const nemesis = memberNemeses.find(({ name }) => name === 'trust-settled')
  const fault = await nemesis?.start({ world, prng: new Prng(1), stepMs: 1 })
  await fault?.carryOut?.()
  return { ...seen, world, effect: await fault?.effect(), complaint: await fault?.complaint?.() }
}

test.for([3, 5])('of %i nodes, all that held a partition go for good', async (nodes) => {
  const { world, down, without, complaint } = await played(nodes)
  expect(down).toEqual(['n1', 'n2', 'n3'])
  expect(without).toHaveLength(2)
  expect(world.nodes.filter((node) => down?.includes(node))).toEqual([])
  expect(world.nodes).toHaveLength(nodes)
  expect(complaint).toBeUndefined()
})

const refuse = (): Promise<never> => Promise.reject(new ChangeRefused('no'))

test('a cluster that takes back its word is complained of', async () => {
  expect((await played(5, { remove: refuse })).complaint?.says).toMatch(/cannot do without n\d/)
})

test('with too few nodes nobody dies, and there is no effect', async () => {
  const { world, effect } = await played(3, { join: async () => 'n4' })
  expect([world.down.size, effect]).toEqual([0, undefined])
})
