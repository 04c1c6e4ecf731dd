import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'
import { stockApiKey } from '../e2e/stock-client.ts'

let node: EmbeddedNode
let api: ApiClient
let key: string
const maxFileBytes = 4 * 1024 * 1024

beforeAll(async () => {
  node = await startNode({ options: { 'max-file-size': maxFileBytes } })
  key = await node.newAppKey()
  api = new ApiClient(node.api, key)
  for (const externalId of ['shop:7', 'shop:9']) await api.post('/v1/users', { externalId })
}, 60_000)

afterAll(() => node?.close())

describe('a file that a program sends', () => {
  const upload = (user: string, body: Buffer | ReadableStream, type = 'text/plain', more = {}) =>
    fetch(`http://${node.api}/v1/users/${user}/files`, {
      method: 'POST',
      body,
      duplex: 'half',
      headers: { authorization: `Bearer ${key}`, 'content-type': type, ...more },
    })
  const download = async (url: string) => {
    const { token } = (await api.post('/v1/users/shop:7/tokens')).body
    const headers = { 'x-tinode-apikey': stockApiKey, authorization: `Token ${String(token)}` }
    const answer = await fetch(`http://${node.client}${url}`, { headers })
    return { status: answer.status, bytes: Buffer.from(await answer.arrayBuffer()) }
  }

  test('comes with a message, and the other side has the same bytes', async () => {
    const bytes = randomBytes(3_000_000)
    const answer = await upload('shop:9', bytes)
    expect(answer.status).toBe(201)
    const { url, expires } = (await answer.json()) as { url: string; expires: string }
    expect(Date.parse(expires)).toBeGreaterThan(Date.now())
    const content = { txt: ' ', fmt: [{ at: -1 }], ent: [{ tp: 'EX', data: { ref: url } }] }
    const head = { mime: 'text/x-drafty' }
    const message = { from: 'shop:9', head, content, attachments: [url] }
    expect((await api.post('/v1/topics/shop:7/messages', message)).status).toBe(201)
    const found = await download(url)
    expect([found.status, found.bytes.equals(bytes)]).toEqual([200, true])
  })

  test('is a picture for everybody, whoever owns the new group that shows it', async () => {
    const { url } = (await (await upload('shop:9', Buffer.from('x'))).json()) as { url: string }
    await api.post('/v1/groups', { owner: 'shop:7', public: { photo: { ref: url } } })
    await expect.poll(async () => (await fetch(`http://${node.client}${url}`)).text()).toBe('x')
  })

  test('is no such picture by the key of a bot, unless it is the own one', async () => {
    const { user } = (await api.post('/v1/users', { externalId: 'shop:bot' })).body
    const bot = new ApiClient(node.api, await node.newAppKey({ as: String(user) }))
    const urls: string[] = []
    for (const uploader of ['shop:9', 'shop:bot']) {
      const { url } = (await (await upload(uploader, Buffer.from('x'))).json()) as { url: string }
      expect((await bot.post('/v1/groups', { public: { photo: { ref: url } } })).status).toBe(201)
      urls.push(`http://${node.client}${url}`)
    }
    const statuses = () => Promise.all(urls.map(async (url) => (await fetch(url)).status))
    await expect.poll(statuses).toEqual([403, 200])
  })

  test('has one address under one key, and other content is refused there', async () => {
    const send = (text: string) =>
      upload('shop:9', Buffer.from(text), 'a/b', { 'idempotency-key': 'bill-1' })
    const [first, again, other] = [await send('one'), await send('one'), await send('two')]
    expect(await again.json()).toEqual(await first.json())
    expect([again.status, again.headers.get('idempotent-replayed'), other.status]).toEqual([
      201,
      'true',
      422,
    ])
  })

  test('may be of any type, and need not say its size', async () => {
    const stream = new Blob(['{"a":', '1}']).stream()
    const answer = await upload('shop:9', stream, 'application/json')
    expect(answer.status).toBe(201)
    const { url } = (await answer.json()) as { url: string }
    expect((await download(url)).bytes.toString()).toBe('{"a":1}')
  })

  test('may have an empty type, as browsers give to files that they do not know', async () => {
    expect((await upload('shop:9', Buffer.from('x'), '')).status).toBe(201)
  })

  test('keeps its type if it has no bytes', async () => {
    const answer = await upload('shop:9', Buffer.alloc(0), 'text/plain')
    expect(await answer.json()).toMatchObject({ url: expect.stringMatching(/\.txt$/) })
  })

  test.for([
    ['multipart/form-data; boundary=x', 'not in a form'],
    ['pdf', 'such as image/png'],
  ] as const)('of the type %s is refused with the cure', async ([type, cure]) => {
    const answer = await upload('shop:9', Buffer.from('--x\r\n\r\nabc\r\n--x--\r\n'), type)
    expect(await answer.json()).toMatchObject({
      status: 400,
      detail: expect.stringContaining(cure),
    })
  })

  test('is refused if nobody sends it, or it is too large', async () => {
    expect((await upload('shop:nobody', Buffer.from('x'))).status).toBe(404)
    const huge = await upload('shop:9', Buffer.alloc(maxFileBytes + 1))
    expect(huge.status).toBe(413)
    expect(await huge.json()).toMatchObject({ error: 'too-large' })
  })

  test('is asked for if a message names none', async () => {
    const message = { from: 'shop:9', content: 'x', attachments: ['/v0/file/s/nothing'] }
    expect(await api.post('/v1/topics/shop:7/messages', message)).toMatchObject({
      status: 400,
      body: { detail: expect.stringContaining('attachments') },
    })
  })
})
