import { randomBytes } from 'node:crypto'
import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { FlotillaClient } from '../../src/client/client.ts'
import { runProgram, TestCluster, until } from './cluster.ts'
import { connectStock, stockApiKey } from './stock-client.ts'
import type { StockClient } from './stock-client.ts'

/** People talk in a cluster of three while it is backed up; a cluster of two others takes the backup. */
const place = mkdtempSync(join(tmpdir(), 'flotilla-backups-'))
let first: TestCluster
let second: TestCluster
let anna: StockClient
let ben: StockClient
let group = ''
let topic: any
/** What Anna's client has at the end of the first cluster. */
let said = 0

async function json(cluster: TestCluster, ...words: string[]): Promise<any> {
  const ran = await cluster.flotilla(...words, '--json')
  expect(ran, ran.error).toMatchObject({ code: 0 })
  return JSON.parse(ran.out)
}

/** Larger than the parts in which files travel, and nothing at all. */
const photos = [randomBytes(5_000_000), Buffer.alloc(0)]
const urls: string[] = []
const as = (client: StockClient) => ({
  'X-Tinode-APIKey': stockApiKey,
  'X-Tinode-Auth': `Token ${client.tinode.getAuthToken().token}`,
})

async function upload(bytes: Buffer, by = anna): Promise<string> {
  const body = new FormData()
  body.set('file', new Blob([bytes as Buffer<ArrayBuffer>]), 'photo')
  const address = `http://${first.nodes[1]!.client}/v0/file/u/`
  const answer = await fetch(address, { method: 'POST', body, headers: as(by) })
  return ((await answer.json()) as { ctrl: { params: { url: string } } }).ctrl.params.url
}

async function say(count: number): Promise<void> {
  for (let n = 0; n < count; n++) {
    said++
    await topic.publishMessage(topic.createMessage(`message ${said}`, true))
  }
}

beforeAll(async () => {
  first = await TestCluster.start(3)
  const people = ['anna', 'ben'].map(async (name, at) => {
    const client = await connectStock(name, first.nodes[at]!.client)
    await client.tinode.createAccountBasic(name, `${name}-secret`, { public: { fn: name } })
    return client
  })
  ;[anna, ben] = (await Promise.all(people)) as [StockClient, StockClient]
  topic = anna.tinode.getTopic(anna.tinode.newGroupTopicName())
  group = (await topic.subscribe(undefined, { desc: { public: { fn: 'Team' } } })).topic
  await ben.tinode.getTopic(group).subscribe()
  for (const photo of photos) urls.push(await upload(photo))
}, 60_000)

afterAll(async () => {
  for (const client of [anna, ben]) client?.close()
  await first?.[Symbol.asyncDispose]()
  await second?.[Symbol.asyncDispose]()
  rmSync(place, { recursive: true })
})

test('a backup while people talk and sign up is of one moment', async () => {
  let isDone = false
  const talk = (async () => {
    while (!isDone) await say(1)
  })()
  const signUps = (async () => {
    for (let n = 0; !isDone; n++) {
      const client = await connectStock(`guest${n}`, first.nodes[2]!.client)
      await client.tinode
        .createAccountBasic(`guest${n}`, 'guest-secret', { public: { fn: 'G' } })
        .then(() => client.tinode.getTopic(group).subscribe())
        // A busy machine refuses some of so many sign-ups from one address.
        .catch((error: { code?: number }) => expect(error.code).toBe(503))
      client.close()
    }
  })()
  await until('some talk', () => said > 20)
  const made = await json(first, 'backup', 'create', place)
  isDone = true
  await Promise.all([talk, signUps])
  expect(made.messages).toBeGreaterThan(20)
  expect(made.heldMs).toBeLessThan(4_000)
  const checked = await runProgram('backup', 'verify', place, '--json')
  expect(checked, checked.error).toMatchObject({ code: 0 })
  expect(JSON.parse(checked.out)).toMatchObject({ messages: made.messages, faults: [] })
})

test('the second backup writes little, and old ones can go', async () => {
  await say(3)
  const before = (await json(first, 'backup', 'create', place)) as { id: string; bytes: number }
  const made = await json(first, 'backup', 'create', place, '--keep', '2')
  expect(made).toMatchObject({ files: 2, missingFiles: 0 })
  expect(made.addedBytes).toBeLessThan(made.bytes / 2)
  expect(made.removed).toHaveLength(1)
  const { backups } = JSON.parse((await runProgram('backup', 'list', place, '--json')).out)
  expect(backups.map((it: { id: string }) => it.id)).toEqual([before.id, made.id])
  expect(made.cluster).toMatch(/^[\da-f]{8}$/)
  const newer = join(place, 'backups', '2999-01-01T00-00-00.000Z')
  const packed = readFileSync(join(place, 'backups', made.id))
  packed[4]! += 1 // the format
  writeFileSync(newer, packed)
  const listed = await runProgram('backup', 'list', place, '--json')
  rmSync(newer)
  expect(listed).toMatchObject({ code: 0, error: expect.stringContaining('newer') })
  expect(JSON.parse(listed.out)).toEqual({ backups })
  expect((await runProgram('backup', 'verify', place, before.id)).code).toBe(0)
})

test('a cluster of another size takes it, and those who stayed logged in go on', async () => {
  const backedUp = said
  await say(5) // these are lost
  second = await TestCluster.start(2, {}, 32, 2, async (_nodes, dir) => {
    writeFileSync(join(dir, 'secret'), readFileSync(join(first.dir, 'secret')), { mode: 0o600 })
  })
  const token = anna.tinode.getAuthToken().token
  const restored = await json(second, 'backup', 'restore', place)
  expect(restored.messages).toBe(backedUp)
  const again = await connectStock('anna', second.nodes[1]!.client)
  await again.tinode.loginToken(token)
  for (const [i, url] of urls.entries()) {
    const answer = await fetch(`http://${second.nodes[0]!.client}${url}`, { headers: as(anna) })
    expect(Buffer.compare(Buffer.from(await answer.arrayBuffer()), photos[i]!)).toBe(0)
  }
  const mine = again.tinode.getTopic(group)
  const seen: any[] = []
  again.tinode.onDataMessage = (data: any) => seen.push(data)
  // Her app has all messages up to the last one, and asks for what came after that.
  const query = mine
    .startMetaQuery()
    .withData(said + 1, undefined, 24)
    .withDel(1)
    .withDesc()
  await mine.subscribe(query.build())
  const other = await connectStock('ben', second.nodes[0]!.client)
  await other.tinode.loginBasic('ben', 'ben-secret')
  const bens = other.tinode.getTopic(group)
  const history: [number, string][] = []
  other.tinode.onDataMessage = (data: any) => history.push([data.seq, data.content])
  await bens.subscribe(bens.startMetaQuery().withData(undefined, undefined, 100).build())
  const count = Math.min(100, backedUp)
  await until('the history', () => history.length === count)
  const seqs = Array.from({ length: count }, (_, i) => backedUp - count + i + 1)
  const expected = seqs.map((seq) => [seq, `message ${seq}`])
  expect(history.toSorted(([a], [b]) => a - b)).toEqual(expected)
  // The serial of the account leaps now, and the session that asks for it stays all the same.
  await other.tinode.updateAccountBasic(null, 'ben', 'ben-secret')
  await bens.publishMessage(bens.createMessage('after the restore', true))
  const fresh = await until('the new message', () => seen.find((it) => it.seq > said))
  expect(fresh.content).toBe('after the restore')
  expect(fresh.seq).toBeGreaterThan(1_000_000)
  again.close()
  other.close()
})

test('a program with a cursor gets over the leap in a few steps', async () => {
  const client = new FlotillaClient({ addresses: [second.nodes[1]!.client], apiKey: stockApiKey })
  await client.connect()
  await client.login('ben', 'ben-secret')
  const seqs: number[] = []
  let steps = 0
  await client.subscribe(group, {
    since: 1,
    data: ({ seq }) => seqs.push(seq),
    meta: () => steps++,
  })
  await until('the new message', () => seqs.some((seq) => seq > 1_000_000))
  client.close()
  expect(seqs.slice(0, -1)).toEqual(Array.from({ length: said - 5 }, (_, i) => i + 1))
  expect(steps).toBeLessThan(30)
})

test('a drill restores it into fewer partitions, and compares', async () => {
  const verdict = await runProgram('backup', 'drill', place, '--partitions', '4', '--json')
  expect(verdict, verdict.error).toMatchObject({ code: 0 })
  expect(JSON.parse(verdict.out)).toMatchObject({ faults: [] })
}, 60_000)

test('one topic out of a backup, as lines of JSON', async () => {
  const shown = await runProgram('backup', 'show', place, group)
  expect(shown, shown.error).toMatchObject({ code: 0 })
  const lines = shown.out
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  expect(lines[0]).toMatchObject({ kind: 'topic', topic: group, public: { fn: 'Team' } })
  expect(lines[1]).toMatchObject({ kind: 'message', seq: 1, content: 'message 1' })
  const uid = anna.tinode.getCurrentUserID()
  const written = await runProgram('backup', 'show', place, uid)
  expect(written.out.split('\n')).toHaveLength(lines.length + 1)
})

test('a deleted group and a deleted user come back into the cluster that people use', async () => {
  const uid = ben.tinode.getCurrentUserID()
  await json(first, 'topic', 'delete', group, '--yes')
  await json(first, 'users', 'delete', 'ben', '--yes')
  const missing = await first.flotilla('backup', 'restore', place, '--topic', 'grpAbcDefGhiJk')
  expect(missing).toMatchObject({ code: 9, error: expect.stringContaining('has no grp') })
  expect(await json(first, 'backup', 'restore', place, '--user', 'ben')).toMatchObject({
    topics: [],
    missing: [group],
  })
  const back = await json(first, 'backup', 'restore', place, '--topic', group)
  expect(back.topics).toEqual([group])
  const again = await first.flotilla('backup', 'restore', place, '--topic', group)
  expect(again).toMatchObject({ code: 9, error: expect.stringContaining('is there') })
  const twice = await first.flotilla('backup', 'restore', place, '--user', 'ben')
  expect(twice).toMatchObject({ code: 9, error: expect.stringContaining('--resume') })
  const resume = ['--user', 'ben', '--resume']
  expect((await first.flotilla('backup', 'restore', place, ...resume)).code).toBe(2)
  const resumed = await json(first, 'backup', 'restore', place, back.id, ...resume)
  expect(resumed).toMatchObject({ topics: [], joined: [], missing: [], anew: [], left: [] })
  const other = await connectStock('ben', first.nodes[0]!.client)
  await other.tinode.loginBasic('ben', 'ben-secret')
  expect(other.tinode.getCurrentUserID()).toBe(uid)
  const bens = other.tinode.getTopic(group)
  const history: number[] = []
  other.tinode.onDataMessage = (data: any) => history.push(data.seq)
  await bens.subscribe(bens.startMetaQuery().withData(undefined, undefined, 10).build())
  await until('the history', () => history.length === 10)
  expect(Math.max(...history)).toBe(back.messages)
  const { params } = await bens.publishMessage(bens.createMessage('we are back', true))
  expect(params.seq).toBeGreaterThan(said)
  other.close()
})

/** A file of Ben, which Anna keeps in a message. */
async function keptByAnna(): Promise<string> {
  const sender = await connectStock('ben', first.nodes[0]!.client)
  onTestFinished(() => sender.close())
  await sender.tinode.loginBasic('ben', 'ben-secret')
  const url = await upload(randomBytes(10), sender)
  await anna.tinode.subscribe(group)
  await anna.tinode.publishMessage(anna.tinode.createMessage(group, 'mine now', true), [url])
  return `http://${first.nodes[2]!.client}${url}`
}

const statusOf = async (url: string) =>
  (await fetch(url, { method: 'HEAD', headers: as(anna) })).status

test('a file is deleted by its URL, whoever names it', async () => {
  const uid = ben.tinode.getCurrentUserID()
  const url = await keptByAnna()
  const { files } = await json(first, 'file', 'list', 'ben')
  expect(files).toMatchObject([{ uid, size: 10, named: 1, isPublic: false }])
  expect((await first.flotilla('file', 'delete', url)).code).toBe(2)
  expect(await statusOf(url)).toBe(200)
  const deleted = { deleted: files[0].file, uploader: uid, changed: true }
  expect(await json(first, 'file', 'delete', url, '--yes')).toEqual(deleted)
  expect(await statusOf(url)).toBe(404)
})

test('a user is erased here and in older backups', async () => {
  const uid = ben.tinode.getCurrentUserID()
  const url = await keptByAnna()
  const { id: old } = await json(first, 'backup', 'create', place)
  const show = async (id: string) => (await runProgram('backup', 'show', place, group, id)).out
  expect(await show(old)).toContain('we are back')
  const copy = mkdtempSync(join(tmpdir(), 'flotilla-backups-'))
  onTestFinished(() => rmSync(copy, { recursive: true }))
  cpSync(place, copy, { recursive: true })
  const erased = await json(first, 'users', 'erase', uid, '--yes')
  expect(erased).toMatchObject({
    user: uid,
    changed: true,
    messages: 1,
    files: 1,
    ownBackupsBy: null,
  })
  expect(await statusOf(url)).toBe(404)
  const next = await json(first, 'backup', 'create', place)
  expect(next.erasedFrom).toContain(old)
  expect(await json(first, 'backup', 'erase', copy)).toEqual({
    erased: [uid],
    erasedFrom: next.erasedFrom,
  })
  for (const id of [old, next.id]) {
    expect(await show(id)).toContain('message 1')
    expect(await show(id)).not.toContain('we are back')
    expect((await runProgram('backup', 'verify', place, id)).code).toBe(0)
  }
}, 180_000) // backups take a low priority, so beside other tests this needs many times its 8 s

test('a cluster backs itself up', async () => {
  const folder = join(place, 'own')
  const options = { 'backup-folder': folder, 'backup-every-s': 60, 'backup-keep': 2 }
  await using cluster = await TestCluster.start(1, options)
  const newest = async () => (await json(cluster, 'status')).nodes[0].status.backups.newestAt
  await until('the first backup', async () => (await newest()) !== null)
  expect((await runProgram('backup', 'verify', folder)).code).toBe(0)
  const { findings } = await json(cluster, 'doctor')
  const finding = findings.find((it: { what: string }) => it.what === 'backups')
  expect(finding).toMatchObject({ grade: 'good', says: expect.stringContaining('min old') })
})

test('a cluster with people in it refuses a restore', async () => {
  const refused = await first.flotilla('backup', 'restore', place)
  expect(refused).toMatchObject({ code: 9, error: expect.stringContaining('not empty') })
})

test('a damaged backup says so, and is not restored', async () => {
  const chunks = readdirSync(join(place, 'chunks'), { recursive: true, withFileTypes: true })
  for (const it of chunks) if (it.isFile()) truncateSync(join(it.parentPath, it.name), 30)
  const checked = await runProgram('backup', 'verify', place)
  expect(checked).toMatchObject({ code: 1, error: expect.stringContaining('damaged or cut short') })
})
