import { expect, onTestFinished, test } from 'vitest'
import { Prng } from '../../jepsen-lite/prng.ts'
import { AttachedWorld } from '../../jepsen-lite/world/attached.ts'
import { TestCluster } from '../e2e/cluster.ts'
import type { TestNode } from '../e2e/cluster.ts'

function attach({ client }: TestNode, { name, admin }: TestNode): Promise<void> {
  const world = new AttachedWorld({ nodes: [{ name, client, admin }] }, new Prng(1))
  onTestFinished(() => world.stop())
  return world.start()
}

// Real nodes. Needs `npm run build`.
test('attach takes the addresses of one cluster, and refuses those of two that look alike', async () => {
  await using one = await TestCluster.start(1)
  await using other = await TestCluster.start(1)
  await expect(attach(one.nodes[0]!, one.nodes[0]!)).resolves.toBeUndefined()
  await expect(attach(one.nodes[0]!, other.nodes[0]!)).rejects.toThrow('has not seen')
}, 120_000)
