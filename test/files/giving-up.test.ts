import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { ClusterStore } from '../../src/files/cluster-store.ts'
import { CopyLinks } from '../../src/files/copy-links.ts'
import { parseFileUrl } from '../../src/ids/file-id.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { anna, FileWorld } from './file-world.ts'

/** The keepers of the world get a file. `keepersAt`: what the table of a node says. `onPost` hears each message first. */
async function uploaded(
  world: FileWorld,
  keepersAt: (node: number) => number[],
  onPost = (): unknown => null,
) {
  const sent = { body: Readable.from([randomBytes(9)]), address: 'a', size: 9, type: '' }
  const kept = await world.nodes.get(1)!.files.uploads.takeFor({ uid: anna, serial: 1 }, sent)
  const { url } = kept as { url: string }
  const partition = partitionOf(parseFileUrl(url)!, 4)
  const time = new VirtualTime()
  const around = { clock: time, timers: time, logger: silentLogger, metrics: noMetrics }
  const depsOf = (node: number) => ({ ...around, ...world.nodes.get(node)!, space: world.space })
  const links: CopyLinks[] = [1, 2].map(
    (self) =>
      new CopyLinks({
        ...depsOf(self),
        bootId: 1,
        pace: { take: async () => {} },
        onDamaged() {},
        post(to, message) {
          onPost()
          queueMicrotask(() => links[to - 1]!.receive(self, message))
          return true
        },
        bulk: {
          openBulk(to, header) {
            const chunks: Uint8Array[] = []
            const end = () => links[to - 1]!.receiveBulk(header, Readable.from(chunks))
            return { write: async (chunk) => void chunks.push(chunk), end, abort() {} }
          },
        },
      }),
  )
  const tend = (self: number): Promise<void> =>
    new ClusterStore({
      ...depsOf(self),
      self,
      links: links[self - 1]!,
      keepersOf: () => keepersAt(self),
      partitionOf: () => partition,
      reachable: () => [3 - self],
      rttMs: () => 0,
      dueChecks: () => [],
      async *manifests() {},
      isAnyAway: () => false,
      ask: (entity, ask) => world.ask(entity, ask),
    }).tend(partition, new Map())
  return { url, tend }
}

test('a node keeps the last copy if the partition comes back while it looks at its copies', async () => {
  await using world = await FileWorld.of(2)
  world.keepers = [1]
  const tables = [[2]]
  const { url, tend } = await uploaded(world, () => tables.pop() ?? [1])
  await tend(1)
  expect(await world.holders(url)).toEqual([1])
})

test('its own copy does not count as the intact one of a keeper', async () => {
  await using world = await FileWorld.of(2)
  let keepers = [2]
  const { url, tend } = await uploaded(
    world,
    () => keepers,
    () => (keepers = [1]),
  )
  const path = world.pathOf(2, url)
  writeFileSync(path, readFileSync(path).fill(0, 0, 9))
  await tend(1)
  expect(await world.holders(url)).toEqual([1, 2])
})

test('two nodes that take each other for the keeper do not both give up their copies', async () => {
  await using world = await FileWorld.of(2)
  const { url, tend } = await uploaded(world, (self) => [3 - self])
  await Promise.all([tend(1), tend(2)])
  expect(await world.holders(url)).not.toEqual([])
  await tend(1)
  expect(await world.holders(url)).toHaveLength(1)
})
