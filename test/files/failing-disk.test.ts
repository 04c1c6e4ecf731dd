import { randomBytes } from 'node:crypto'
import { Readable } from 'node:stream'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { anna, FileWorld } from './file-world.ts'

/** What nodes do when the machine refuses to open, read or remove a copy. */
let world: FileWorld
beforeEach(async () => {
  world = await FileWorld.of(2)
})
afterEach(() => {
  vi.restoreAllMocks()
  return world[Symbol.asyncDispose]()
})

const soon = { timeout: 5_000 }

function refusal(code: string): Error {
  return Object.assign(new Error(code), { code })
}

/** Returns the URL, or why the first node has refused it. */
async function upload(bytes = randomBytes(9)): Promise<string> {
  const sent = { body: Readable.from([bytes]), address: 'a', size: bytes.length, type: '' }
  const kept = await world.nodes.get(1)!.files.uploads.takeFor({ uid: anna, serial: 1 }, sent)
  return typeof kept === 'string' ? kept : kept.url
}

test('a node that may open no file is not taken to have no copy', async () => {
  world.keepers = [1]
  const url = await upload()
  const reader = vi.spyOn(world.nodes.get(1)!.copies, 'reader').mockRejectedValue(refusal('EMFILE'))
  const { files } = world.nodes.get(2)!
  world.keepers = [1, 2]
  files.start()
  await expect.poll(() => files.lacking.length, soon).toBeLessThan(2)
  expect([files.lacking.length, files.problem]).toEqual([1, ''])
  reader.mockRestore()
  await expect.poll(() => world.holders(url), soon).toEqual([1, 2])
})
