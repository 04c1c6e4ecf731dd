import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { anna, FileWorld } from './file-world.ts'

const soon = { timeout: 10_000 }

test('a node that has given all its partitions away lacks no copies', async () => {
  await using world = await FileWorld.of(2)
  world.keepers = [1]
  const sent = { body: Readable.from([Buffer.from('text')]), address: 'a', size: 4, type: '' }
  await world.nodes.get(1)!.files.uploads.takeFor({ uid: anna, serial: 1 }, sent)
  world.nodes.get(1)!.isUp = false
  world.keepers = [1, 2]
  world.nodes.get(2)!.files.start()
  const missing = () => world.gauges.get('2 files_missing')
  await expect.poll(missing, soon).toBe(1)
  world.keepers = [1]
  await expect.poll(missing, soon).toBe(0)
}, 30_000)
