import { expect, test, vi } from 'vitest'
import type { EntityRequest, EntityResponse } from '../../src/chat/ask.ts'
import type { Manifest } from '../../src/chat/file-manifest.ts'
import { FileRounds } from '../../src/files/file-rounds.ts'
import { objectKey, S3Store } from '../../src/files/s3-store.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { silentLogger } from '../../src/ports.ts'
import { VirtualTime } from '../group/virtual-time.ts'
import { countingMetrics } from '../session/counting-metrics.ts'
import type { Line } from './memory-bucket.ts'

vi.mock('../../src/files/bucket.ts', () => import('./memory-bucket.ts'))

const file = fileIdFromBytes(Buffer.alloc(16))
const key = objectKey(1, file)
const unnamed: Manifest = { uid: '', named: 0, shown: 0, since: 0 }
const named: Manifest = { ...unnamed, named: 1, file: { size: 1, type: '', hash: '', at: 0 } }

/** The owner of a partition with one file at most. It has listed the bucket, and will not again for hours. */
async function owner(manifest: Manifest | null, hasObject = manifest?.file !== undefined) {
  const time = new VirtualTime()
  const objects = new Map(hasObject ? [[key, Buffer.from('a')]] : [])
  const now = { manifest, held: [1], isOwner: true, requests: 0, losesAnswerTo: '' }
  const line: Line = async (request) => (now.requests++, request(objects))
  const ask = async (_: string, { kind }: EntityRequest): Promise<EntityResponse | undefined> => {
    if (kind === 'file-sweep') now.manifest = null
    if (kind === now.losesAnswerTo) return void (now.losesAnswerTo = '')
    const facts = now.manifest?.file
    return kind === 'file-sweep' || (facts === undefined ? null : { file: facts, shown: false })
  }
  const counts = new Map<string, number>()
  const metrics = countingMetrics(counts)
  const ownedInTerm = () => (now.isOwner && now.held.length > 0 ? 1 : undefined)
  const deps = { ask, ownedInTerm, clock: time, timers: time, logger: silentLogger, metrics }
  const settings = { endpoint: '', accessKeyId: '', secretAccessKey: '', line }
  const cluster = { clusterId: 'us', incarnations: () => ['us'], held: () => now.held }
  const store = new S3Store({ ...deps, ...cluster, settings, partitionOf: () => 1 })
  const guard = {
    until: -Infinity,
    silent: undefined,
    heardUntil: async (): Promise<number> => guard.until,
  }
  new FileRounds({
    ...deps,
    store,
    guard,
    checks: { open: [], due: () => null },
    partitions: () => now.held,
    isBehind: () => false,
    async *manifests() {
      if (now.manifest !== null) yield [file, now.manifest]
    },
    applied: () => undefined,
    graceMs: 1,
  }).start()
  const rounds = (): Promise<unknown> => time.advance(100_000)
  await rounds()
  return { now, objects, store, guard, rounds, missing: () => counts.get('files_s3_missing') }
}

test('a file that is uploaded and taken down between two rounds leaves the bucket, with one request', async () => {
  const { now, objects, rounds } = await owner(null)
  objects.set(key, Buffer.from('a'))
  Object.assign(now, { manifest: { ...unnamed, isTakenDown: true }, requests: 0 })
  await rounds()
  expect([objects.has(key), now.requests]).toEqual([false, 1])
})

test('old files that were taken down cost a new owner no request', async () => {
  const [without, { now }] = [await owner(null), await owner({ ...unnamed, isTakenDown: true })]
  expect(now.requests).toBe(without.now.requests)
})

test.for(['file-sweep', 'file-find'])(
  'an unused file leaves the bucket although the answer to %s is lost',
  async (kind) => {
    const { now, objects, guard, rounds } = await owner({ ...named, named: 0 })
    now.losesAnswerTo = kind
    guard.until = Infinity
    await rounds()
    expect([objects.has(key), now.losesAnswerTo]).toEqual([false, ''])
  },
)

test('a node does not say what the bucket lacks of a partition that has left it', async () => {
  const { now, store, rounds, missing } = await owner(named, false)
  expect([store.problem, missing()]).toEqual([expect.stringContaining(file), 1])
  now.held = []
  await rounds()
  expect([store.problem, missing()]).toEqual(['', 0])
})

test('nor of one that another node owns now, before its next visit there', async () => {
  const { now, store } = await owner(named, false)
  now.isOwner = false
  expect(store.problem).toBe('')
})
