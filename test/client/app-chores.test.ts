import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { FlotillaClient, Publisher } from '../../src/client/client.ts'
import type { ClientOptions, Pres } from '../../src/client/client.ts'
import { startNode, type EmbeddedNode } from '../../src/node/start-node.ts'

/** What an app does beside plain messages (docs/integrating.md), on a real node. */
let node: EmbeddedNode
let users = 0
const password = 'correct horse'

beforeAll(async () => void (node = await startNode()))
afterAll(() => node?.close())

async function connected(options: Partial<ClientOptions> = {}): Promise<FlotillaClient> {
  const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey, ...options })
  onTestFinished(() => client.close())
  await client.connect()
  return client
}

async function person(options: Partial<ClientOptions> = {}): Promise<FlotillaClient> {
  const client = await connected(options)
  await client.createAccount({ login: `ann${++users}`, password })
  return client
}

const refused = (cure: string) => ({ kind: 'fail', code: 400, text: expect.stringContaining(cure) })

test('a login with a colon makes no account of the name before it', async () => {
  const client = await connected()
  expect(await client.createAccount({ login: 'shop:42', password })).toMatchObject(refused('colon'))
  expect(await client.createAccount({ login: 'shop', password: 'with:colon' })).toMatchObject({
    kind: 'ok',
  })
})

test('a search for nothing says what it lacks', async () => {
  const client = await person()
  for (const topic of ['me', 'slf']) await client.subscribe(topic)
  await client.publish('slf', 'soup')
  expect((await client.search('slf', '')).outcome).toMatchObject(refused('word'))
  expect((await client.searchAll('')).outcome).toMatchObject(refused('word'))
  expect((await client.search('slf', '', { from: client.user! })).messages).toHaveLength(1)
})

test('a question that needs a subscription says so', async () => {
  const client = await person()
  const lacking = { code: 403, params: { cure: expect.stringContaining('subscribe') } }
  expect((await client.searchAll('soup')).outcome).toMatchObject(lacking)
  await client.subscribe('slf')
  await client.leave('slf')
  expect((await client.history('slf', {})).outcome).toMatchObject(lacking)
})

test('a file goes with the message that has it among its `attachments`', async () => {
  const client = await person()
  await client.subscribe('slf')
  const headers = { 'x-tinode-apikey': node.apiKey, 'x-tinode-auth': `Token ${client.token}` }
  const body = new FormData()
  body.set('file', new Blob(['soup']), 'menu.txt')
  const stored = await fetch(`http://${node.client}/v0/file/u/`, { method: 'POST', headers, body })
  const { url } = ((await stored.json()) as { ctrl: { params: { url: string } } }).ctrl.params
  const status = async () =>
    (await fetch(`http://${node.client}${url}`, { method: 'HEAD', headers })).status
  await new Publisher(client).publish('slf', 'The menu', { attachments: [url] })
  expect(await status()).toBe(200)
  // Only a file that was named goes with its last name.
  await client.del('slf', 'msg', { delseq: [{ low: 1 }], hard: true })
  await expect.poll(status, { timeout: 10_000 }).toBe(404)
})

test('a client that asks for reactions hears of them, and finds them in history', async () => {
  const [ann, bob] = [await person({ reactions: true }), await person()]
  const heard: Pres[] = []
  const { topic } = (await ann.createGroup({}, { pres: (it) => heard.push(it) })).subscription!
  await ann.publish(topic, 'soup')
  await bob.subscribe(topic)
  await bob.set(topic, { react: { seq: 1, val: '👍' } })
  const news = expect.objectContaining({ what: 'react', seq: 1, val: '👍', act: bob.user })
  await expect.poll(() => heard).toContainEqual(news)
  const [message] = (await ann.history(topic, {})).messages
  expect(message?.react).toMatchObject([{ val: '👍', count: 1, users: [bob.user] }])
  expect(ann.serverParams['reactions']).toContain('👍')
  expect((await bob.history(topic, {})).messages[0]).not.toHaveProperty('react')
})
