import { expect, test } from 'vitest'
import { TestCluster, until } from './cluster.ts'

test('a node that has missed a join makes a majority with the new node', async () => {
  await using cluster = await TestCluster.start(3)
  await cluster.stop(2, 'SIGKILL')
  await cluster.join()
  const isActive = (it: { name: string; state: string }) =>
    it.name === 'n4' && it.state === 'active'
  await until('active n4', async () =>
    (await cluster.admin(0, '/v1/nodes')).body.nodes.some(isActive),
  )
  expect(await cluster.flotilla('nodes', 'drain', 'n2')).toMatchObject({ code: 0 })
  const metaAt = async (i: number) =>
    (await cluster.admin(i, '/v1/status')).body.groups.find(
      (it: { group: number }) => it.group === 0,
    )
  await until('vote for n4 in the place of n2', async () => {
    const { voters, joint } = await metaAt(3)
    return String(voters) === '1,3,4' && !joint
  })
  // Nobody is left whom n3 knows.
  await cluster.stop(0, 'SIGKILL')
  await cluster.stop(1, 'SIGKILL')
  cluster.launch(2)
  await until('news of the members at n3', async () => String((await metaAt(2)).voters) === '1,3,4')
}, 90_000)
