import { createHash, randomBytes } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { FileFacts } from '../../src/chat/ask.ts'
import { smallOnesAtOnce } from '../../src/files/at-once.ts'
import { ClusterStore } from '../../src/files/cluster-store.ts'
import type { ClusterStoreDeps } from '../../src/files/cluster-store.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'

const kB = 1024

/** Node 1, whose disk and links answer in the next turn of the event loop. Each partition has files of these sizes. */
function nodeWith(sizes: readonly number[], partitions = [1], changes: object = {}) {
  const content = (size: number): Buffer => Buffer.alloc(size)
  const factsOf = (size: number): FileFacts => {
    return { size, type: '', at: 0, hash: createHash('sha256').update(content(size)).digest('hex') }
  }
  const filesOf = () => new Map(sizes.map((it) => [fileIdFromBytes(randomBytes(16)), factsOf(it)]))
  const known = new Map(partitions.map((partition) => [partition, filesOf()]))
  const all = new Map([...known.values()].flatMap((files) => [...files]))
  const here = new Set<FileId>()
  const streams = { now: 0, most: 0 }
  const gauge: number[] = []
  const writer = () => {
    let size = 0
    return {
      write: async (chunk: Buffer) => void (size += chunk.length),
      finish: async () => factsOf(size),
      abort: async () => {},
    }
  }
  const store = new ClusterStore({
    self: 1,
    copies: {
      of: async () => new Set(here),
      begin: async () => writer(),
      place: async (_: string, file: FileId) => void here.add(file),
      remove: async (file: FileId) => void here.delete(file),
    },
    links: {
      has: async () => true,
      whileLeaving: (_: FileId, work: () => Promise<void>) => work(),
      async fetch(_node: number, _file: FileId, from: number, to: number) {
        streams.most = Math.max(streams.most, ++streams.now)
        await nextTurn()
        streams.now--
        return [content(to - from)]
      },
    },
    space: { isFull: false },
    keepersOf: () => [1, 2],
    partitionOf: () => 1,
    reachable: () => [2],
    rttMs: () => 0,
    ask: async (file: FileId) => ({ file: all.get(file) }),
    dueChecks: () => partitions,
    manifests: (partition: number) =>
      [...known.get(partition)!].map(([id, file]) => [id, { file }]),
    clock: { monotonic: () => 0 },
    logger: silentLogger,
    metrics: { ...noMetrics, gauge: () => ({ set: (value: number) => void gauge.push(value) }) },
    ...changes,
  } as unknown as ClusterStoreDeps)
  const tend = (partition = 1) => store.tend(partition, known.get(partition)!)
  return { tend, all, here, streams, gauge }
}

const sizes = [
  [20 * kB, 8],
  [700 * kB, 2],
  [3_000 * kB, 1],
]

test.each(sizes)('a node fetches copies of %i bytes %i at a time', async (size, most) => {
  const { tend, here, streams } = nodeWith(Array(10).fill(size))
  await tend()
  expect([here.size, streams.most]).toEqual([10, most])
})

test.each(sizes)('a node gives up copies of %i bytes %i at a time', async (size, most) => {
  const { tend, all, here, streams } = nodeWith(Array(10).fill(size), [1], { keepersOf: () => [2] })
  for (const file of all.keys()) here.add(file)
  await tend()
  expect([here.size, streams.most]).toEqual([0, most])
})

test('copies count as missing until they are here, also in partitions that wait for their turn', async () => {
  const { tend, gauge } = nodeWith([1, 2, 3], [1, 2])
  await tend(1)
  await tend(2)
  expect(gauge.filter((value, i) => value !== gauge[i - 1])).toEqual([6, 5, 4, 3, 2, 1, 0])
})

test('a partition that cannot be counted keeps no copies of another one away', async () => {
  const manifests = () => expect.fail('its rows cannot be read')
  const { tend, here } = nodeWith([1, 2, 3], [1, 2], { manifests })
  await tend(1)
  expect(here.size).toBe(3)
})

test('the first failure is told when nothing is under way, and what waited for room does not begin', async () => {
  const steps: string[] = []
  const take = async (size: number): Promise<void> => {
    steps.push(`begin ${size}`)
    if (size === 8) throw new Error('the first')
    await nextTurn()
    steps.push(`end ${size}`)
  }
  const all = smallOnesAtOnce({ count: 4, bytes: 10 }, [1, 8, 2, 3, 4], (it) => it, take)
  await expect(all).rejects.toThrow('the first')
  expect(steps).toEqual(['begin 1', 'begin 8', 'end 1'])
})
