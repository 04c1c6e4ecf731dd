import { createHash, randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { json } from 'node:stream/consumers'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { parseFileUrl } from '../../src/ids/file-id.ts'
import { fileLimits, FileWorld } from './file-world.ts'

/** Where copies are, when nodes come, go and lose things. */
let world: FileWorld
beforeEach(async () => {
  world = await FileWorld.of(3)
})
afterEach(() => world[Symbol.asyncDispose]())

const headers = { 'x-tinode-apikey': 'key', 'x-tinode-auth': 'Token x' }

async function upload(
  bytes: Uint8Array<ArrayBuffer>,
  node = 1,
): Promise<{ status: number; url: string }> {
  const body = new FormData()
  body.append('file', new Blob([bytes]), 'a')
  const answer = await fetch(world.url(node, '/v0/file/u/'), { method: 'POST', headers, body })
  const { ctrl } = (await answer.json()) as { ctrl: { params?: { url?: string } } }
  return { status: answer.status, url: ctrl.params?.url ?? '' }
}

async function bytesFrom(node: number, url: string): Promise<Buffer> {
  const answer = await fetch(world.url(node, url), { headers })
  expect(answer.status).toBe(200)
  return Buffer.from(await answer.arrayBuffer())
}

const some = (): Buffer<ArrayBuffer> => randomBytes(700_000)
const soon = { timeout: 10_000 }

test('a node takes no upload that others would look for elsewhere, and says why', async () => {
  world.otherKeepers = ['n7']
  expect((await upload(randomBytes(9))).status).toBe(503)
  expect(world.nodes.get(1)!.files.problem).toMatch(/differs from n7 .*file-s3/)
  world.otherKeepers = []
  expect((await upload(randomBytes(9))).status).toBe(200)
})

test('all keepers get a copy, and a node without one serves it, too', async () => {
  await world.add(4)
  const bytes = some()
  const { url } = await upload(bytes, 4)
  await expect.poll(() => world.holders(url), soon).toEqual([1, 2, 3])
  expect((await bytesFrom(4, url)).equals(bytes)).toBe(true)
  expect(world.pacedBytes).toBe(0) // people wait for both
})

test('a node without a copy passes over a keeper with a slow link', async () => {
  await world.add(4)
  const bytes = some()
  const { url } = await upload(bytes)
  await expect.poll(() => world.holders(url), soon).toEqual([1, 2, 3])
  for (const [at, ms] of [900, 3, 1].entries()) world.nodes.get(at + 1)!.rttMs = ms
  expect((await bytesFrom(4, url)).equals(bytes)).toBe(true)
  expect([...world.posted].filter((it) => it.startsWith('4>'))).toEqual(['4>2'])
})

/** A form that has sent all but the last bytes of its file, when every node has begun a copy. */
async function halfSent(bytes: Buffer) {
  const head = '--b\r\ncontent-disposition: form-data; name="file"; filename="a"\r\n\r\n'
  const form = Buffer.concat([Buffer.from(head), bytes, Buffer.from('\r\n--b--\r\n')])
  const client = request(world.url(1, '/v0/file/u/'), {
    method: 'POST',
    headers: {
      ...headers,
      'content-type': 'multipart/form-data; boundary=b',
      'content-length': form.length,
    },
  })
  const url = new Promise<string>((resolve, reject) => {
    client.on('error', reject)
    client.on('response', (answer) => {
      json(answer).then((body) => {
        resolve((body as { ctrl: { params: { url: string } } }).ctrl.params.url)
      }, reject)
    })
  })
  url.catch(() => undefined)
  client.write(form.subarray(0, -100_000))
  await expect.poll(() => world.unfinished().length, soon).toBe(3)
  return { client, url, end: () => client.end(form.subarray(-100_000)) }
}

test('a large upload goes to the keepers while it arrives', async () => {
  const bytes = randomBytes(2_500_000)
  const { url, end } = await halfSent(bytes)
  end()
  const path = await url
  await expect.poll(() => world.holders(path), soon).toEqual([1, 2, 3])
  expect(world.unfinished()).toEqual([])
  for (const { files } of world.nodes.values()) files.close()
  for (const node of [2, 3]) expect((await bytesFrom(node, path)).equals(bytes)).toBe(true)
})

test('a client that goes away in the middle leaves nothing on any node', async () => {
  const { client } = await halfSent(randomBytes(2_500_000))
  client.destroy()
  await expect.poll(() => world.unfinished(), soon).toEqual([])
})

test('a keeper that dies in the middle of an upload does not hold it up, and fetches its copy', async () => {
  const bytes = randomBytes(2_500_000)
  const { url, end } = await halfSent(bytes)
  world.nodes.get(3)!.isUp = false
  end()
  const path = await url
  expect(await world.holders(path)).toEqual([1, 2])
  world.nodes.get(3)!.isUp = true
  for (const { files } of world.nodes.values()) files.start()
  await expect.poll(() => world.holders(path), soon).toEqual([1, 2, 3])
  expect((await bytesFrom(3, path)).equals(bytes)).toBe(true)
})

test('one keeper may be down, two may not; who was down fetches its copy', async () => {
  const [, second, third] = [...world.nodes.values()]
  third!.isUp = false
  const bytes = some()
  const { status, url } = await upload(bytes)
  expect(status).toBe(200)
  expect(await world.holders(url)).toEqual([1, 2])
  second!.isUp = false
  expect((await upload(some())).status).toBe(503)
  second!.isUp = true
  third!.isUp = true
  for (const { files } of world.nodes.values()) files.start()
  await expect.poll(() => world.holders(url), soon).toEqual([1, 2, 3])
  expect((await bytesFrom(3, url)).equals(bytes)).toBe(true)
})

test('uploads do not wait in line behind copies for a machine that is off', async () => {
  Object.assign(world.nodes.get(3)!, { isUp: false, isSilent: true })
  const answers = await Promise.all(Array.from({ length: 40 }, () => upload(randomBytes(9))))
  expect(new Set(answers.map(({ status }) => status))).toEqual(new Set([200]))
  world.keepers = [3]
  expect((await upload(randomBytes(9))).status).toBe(503)
})

test('a damaged copy is never served, and is replaced', async () => {
  const bytes = some()
  const { url } = await upload(bytes)
  await expect.poll(() => world.holders(url), soon).toEqual([1, 2, 3])
  const isRepaired = damage(1, url, 500_000) // in the second block: the first is sent before it is noticed
  expect((await bytesFrom(1, url)).equals(bytes)).toBe(true)
  await expect.poll(isRepaired, soon).toBe(true)
  expect(world.pacedBytes).toBe(bytes.length)
})

/** Flips a bit of a node's copy. The result tells whether the copy is as before again. */
function damage(node: number, url: string, at: number): () => boolean {
  const path = world.pathOf(node, url)
  const good = readFileSync(path)
  writeFileSync(path, good.with(at, good.at(at)! ^ 1))
  return () => readFileSync(path).equals(good)
}

/** A file that the keepers have, and a fourth node without it. */
async function keptByOthers(size: number) {
  await world.add(4)
  const bytes = randomBytes(size)
  const { url } = await upload(bytes)
  await expect.poll(() => world.holders(url), soon).toEqual([1, 2, 3])
  return { bytes, url }
}

test.for([500_000, -1])('damage at byte %i is repaired when another node asks', async (at) => {
  const { bytes, url } = await keptByOthers(700_000)
  const isRepaired = damage(1, url, at)
  expect((await bytesFrom(4, url)).equals(bytes)).toBe(true)
  await expect.poll(isRepaired, soon).toBe(true)
})

test('P11: copies that nobody reads are verified, and mended', async () => {
  const { url } = await keptByOthers(700_000)
  const repaired = [damage(1, url, 0), damage(2, url, 699_999), damage(3, url, -1)]
  world.isHurried = true
  for (const { files } of world.nodes.values()) files.start()
  await expect.poll(() => repaired.map((is) => is()), soon).toEqual([true, true, true])
})

test('the only copy stays although it is damaged, and counts as missing', async () => {
  world.keepers = [1]
  const bytes = some()
  const { url } = await upload(bytes)
  damage(1, url, 699_999)
  world.isHurried = true
  world.nodes.get(1)!.files.start()
  await expect.poll(() => world.gauges.get('1 files_missing'), soon).toBe(1)
  const part = await fetch(world.url(2, url), { headers: { ...headers, range: 'bytes=0-99' } })
  expect(Buffer.from(await part.arrayBuffer())).toEqual(bytes.subarray(0, 100))
})

test('a file that is damaged on all keepers is named, until a restore brings it', async () => {
  const { bytes, url } = await keptByOthers(700_000)
  const [file, { stored }] = [parseFileUrl(url)!, world.nodes.get(4)!.files]
  for (const node of [1, 2, 3]) damage(node, url, 0)
  const problems = () => [1, 2, 3].map((node) => world.nodes.get(node)!.files.problem)
  expect((await fetch(world.url(4, url), { headers })).status).toBe(503)
  const named = expect.stringContaining(`no node could mend: 1, first ${file}`)
  await expect.poll(problems, soon).toEqual([named, named, named])

  await stored.write(file, 0, bytes)
  await stored.finish(file, { hash: createHash('sha256').update(bytes).digest('hex'), type: '' })
  await expect.poll(problems, soon).toEqual(['', '', ''])
  expect(world.gauges.get('1 files_missing')).toBe(0)
})

test('a damaged copy is replaced later if it cannot be at once', async () => {
  const { url } = await keptByOthers(700_000)
  const isRepaired = damage(1, url, 0)
  world.space.isFull = true
  await bytesFrom(1, url)
  await expect.poll(() => world.gauges.get('1 files_missing'), soon).toBe(1)
  world.space.isFull = false
  expect(world.nodes.get(1)!.files.problem).toBe('')
  world.nodes.get(1)!.files.start()
  await expect.poll(isRepaired, soon).toBe(true)
})

test('a sound copy of another file is not served in its place, and is replaced', async () => {
  const { bytes, url } = await keptByOthers(700_000)
  const [path, other] = [world.pathOf(1, url), await upload(some())]
  const good = readFileSync(path)
  writeFileSync(path, readFileSync(world.pathOf(1, other.url)))
  expect((await bytesFrom(1, url)).equals(bytes)).toBe(true)
  await expect.poll(() => readFileSync(path).equals(good), soon).toBe(true)
})

test('a file is served as long as each block is good somewhere', async () => {
  const { bytes, url } = await keptByOthers(700_000)
  damage(1, url, 300_000)
  for (const node of [2, 3]) damage(node, url, 600_000)
  expect((await bytesFrom(4, url)).equals(bytes)).toBe(true)
})

test('a keeper serves a file whose copies are damaged in neighbouring blocks, and all are mended', async () => {
  const { bytes, url } = await keptByOthers(700_000)
  const repaired = [damage(1, url, 300_000), damage(2, url, 0), damage(3, url, 0)]
  expect((await bytesFrom(1, url)).equals(bytes)).toBe(true)
  for (const { files } of world.nodes.values()) files.start()
  await expect.poll(() => repaired.map((is) => is()), soon).toEqual([true, true, true])
})

test('a new keeper gets a file of which no copy is whole', async () => {
  const { bytes, url } = await keptByOthers(700_000)
  damage(1, url, 0)
  for (const node of [2, 3]) damage(node, url, 600_000)
  world.keepers = [4]
  for (const { files } of world.nodes.values()) files.start()
  await expect.poll(() => world.holders(url), soon).toEqual([4])
  expect((await bytesFrom(4, url)).equals(bytes)).toBe(true)
})

test('P10: downloads that stand still hold nothing at the keepers', async () => {
  const { bytes, url } = await keptByOthers(2_000_000)
  const found = await world.nodes.get(4)!.files.downloads.find(url)
  if (typeof found === 'string') throw new Error(found)
  const free = (): undefined => undefined
  for (let n = 0; n < 40; n++) await found.chunks(free)[Symbol.asyncIterator]().next()
  expect((await bytesFrom(4, url)).equals(bytes)).toBe(true)
  const range = 'bytes=100001-1900000'
  const part = await fetch(world.url(4, url), { headers: { ...headers, range } })
  expect(Buffer.from(await part.arrayBuffer()).equals(bytes.subarray(100_001, 1_900_001))).toBe(
    true,
  )
})

test('a node that is no keeper any more gives its copies up when the others have them', async () => {
  const { url } = await upload(some())
  await expect.poll(() => world.holders(url), soon).toEqual([1, 2, 3])
  await world.add(4)
  const fourth = world.nodes.get(4)!
  const third = world.nodes.get(3)!
  fourth.isUp = false
  world.keepers = [1, 2, 4]
  for (const { files } of world.nodes.values()) files.start()
  expect(third.files.left).toHaveLength(1)
  await new Promise((go) => setTimeout(go, 300)) // several rounds: nothing may happen in them
  expect(await world.holders(url)).toEqual([1, 2, 3])
  fourth.isUp = true
  await expect.poll(() => world.holders(url), soon).toEqual([1, 2, 4])
  await expect.poll(() => third.files.left, soon).toEqual([])
  expect(world.pacedBytes).toBeGreaterThanOrEqual(2 * 700_000) // the new copy, and the proof of one
})

test('a keeper lacks a file while a node that is away may have it; one that nobody has is named', async () => {
  world.keepers = [1]
  const { url } = await upload(some())
  const first = world.nodes.get(1)!
  const { files } = world.nodes.get(2)!
  first.isUp = false
  world.keepers = [1, 2]
  expect(files.lacking).toEqual([1, 2, 3, 4])
  files.start()
  await expect.poll(() => files.lacking, soon).toHaveLength(1)
  expect(files.problem).toBe('')
  world.nodes.delete(1)
  await expect.poll(() => files.lacking, soon).toEqual([])
  expect(files.problem).toContain(`no node has: 1, first ${parseFileUrl(url)}`)
  world.keepers = [3]
  expect(files.problem).toBe('')
  world.keepers = [1, 2]
  world.nodes.set(1, Object.assign(first, { isUp: true }))
  await expect.poll(() => files.problem, soon).toBe('')
  await expect.poll(() => world.holders(url), soon).toEqual([2, 1])
})

test('an empty file is never lost', async () => {
  const { url } = await upload(new Uint8Array(0))
  await expect.poll(() => world.holders(url), soon).toEqual([1, 2, 3])
  for (const { copies } of world.nodes.values()) await copies.remove(parseFileUrl(url)!)
  world.nodes.get(1)!.files.start()
  await expect.poll(() => world.holders(url), soon).toEqual([1])
})

test('a copy that a restore brings while the node looks for it is not named as lost', async () => {
  world.keepers = [1]
  const { url } = await upload(some())
  const { files, copies } = world.nodes.get(1)!
  const listed = copies.of.bind(copies)
  const problems: string[] = []
  copies.of = async (partition) => {
    const here = await listed(partition)
    if (!here.has(parseFileUrl(url)!)) return here
    // The first listing is from before the copy came.
    return problems.push(files.problem) === 1 ? new Set() : here
  }
  files.start()
  await expect.poll(() => problems.length, soon).toBeGreaterThan(2)
  expect(problems.join('')).toBe('')
})

test('the last good copy is not given up for a damaged one', async () => {
  const { url } = await keptByOthers(700_000)
  const isRepaired = damage(1, url, 100_000)
  world.keepers = [1]
  for (const { files } of world.nodes.values()) files.start()
  await expect.poll(() => world.holders(url), soon).toEqual([1])
  expect(isRepaired()).toBe(true)
})

test('what nobody names goes after the grace time, from every disk', async () => {
  const kept = await upload(some())
  const { url } = await upload(some())
  await world.fact(parseFileUrl(kept.url)!, { kind: 'file-named', by: 1, shown: false })
  await expect.poll(() => world.holders(url), soon).toEqual([1, 2, 3])
  for (const { files } of world.nodes.values()) files.start()
  world.later = fileLimits.graceMs + 1_000
  await expect.poll(() => world.holders(url), soon).toEqual([])
  expect(await world.holders(kept.url)).toEqual([1, 2, 3])
  expect((await fetch(world.url(2, url), { headers })).status).toBe(404)
})

test('what an administrator deletes goes from every disk, although it is named', async () => {
  const { url } = await upload(some())
  const file = parseFileUrl(url)!
  await world.fact(file, { kind: 'file-named', by: 1, shown: true })
  await expect.poll(() => world.holders(url), soon).toEqual([1, 2, 3])
  await world.ask(file, { kind: 'file-delete', admin: 'operator' })
  expect((await fetch(world.url(2, url), { headers })).status).toBe(404)
  for (const { files } of world.nodes.values()) files.start()
  await expect.poll(() => world.holders(url), soon).toEqual([])
})

test('a node that knows no table yet refuses an upload', async () => {
  world.keepers = []
  expect((await upload(randomBytes(9))).status).toBe(503)
}, 10_000)

test('nor does it give up a copy, or take the keepers for damaged', async () => {
  const uploads = await Promise.all(Array.from({ length: 8 }, () => upload(randomBytes(9))))
  for (const { url } of uploads)
    await expect.poll(() => world.holders(url), soon).toEqual([1, 2, 3])
  world.keepers = []
  world.nodes.get(1)!.files.start()
  // What is deleted still goes, and that shows that rounds have passed.
  for (const { url } of uploads.splice(0, 3)) {
    await world.ask(parseFileUrl(url)!, { kind: 'file-delete', admin: 'operator' })
    await expect.poll(() => world.holders(url), soon).toEqual([2, 3])
  }
  for (const { url } of uploads) expect(await world.holders(url)).toEqual([1, 2, 3])
  expect(world.warnings).toEqual([])
})
