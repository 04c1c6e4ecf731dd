import { randomBytes } from 'node:crypto'
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:http'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { completeMark } from '../../src/backup/restorer.ts'
import { openRepository } from '../../src/cli/commands/backup-place.ts'
import { CommandFailed } from '../../src/cli/exit-codes.ts'
import { program } from '../../src/cli/program.ts'
import { storedIdentity, storeIdentity } from '../../src/config/identity.ts'
import { ClusterSecrets, secretsFile } from '../../src/config/secret-versions.ts'
import { groupPrefix, metaGroup } from '../../src/ids/group-id.ts'
import type { MetaState } from '../../src/meta/meta-state.ts'
import { startNode } from '../../src/node/start-node.ts'
import { whyNotOneCluster } from '../../src/placement/one-cluster.ts'
import { restoringKey } from '../../src/partition/rows.ts'
import { noMetrics } from '../../src/ports.ts'
import { asideFolder, setAside } from '../../src/store/damage.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { RawClient } from '../e2e/raw-client.ts'

/** A stopped node whose files are in a bucket. */
const dir = mkdtempSync(join(tmpdir(), 'flotilla-rescue-'))
const data = join(dir, 'n1')
const settings = join(dir, 's3.json')
const contents = [5_000_000, 10, 20, 30].map((size) => randomBytes(size))
const objects = new Map<string, Buffer>()
const all = [1, 2, 3, 4]
let isDenied = false

const server = createServer((request, response) => void answer(request, response))

async function answer(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
  const { pathname, search } = new URL(request.url!, 'http://s3')
  const body = await buffer(request)
  const refuse = (status: number, code: string) =>
    response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`)
  if (isDenied) return refuse(403, 'AccessDenied')
  if (search.includes('list-type')) return response.end('<ListBucketResult></ListBucketResult>')
  if (request.method === 'PUT') {
    objects.set(pathname, body)
    return response.writeHead(200, { etag: '"e"' }).end()
  }
  const object = objects.get(pathname)
  if (object === undefined) return refuse(404, 'NoSuchKey')
  const [from = 0, last = Infinity] = request.headers.range?.match(/\d+/g)?.map(Number) ?? []
  if (from >= object.length) return refuse(416, 'InvalidRange')
  return response.end(object.subarray(from, last + 1))
}

beforeAll(async () => {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}/files`
  writeFileSync(settings, JSON.stringify({ endpoint, accessKeyId: 'a', secretAccessKey: 'b' }))
  const node = await startNode({ data, options: { 'file-s3': settings } })
  const anna = await RawClient.signUp(node.client, 'anna')
  for (const content of contents) {
    const body = new FormData()
    body.append('file', new Blob([content]), 'a')
    const headers = { 'x-tinode-apikey': node.apiKey, 'x-tinode-auth': `Token ${anna.token}` }
    const made = await fetch(`http://${node.client}/v0/file/u/`, { method: 'POST', headers, body })
    expect(made.status).toBe(200)
  }
  anna.close()
  await node.close()
}, 60_000)
afterEach(() => {
  vi.restoreAllMocks()
  isDenied = false
})
afterAll(() => {
  server.closeAllConnections()
  server.close()
  rmSync(dir, { recursive: true })
})

const rescue = (...words: string[]) => rescueFrom(data, ...words)

/** `files`: what the backup has of them, the largest first. */
async function rescueFrom(
  ...words: string[]
): Promise<{ exit: string; err: string; files: Buffer[]; secretVersion?: number | undefined }> {
  const place = mkdtempSync(join(dir, 'backup-'))
  let err = ''
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => ((err += String(text)), true))
  try {
    await program(['backup', 'rescue', place, '--data', ...words]).parseAsync()
  } catch (error) {
    if (!(error instanceof CommandFailed)) throw error
    return { exit: error.exit, err: error.message, files: [] }
  }
  const backups = openRepository(place, undefined)
  const manifest = await backups.manifest((await backups.ids())[0]!)
  const files: Buffer[] = []
  for (const { chunks } of manifest.files.toSorted((a, b) => b.size - a.size)) {
    files.push(Buffer.concat(await Promise.all(chunks.map((chunk) => backups.get(chunk)))))
  }
  return { exit: 'ok', err, files, secretVersion: manifest.secretVersion }
}

test('files are taken from the bucket', async () => {
  const { exit, files } = await rescue('--file-s3', settings)
  expect(exit).toBe('ok')
  expect(contents.map((it) => files.some((file) => file.equals(it)))).not.toContain(false)
})

test('it notes that the secret was changed, and goes on if the file that says so is damaged', async () => {
  const path = join(data, secretsFile)
  onTestFinished(() => rmSync(path))
  new ClusterSecrets(randomBytes(32), data, 'chat', () => {}).rotate(0, 0)
  expect(await rescue('--incomplete')).toMatchObject({ secretVersion: 2 })
  truncateSync(path, 5)
  expect(await rescue('--incomplete')).toMatchObject({
    exit: 'ok',
    err: expect.stringContaining(path),
  })
})

test('without the bucket it goes on only if told to, and says what is missing', async () => {
  expect(await rescue()).toMatchObject({
    exit: 'refused',
    err: expect.stringContaining('--file-s3'),
  })
  const { exit, err } = await rescue('--incomplete')
  expect(exit).toBe('ok')
  expect(err).toMatch(/4 files had no whole copy.*--file-s3/)
})

test('a folder of a cluster that was founded again is refused, and a copy is not', async () => {
  const copy = join(dir, 'copy')
  cpSync(data, copy, { recursive: true })
  expect((await rescue(copy, '--incomplete')).exit).toBe('ok')
  storeIdentity(copy, { ...storedIdentity(copy)!, incarnation: 'f'.repeat(32) })
  const { exit, err } = await rescue(copy, '--incomplete')
  expect(exit).toBe('refused')
  expect(err).toContain(`${data} and ${copy} are not of one cluster`)
  expect(err).toContain('Name only the folders of one cluster')
})

function copyOfData(): string {
  const copy = mkdtempSync(join(dir, 'copy-'))
  cpSync(data, copy, { recursive: true })
  return copy
}

const openStore = (folder: string): Promise<LevelStore> =>
  LevelStore.open(join(folder, 'data'), { onFatal: () => {}, metrics: noMetrics })

/** A copy of the node that has a copy of its store in `damaged-TIME`, too. */
function withAside(): { copy: string; aside: string } {
  const copy = copyOfData()
  const aside = asideFolder(copy, 0)
  cpSync(join(copy, 'data'), join(aside, 'data'), { recursive: true })
  return { copy, aside }
}

/** What `--json` says of a rescue that takes what there is. */
async function summaryFrom(folder: string): Promise<unknown> {
  let out = ''
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => ((out += String(text)), true))
  await rescueFrom(folder, '--incomplete', '--json')
  return JSON.parse(out)
}

test('half of a restore is rescued only if told to, and one that has all its rows at once', async () => {
  const copy = copyOfData()
  const marked = async (mark: string) => {
    const store = await openStore(copy)
    const key = Buffer.concat([groupPrefix(2), restoringKey])
    await store.write([{ key, value: Buffer.from(mark) }])
    await store.close()
    return rescueFrom(copy, '--file-s3', settings)
  }
  expect(await marked(completeMark('B1'))).toMatchObject({ exit: 'ok' })
  expect(await marked('B1')).toMatchObject({
    exit: 'refused',
    err: expect.stringContaining('flotilla backup restore PLACE B1'),
  })
  expect(await summaryFrom(copy)).toMatchObject({ users: 1, halfRestoredPartitions: [2] })
})

test('a rescued backup is not called complete, and the list tells it from the others', async () => {
  const place = mkdtempSync(join(dir, 'backup-'))
  const said = vi.spyOn(process.stderr, 'write').mockImplementation(() => true)
  vi.spyOn(process.stdout, 'write').mockImplementation(() => true)
  await program(['backup', 'rescue', place, '--data', data, '--file-s3', settings]).parseAsync()
  for (const command of ['verify', 'list']) {
    said.mockClear()
    await program(['backup', command, place]).parseAsync()
    expect(said.mock.calls.join()).toContain('was rescued')
    expect(said.mock.calls.join()).not.toContain('is complete')
  }
})

function firstFile(folder: string, ending: string): string {
  return join(
    folder,
    readdirSync(folder).find((name) => name.endsWith(ending))!,
  )
}

function flip(path: string, at: number): void {
  const bytes = readFileSync(path)
  bytes[at < 0 ? bytes.length + at : at]! ^= 1
  writeFileSync(path, bytes)
}

test.each<[string, (store: string) => void]>([
  ['checksum', (store) => flip(firstFile(store, '.ldb'), -60)], // in its index
  ['ldb', (store) => truncateSync(firstFile(store, '.ldb'), 99)],
  ['could not read', (store) => writeFileSync(join(store, 'DAMAGED'), '')],
  ['CURRENT', (store) => rmSync(join(store, 'CURRENT'))],
  ['is missing', (store) => rmSync(store, { recursive: true })],
])('a store that is not sound is named and passed over: %s', async (why, damage) => {
  const copy = copyOfData()
  const store = join(copy, 'data')
  damage(store)
  const before = existsSync(store) && readdirSync(store).filter((it) => it.endsWith('.ldb'))
  const { exit, err, files } = await rescueFrom(copy, data, '--file-s3', settings)
  expect([exit, files.length]).toEqual(['ok', contents.length])
  expect(err).toMatch(new RegExp(`${copy}: its store is passed over: .*${why}`))
  expect(existsSync(store) && readdirSync(store)).toEqual(before && expect.arrayContaining(before))
})

test('a store whose log is damaged is enough, also after a start has set it aside', async () => {
  const copy = copyOfData()
  const aside = asideFolder(copy, 0)
  async function expectTaken(named: string, giver: string): Promise<void> {
    const { exit, err, files } = await rescueFrom(named, '--file-s3', settings)
    expect([exit, files.length]).toEqual(['ok', contents.length])
    expect(err).toContain(`${giver}: its store gives`)
  }
  flip(firstFile(join(copy, 'log'), '.seg'), 10)
  await expectTaken(copy, copy)
  await setAside(copy, 'log', aside)
  await (await openStore(copy)).close()
  await expectTaken(copy, aside)
  await expectTaken(aside, aside)
})

test.each([
  ['nonsense', '12345678\x01garbage'],
  ['a newer format', '12345678\x7f'],
])('a store that was set aside with %s in a row stops no rescue', async (_, row) => {
  const { copy, aside } = withAside()
  const store = await openStore(aside)
  await store.write([{ key: Uint8Array.of(...groupPrefix(metaGroup), 1), value: Buffer.from(row) }])
  await store.close()
  const { exit, err } = await rescueFrom(copy, '--file-s3', settings)
  expect(exit).toBe('ok')
  expect(err).toContain(`${aside}: its store is passed over`)
})

test('what only a store has that its node has replaced since is taken only if told to', async () => {
  const { copy, aside } = withAside()
  flip(firstFile(join(copy, 'log'), '.seg'), 10)
  writeFileSync(join(copy, 'data', 'DAMAGED'), '')
  expect(await rescueFrom(copy, '--file-s3', settings)).toMatchObject({
    exit: 'refused',
    err: expect.stringContaining('deleted or erased'),
  })
  const { exit, err } = await rescueFrom(copy, '--file-s3', settings, '--incomplete')
  expect(exit).toBe('ok')
  expect(err).toContain(`${aside}: its store gives`)
  expect(await summaryFrom(copy)).toMatchObject({ outdatedPartitions: all, doubtfulPartitions: [] })
})

test('a store that has lost power counts as doubtful only without its log', async () => {
  const copy = copyOfData()
  writeFileSync(join(copy, 'data', 'LIFE'), 'open another-boot\n')
  expect(await summaryFrom(copy)).toMatchObject({ outdatedPartitions: [], doubtfulPartitions: [] })
  rmSync(join(copy, 'log'), { recursive: true })
  expect(await summaryFrom(copy)).toMatchObject({ outdatedPartitions: [], doubtfulPartitions: all })
})

test('a wrong checksum costs only the partitions of its block, and stays as it is', async () => {
  const copy = copyOfData()
  rmSync(join(copy, 'log'), { recursive: true })
  // Rows that no backup has, each of which fills a block.
  const rows = [1, 2, 3].map((n) => ({
    key: Buffer.of(0, 2, 0xee, n),
    value: randomBytes(20_000),
  }))
  const store = await openStore(copy)
  await store.write(rows)
  await store.close()
  const filesOf = () =>
    readdirSync(join(copy, 'data')).map((it) => readFileSync(join(copy, 'data', it), 'base64'))
  for (const name of readdirSync(join(copy, 'data')).filter((it) => it.endsWith('.ldb'))) {
    const at = readFileSync(join(copy, 'data', name)).indexOf(rows[1]!.value.subarray(100, 120))
    if (at >= 0) flip(join(copy, 'data', name), at)
  }
  writeFileSync(join(copy, 'data', 'DAMAGED'), '')
  const before = filesOf()
  expect(await summaryFrom(copy)).toMatchObject({ missingPartitions: [2] })
  const { exit, err, files } = await rescueFrom(copy, data, '--file-s3', settings)
  expect([exit, files.length]).toEqual(['ok', contents.length])
  expect(err).toContain(`${copy}: its store is passed over in 1 of ${all.length} partitions`)
  expect(filesOf()).toEqual(before)
})

/** Each is compared with node 1 of cluster c, which knows the disks a, b and c. `disks`: null without a meta state. */
test.for([
  ['a node that lags', 'c', 2, 'b', ['', 'b'], null],
  ['a node that joined later', 'c', 4, 'd', ['a', 'b', 'c', 'd'], null],
  ['a node that heals', 'c', 2, 'b', null, null],
  ['a folder of an older version', 'c', 2, undefined, ['', '', ''], null],
  ['a damaged identity', 'c', null, 'b', ['a', 'b'], null],
  ['another cluster', 'd', 4, 'd', [], 'have the ids'],
  ['another cluster without its store', 'd', 4, 'd', null, 'have the ids'],
  ['a founder after a restore', 'c', 2, 'y', null, 'node 2'],
  ['a node that joined after a restore', 'c', 4, 'd', ['', '', 'z', 'd'], 'node 3'],
] as const)('what shows another cluster: %s', ([, clusterId, index, incarnation, disks, shows]) => {
  const stateOf = (clusterId: string, disks: readonly string[]) => {
    const members = disks.map((incarnation, at) => ({ index: at + 1, name: 'n', incarnation }))
    return { clusterId, members } as unknown as MetaState
  }
  const first = { data: mkdtempSync(join(dir, 'first-')), state: stateOf('c', ['a', 'b', 'c']) }
  const other = {
    data: mkdtempSync(join(dir, 'other-')),
    state: disks && stateOf(clusterId, disks),
  }
  const identity =
    index === null ? '{' : JSON.stringify({ clusterId, name: 'n', index, incarnation })
  writeFileSync(join(other.data, 'identity.json'), identity)
  const expected = shows === null ? null : expect.stringContaining(shows)
  expect(whyNotOneCluster([first, other])).toEqual(expected)
  expect(whyNotOneCluster([other, first])).toEqual(expected)
})

test('a bucket that cannot be read ends the rescue', async () => {
  expect((await rescue('--file-s3', join(dir, 'mistyped'))).exit).toBe('usage')
  isDenied = true
  const { exit, err } = await rescue('--file-s3', settings)
  expect(exit).toBe('failed')
  expect(err).toContain('AccessDenied')
})

test('objects that are gone, cut short or changed count as missing', async () => {
  const keyOf = (at: number) => [...objects].find(([, it]) => it.equals(contents[at]!))![0]
  objects.set(keyOf(0), contents[0]!.subarray(0, 4 * 1024 * 1024))
  objects.set(keyOf(1), Buffer.alloc(10))
  objects.delete(keyOf(2))
  const { err, files } = await rescue('--file-s3', settings)
  expect(files).toEqual([contents[3]])
  expect(err).toContain('3 files had no whole copy')
})
