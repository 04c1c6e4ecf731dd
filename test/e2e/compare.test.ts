import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { openStoppedStore } from '../../src/placement/stopped-node.ts'
import { storeFolder } from '../../src/store/folders.ts'
import { TestCluster } from './cluster.ts'

test('compare names a replica that has a row too many, and a refill cures it', async () => {
  await using cluster = await TestCluster.start(3, {}, 4)
  const { name, data } = cluster.nodes[1]!
  const equal = { code: 0, out: 'the replicas are equal in 5 of 5 groups\n' }
  expect(await cluster.flotilla('compare')).toMatchObject(equal)
  for (const wrong of ['5', '1.5'])
    expect(await cluster.flotilla('compare', '--groups', wrong)).toMatchObject({ code: 2 })

  await cluster.stop(1, 'SIGTERM')
  const lacking = await cluster.flotilla('compare')
  expect(lacking).toMatchObject({ code: 5, error: expect.stringContaining(`${name}: `) })
  const store = await openStoppedStore(data)
  await store.write([{ key: Uint8Array.of(0, 3, 0x7f), value: Uint8Array.of(1) }])
  await store.close()
  await cluster.restart(1)
  await cluster.ready()
  const found = await cluster.flotilla('compare', '--json', '--groups', '2,3')
  expect(found.code).toBe(6)
  expect(JSON.parse(found.out).groups).toEqual([
    { group: 2, result: 'equal', sets: [['n1', 'n2', 'n3']] },
    { group: 3, result: 'different', sets: [['n1', 'n3'], ['n2']] },
  ])

  await cluster.stop(1, 'SIGTERM')
  writeFileSync(join(storeFolder(data), 'DAMAGED'), '')
  await cluster.restart(1)
  await cluster.ready()
  expect(await cluster.flotilla('compare')).toMatchObject(equal)
}, 120_000)
