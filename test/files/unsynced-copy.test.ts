import { randomBytes } from 'node:crypto'
import { fstatSync, statSync } from 'node:fs'
import { open } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { dirname } from 'node:path'
import { Readable } from 'node:stream'
import { afterEach, expect, test, vi } from 'vitest'
import { Copies } from '../../src/files/copies.ts'
import { anna, FileWorld } from './file-world.ts'

/** A copy has its place before it is synced. Until then nobody may rely on it. */
afterEach(() => void vi.restoreAllMocks())

const soon = { timeout: 5_000 }

/** A file moves from node 1 to node 2, which has put its copy in place and waits for the disk. */
async function moving(world: FileWorld) {
  world.keepers = [1]
  const sent = { body: Readable.from([randomBytes(9)]), address: 'a', size: 9, type: '' }
  const kept = await world.nodes.get(1)!.files.uploads.takeFor({ uid: anna, serial: 1 }, sent)
  const { url } = kept as { url: string }
  const handle = await open(world.pathOf(1, url))
  await handle.close()
  const disk = { synced: [] as number[], end: null as ((error?: Error) => void) | null }
  vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, 'sync').mockImplementation(async function (
    this: FileHandle,
  ) {
    const found = fstatSync(this.fd)
    if (disk.end !== null || !found.isFile()) return void disk.synced.push(found.ino)
    await new Promise<void>((go, fail) => (disk.end = (error) => (error ? fail(error) : go())))
  })
  world.keepers = [2]
  world.nodes.get(2)!.files.start()
  await expect.poll(() => disk.end, soon).not.toBe(null)
  return { url, disk }
}

test('the last other copy stays until the sync has succeeded', async () => {
  await using world = await FileWorld.of(2)
  const { url, disk } = await moving(world)
  const { copies, files } = world.nodes.get(1)!
  const looks = vi.spyOn(copies, 'of')
  files.start()
  const hasHadRounds = () => looks.mock.calls.length > 8 || copies.partitions.size === 0
  await expect.poll(hasHadRounds, soon).toBe(true)
  expect(await world.holders(url)).toEqual([1, 2])
  disk.end!(Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' }))
  await expect.poll(() => world.holders(url), soon).toEqual([2])
})

test('a start syncs the copy that a killed node had not', async () => {
  await using world = await FileWorld.of(2)
  const { url, disk } = await moving(world)
  const path = world.pathOf(2, url)
  disk.synced.length = 0
  await Copies.open(world.nodes.get(2)!.folder, 4)
  expect(disk.synced).toEqual(
    expect.arrayContaining([statSync(path).ino, statSync(dirname(path)).ino]),
  )
  expect(world.unfinished()).toEqual([])
  disk.end!() // or its file would stay open
})
