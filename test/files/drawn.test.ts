import { expect, test, vi } from 'vitest'
import type { Dice } from '../topic/chaos-time.ts'
import { playDrawn } from '../topic/drawn-links.ts'
import type { Tell } from '../topic/drawn-links.ts'
import { DrawnFiles } from './drawn-files.ts'
import { syncs } from './memory-disks.ts'

// The room `files` is the real one. Its disks and the ids of its files are those of the story.

let ids: Dice

vi.mock('node:fs/promises', async () => (await import('./memory-disks.ts')).memoryFs)
vi.mock('../../src/store/make-folder.ts', () => ({ makeFolderInBackground: async () => {} }))
vi.mock('../../src/store/sync-path.ts', () => ({ syncPathInBackground: () => syncs.ended }))
vi.mock('node:crypto', async (original) => ({
  ...(await original<object>()),
  randomBytes: (length: number) => Buffer.from(Array.from({ length }, () => ids.below(256))),
  randomInt: () => 1,
}))

const files: Tell = ({ world, clients, uids }, dice) => {
  for (const client of clients) client.gone()
  ids = dice
  return new DrawnFiles(world, dice, uids).prepare()
}

/** As in test/topic/drawn.test.ts. */
const [first = 2, last = 2] = process.env['CHAOS_SEEDS']?.split('-').map(Number) ?? []

test('a file stays just as long as it is named', { timeout: 600_000 }, async () => {
  for (let seed = first; seed <= last; seed++) {
    const faults = { isSkewed: seed % 2 === 0, isMortal: seed % 4 >= 2 }
    expect(await playDrawn(files, seed, faults), `seed ${seed}`).toEqual([])
  }
})
