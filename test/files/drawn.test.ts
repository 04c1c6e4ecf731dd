import { expect, test, vi } from 'vitest'
import type { Dice } from '../topic/chaos-time.ts'
import { playDrawn } from '../topic/drawn-links.ts'
import type { Tell } from '../topic/drawn-links.ts'
import { BucketNodes } from './drawn-bucket.ts'
import { DrawnFiles } from './drawn-files.ts'
import { ChangingNodes } from './drawn-members.ts'
import { syncs } from './memory-disks.ts'

// The room `files` is the real one. Its disks, its bucket and the ids of its files are those of the story.

let ids: Dice

vi.mock('node:fs/promises', async () => (await import('./memory-disks.ts')).memoryFs)
vi.mock('../../src/store/make-folder.ts', () => ({ makeFolderInBackground: async () => {} }))
vi.mock('../../src/store/sync-path.ts', () => ({ syncPathInBackground: () => syncs.ended }))
vi.mock('../../src/files/bucket.ts', () => import('./memory-bucket.ts'))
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

const keptBy =
  (Nodes: typeof ChangingNodes): Tell =>
  async ({ world, clients, uids }, dice) => {
    for (const client of clients) client.gone()
    ids = dice
    const nodes = new Nodes(world, dice)
    return nodes.around(await new DrawnFiles(world, dice, uids, nodes).prepare())
  }

/** As in test/topic/drawn.test.ts. */
const seeds = process.env['CHAOS_SEEDS']?.split('-').map(Number) ?? []

test.for([
  ['a file stays just as long as it is named', files, 2],
  ['so it does while nodes come and go', keptBy(ChangingNodes), 15],
  ['so it does in a bucket that fails', keptBy(BucketNodes), 23],
] as const)('%s', { timeout: 600_000 }, async ([, tell, usual]) => {
  const [first = usual, last = first] = seeds
  for (let seed = first; seed <= last; seed++) {
    const faults = { isSkewed: seed % 2 === 0, isMortal: seed % 4 >= 2 }
    expect(await playDrawn(tell, seed, faults), `seed ${seed}`).toEqual([])
  }
})
