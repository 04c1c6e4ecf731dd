import { createHash, randomBytes } from 'node:crypto'
import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { parseFileUrl } from '../../src/ids/file-id.ts'
import { anna, FileWorld } from './file-world.ts'

/**
 * Uploads at node 1, where no round runs. `meanwhile` happens when the keepers have the file, before its commit. Without
 * `voters` the owner is of 0.3.33.
 */
async function upload(world: FileWorld, size: number, meanwhile: () => unknown, voters?: number[]) {
  const ask = world.ask.bind(world)
  world.ask = async (entity, request) => {
    if (request.kind !== 'file-commit') return ask(entity, request)
    meanwhile()
    const answer = await ask(entity, request)
    return voters ?? answer
  }
  const sent = { body: Readable.from([randomBytes(size)]), address: 'a', size, type: '' }
  return world.nodes.get(1)!.files.uploads.takeFor({ uid: anna, serial: 1 }, sent)
}

test.for([
  [1, 2, 9],
  [2, 1, 0],
  [2, 3, 2_500_000],
] as const)('an upload follows its partition from %i to %i: %i bytes', async ([from, to, size]) => {
  await using world = await FileWorld.of(3)
  world.keepers = [from]
  const { url } = (await upload(world, size, () => (world.keepers = [to]))) as { url: string }
  expect(await world.holders(url)).toEqual([from, to].toSorted((a, b) => a - b))
  expect(world.unfinished()).toEqual([])
})

test.for([2, 3])('it is not acknowledged if node %i is down by then', async (down) => {
  await using world = await FileWorld.of(3)
  world.keepers = [2]
  const move = (): void => {
    world.keepers = [3]
    world.nodes.get(down)!.isUp = false
  }
  expect(await upload(world, 9, move)).toBe('no-copies')
  expect(world.unfinished()).toEqual([])
})

test('it is not stored again if only the order of its keepers has changed', async () => {
  await using world = await FileWorld.of(3)
  world.keepers = [2, 3]
  await upload(world, 9, () => (world.keepers = [3, 2]))
  expect([...world.posted]).toEqual([])
})

test.for([
  [[1], [2], [1, 2]],
  [[2], [1], [1, 2]],
  [[2], [2, 3], [2, 3]],
  [
    [1, 2],
    [1, 2, 3],
    [1, 2],
  ],
])(
  'by an old table it goes to %j. With voters %j it is on %j',
  async ([table, voters, holders]) => {
    await using world = await FileWorld.of(3)
    world.keepers = table!
    const { url } = (await upload(world, 9, () => {}, voters)) as { url: string }
    expect(await world.holders(url)).toEqual(holders)
  },
)

/** A restore gives the bytes of a file to node 1. `meanwhile` happens while they are on their way to the keeper. */
async function giveBack(world: FileWorld, keeper: number, isInUse: boolean, meanwhile = () => {}) {
  const { files } = world.nodes.get(keeper)!
  const receive = files.receiveBulk.bind(files)
  files.receiveBulk = (header, chunks) => {
    meanwhile()
    return receive(header, chunks)
  }
  world.keepers = [keeper]
  const { stored } = world.nodes.get(1)!.files
  await stored.write(lost, 0, lostBytes)
  return stored.finish(lost, lostFacts, isInUse)
}

const lostUrl = `/v0/file/s/${'A'.repeat(22)}`
const lost = parseFileUrl(lostUrl)!
const lostBytes = randomBytes(9)
const lostHash = createHash('sha256').update(lostBytes).digest('hex')
const lostFacts = { size: 9, type: '', hash: lostHash, at: 0 }

test.for([true, false])('a whole restore follows a move, and needs no owner: %s', async (isUp) => {
  await using world = await FileWorld.of(3)
  world.isCutOff = true
  world.nodes.get(3)!.isUp = isUp
  expect(await giveBack(world, 2, false, () => void (world.keepers = [3]))).toBe(isUp)
  expect(await world.holders(lostUrl)).toEqual(isUp ? [2, 3] : [2])
  expect(world.unfinished()).toEqual([])
})

test.for([true, false])('a lost file goes to the voters, by any table: %s', async (isUp) => {
  await using world = await FileWorld.of(3)
  await world.ask(lost, { kind: 'file-begin', uid: anna })
  await world.ask(lost, { kind: 'file-commit', file: lostFacts })
  const ask = world.ask.bind(world)
  world.ask = async (entity, it) => (it.kind === 'file-commit' ? [3] : ask(entity, it))
  world.nodes.get(3)!.isUp = isUp
  expect(await giveBack(world, 2, true)).toBe(isUp)
  expect(await world.holders(lostUrl)).toEqual(isUp ? [2, 3] : [2])
})

test('bytes that come back commit no manifest, and do not count without an owner', async () => {
  await using world = await FileWorld.of(2)
  await world.ask(lost, { kind: 'file-begin', uid: anna })
  expect(await giveBack(world, 2, true)).toBe(true)
  expect(await world.ask(lost, { kind: 'file-find' })).toBe('coming')
  world.isCutOff = true
  expect(await giveBack(world, 2, true)).toBe(false)
})
