import { afterEach, expect, test } from 'vitest'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { countingMetrics } from '../session/counting-metrics.ts'
import { closeServers, emptyOf, says, serverOf, storeOf } from './bucket-server.ts'

/** A rule of the bucket has ended an object that a message still names. */
afterEach(closeServers)

const file = fileIdFromBytes(Buffer.alloc(16))
const key = '1/AAAAAAAAAAAAAAAAAAAAAA'
const facts = { size: 2, type: '', hash: '', at: 1 }
const known = new Map([[file, facts]])

async function withLostFile() {
  const bucket = { hasIt: false }
  const endpoint = await serverOf((request, response) => {
    const url = request.url!
    if (request.method === 'DELETE') return response.end()
    if (!bucket.hasIt && url.includes(key)) return says(404, 'NoSuchKey')(request, response)
    if (!bucket.hasIt || !url.includes('list-type')) return emptyOf(() => 'us')(request, response)
    response.end(`<ListBucketResult><Contents><Key>${key}</Key></Contents></ListBucketResult>`)
  })
  const counts = new Map<string, number>()
  const settings = { endpoint, accessKeyId: 'a', secretAccessKey: 'b' }
  const store = storeOf(settings, undefined, undefined, undefined, countingMetrics(counts))
  await store.tend(1, known, true, [])
  return { bucket, store, missing: () => counts.get('files_s3_missing') }
}

test('whoever is told of the loss hears of all ways back before that of deleting', async () => {
  const { store } = await withLostFile()
  const cures = /another bucket before.*backup restore PLACE --files.*delete the message/
  expect(store.problem).toMatch(cures)
  await expect(store.read(file, facts, 0, 2).next()).rejects.toThrow(cures)
})

test.for(['is back', 'is deleted', 'has another owner'])(
  'a metric counts the file until it %s',
  async (end) => {
    const { bucket, store, missing } = await withLostFile()
    expect(missing()).toBe(1)
    bucket.hasIt = end === 'is back'
    await store.tend(1, end === 'is deleted' ? new Map() : known, end !== 'has another owner', [])
    expect(missing()).toBe(0)
  },
)
