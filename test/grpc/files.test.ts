import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { work, WorkDebts } from '../../src/edge/work-debts.ts'
import { grpcProtocol } from '../../src/grpc/grpc-protocol.ts'
import { fileLimits, FileWorld } from '../files/file-world.ts'
import { eventually } from '../session/edge-fixture.ts'
import { LiveWorld } from '../session/live-world.ts'
import { definition, StockGrpcClient } from './stock-client.ts'

/** Files as Tinode's command line sends and fetches them by gRPC. */
let live: LiveWorld
let files: FileWorld
let client: StockGrpcClient
let auth: object

beforeAll(async () => {
  files = await FileWorld.of(1)
  const options = { listen: ['127.0.0.1:0'], definition, maxMessageBytes: 32 * 1024 }
  live = await LiveWorld.open(1, { maxConnections: 8, spareConnections: 0 }, () => [
    grpcProtocol({ ...options, files: files.nodes.get(1)!.files }),
  ])
  client = new StockGrpcClient(`127.0.0.1:${live.edges[0]!.otherPorts[0]}`)
  await client.signUp('ann')
  const again = new StockGrpcClient(client)
  await again.ask('hi', { ver: '0.25' })
  const { params } = await again.ask('login', {
    scheme: 'basic',
    secret: Buffer.from('ann:secret12'),
  })
  auth = { scheme: 'token', secret: JSON.parse(params.token) }
})

afterAll(async () => {
  client.close()
  await live.close()
  await files[Symbol.asyncDispose]()
})

/** In pieces of a MiB, as the command line sends them. */
function partsOf(bytes: Buffer, about: object): object[] {
  const parts: object[] = [{ id: '7', auth, meta: { mime_type: 'text/x-own', size: 0 }, ...about }]
  for (let at = 0; at < bytes.length; at += 2 ** 20) {
    parts.push({ content: bytes.subarray(at, at + 2 ** 20) })
  }
  return parts
}

test.for([0, 1, 2_900_000])(
  'a file of %i bytes comes back as it was, by gRPC and HTTP',
  async (size) => {
    const bytes = randomBytes(size)
    const { id, code, meta } = await client.upload(partsOf(bytes, {}))
    expect([id, code, meta.size]).toEqual(['7', 200, size])
    expect(meta.name).toMatch(/^\/v0\/file\/s\//)
    const heard = await client.download({ id: '8', auth, uri: meta.name })
    const came = heard.map(({ content }) => content ?? Buffer.alloc(0))
    expect(bytes.equals(Buffer.concat(came))).toBe(true)
    const name = meta.name.replace('/v0/file/s/', '')
    expect(heard[0]).toMatchObject({ id: '8', code: 200, meta: { ...meta, name } })
    const headers = { 'x-tinode-apikey': 'key', 'x-tinode-auth': 'Token x' }
    const answer = await fetch(files.url(1, meta.name), { headers })
    expect(bytes.equals(Buffer.from(await answer.arrayBuffer()))).toBe(true)
    const known = await client.download({ auth, uri: meta.name, if_modified: meta.etag })
    expect(known).toMatchObject([{ code: 304 }])
  },
)

test('what is refused says why, with the codes of HTTP', async () => {
  const small = Buffer.from('x')
  expect(await client.upload(partsOf(small, { auth: null }))).toMatchObject({ id: '7', code: 401 })
  const wrong = { scheme: 'token', secret: 'AAAA' }
  expect(await client.upload(partsOf(small, { auth: wrong }))).toMatchObject({ code: 401 })
  expect(await client.upload(partsOf(small, { meta: { size: 2 } }))).toMatchObject({ code: 400 })
  const large = Buffer.alloc(fileLimits.maxFileBytes + 1)
  expect(await client.upload(partsOf(large, {}))).toMatchObject({ code: 413 })
  const uri = '/v0/file/s/AAAAAAAAAAAAAAAAAAAAAA'
  expect(await client.download({ uri })).toMatchObject([{ code: 401 }])
  expect(await client.download({ id: '9', auth, uri })).toMatchObject([{ id: '9', code: 404 }])
})

test('P10: a download is charged as by HTTP', async () => {
  const { meta } = await client.upload(partsOf(randomBytes(1_000_000), {}))
  const charge = vi.spyOn(WorkDebts.prototype, 'charge')
  const isInDebt = vi.spyOn(WorkDebts.prototype, 'isInDebt').mockReturnValue(false) // whatever the uploads have left
  onTestFinished(() => [charge, isInDebt].forEach((it) => it.mockRestore()))
  await client.download({ auth, uri: meta.name })
  const charged = charge.mock.calls.filter(([payer]) => payer === 'http 127.0.0.1')
  expect(charged.reduce((sum, [, ms]) => sum + ms, 0)).toBeCloseTo(
    work.httpRequest + 1_000_000 * work.fileByteOut,
  )
})

test('P10: a small file does not wait for the debt of its address', async () => {
  const other = new StockGrpcClient(client)
  await other.signUp('ben')
  const ben = { scheme: 'basic', secret: Buffer.from('ben:secret12').toString('base64') }
  const isInDebt = vi.spyOn(WorkDebts.prototype, 'isInDebt')
  const paid = vi.spyOn(WorkDebts.prototype, 'paid')
  onTestFinished(() => [isInDebt, paid].forEach((it) => it.mockRestore()))
  isInDebt.mockImplementation((payer) => payer === 'http 127.0.0.1')
  const { meta } = await client.upload(partsOf(randomBytes(60_000), { auth: ben }))
  expect(await client.download({ auth: ben, uri: meta.name })).toMatchObject([{ code: 200 }])
  expect(paid).not.toHaveBeenCalledWith('http 127.0.0.1')
})

test('an upload that breaks off leaves nothing', async () => {
  const taken = vi.spyOn(files.nodes.get(1)!.files.uploads, 'takeFor')
  const parts = partsOf(Buffer.from('half'), {})
  const begun = eventually(() => files.unfinished().length > 0)
  await expect(client.upload(parts, begun)).rejects.toMatchObject({ code: 1 })
  expect(await taken.mock.results[0]?.value).toBeTypeOf('string')
  taken.mockRestore()
  await eventually(() => files.unfinished().length === 0, 15_000)
  expect((await client.upload(partsOf(Buffer.from('x'), {}))).code).toBe(200)
})

test('the files of one connection take no more descriptors than are left for clients', async () => {
  let full: () => void = () => {}
  const isFull = new Promise<void>((resolve) => (full = resolve))
  const { uploads } = files.nodes.get(1)!.files
  vi.spyOn(uploads, 'takeFor').mockImplementation(() => isFull.then(() => 'too-large'))
  const sent = Array.from({ length: 8 }, () => client.upload(partsOf(Buffer.from('x'), {})))
  expect(await Promise.race(sent)).toMatchObject({ code: 503 })
  expect(await client.download({ auth, uri: 'x' })).toMatchObject([{ code: 503 }])
  full()
  await Promise.all(sent)
  expect(await client.download({ auth, uri: 'x' })).toMatchObject([{ code: 404 }])
})
