import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import type { JWTPayload } from 'jose'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { FlotillaClient } from '../../src/client/client.ts'
import { ApiClient } from './api-client.ts'
import { TestCluster, until } from './cluster.ts'
import { RawClient } from './raw-client.ts'

/** An app with users of its own: it signs tokens, and has a service that checks secrets. */
let cluster: TestCluster
let token: (claims: JWTPayload) => Promise<string>
const asked: any[] = []
const answers: Record<string, object> = {}
const service = createServer((request, response) => {
  let text = ''
  request.on('data', (part: Buffer) => (text += part.toString()))
  request.on('end', () => {
    const said = JSON.parse(text)
    asked.push(said)
    const secret = Buffer.from(said.secret, 'base64').toString()
    if (said.endpoint === 'link' && secret === 'lost:answer') return void response.destroy()
    response.end(JSON.stringify(said.endpoint === 'link' ? {} : answers[secret]))
  })
})

const login = async (at: number, scheme: string, secret: string) => {
  const client = await RawClient.connect(cluster.nodes[at]!.client)
  const answer = await client.ask({
    login: { scheme, secret: Buffer.from(secret).toString('base64') },
  })
  return { client, answer }
}

beforeAll(async () => {
  const { publicKey, privateKey } = await generateKeyPair('RS256')
  const key = { ...(await exportJWK(publicKey)), kid: 'a', alg: 'RS256' }
  token = (claims) =>
    new SignJWT({ iss: 'https://shop.example', aud: 'chat', ...claims })
      .setProtectedHeader({ alg: 'RS256', kid: 'a' })
      .setExpirationTime('5m')
      .sign(privateKey)
  await new Promise<void>((listening) => service.listen(0, '127.0.0.1', listening))
  const url = `http://127.0.0.1:${(service.address() as AddressInfo).port}/`
  const jwt = {
    source: 'shop',
    issuer: 'https://shop.example',
    audience: 'chat',
    keys: 'keys.json',
  }
  const prepare = async (_: unknown, dir: string): Promise<void> => {
    writeFileSync(join(dir, 'keys.json'), JSON.stringify({ keys: [key] }))
    writeFileSync(join(dir, 'logins.json'), JSON.stringify({ jwt: [jwt], rest: { url } }))
  }
  cluster = await TestCluster.start(2, { 'login-providers': 'logins.json' }, 16, 2, prepare, true)
}, 60_000)

afterAll(async () => {
  service.close()
  await cluster?.[Symbol.asyncDispose]()
})

test('the first login with a signed token makes the account, once', async () => {
  const ann = await token({ sub: '42', name: 'Ann' })
  const logins = await Promise.all([0, 1, 0, 1].map((at) => login(at, 'jwt', ann)))
  expect(logins.map(({ answer }) => answer.code)).toEqual([200, 200, 200, 200])
  expect(new Set(logins.map(({ answer }) => answer.params.user)).size).toBe(1)
  const { out } = await cluster.flotilla('users', 'show', 'shop:42', '--json')
  expect(JSON.parse(out)).toMatchObject({ externalId: 'shop:42', public: { fn: 'Ann' } })

  const found = await cluster.flotilla('users', 'find', 'shop:42', '--json')
  expect(JSON.parse(found.out)).toMatchObject({ users: [{ externalId: 'shop:42', name: 'Ann' }] })

  // The other side says that she is gone: every session ends, and she does not come back.
  const gone = await login(0, 'jwt', await token({ sub: '42', active: false }))
  expect(gone.answer.code).toBe(403)
  await Promise.all(logins.map(({ client }) => client.closed))
  expect((await login(1, 'jwt', ann)).answer.code).toBe(403)
}, 30_000)

test('a bad token is refused with its reason', async () => {
  const old = await login(0, 'jwt', `${(await token({ sub: '7' })).slice(0, -8)}AAAAAAAA`)
  expect(old.answer).toMatchObject({ code: 401, params: { what: 'signature' } })
  expect((await login(0, 'saml', 'x')).answer.code).toBe(401)
})

test('our library stays logged in while nodes go', async () => {
  const client = new FlotillaClient({
    addresses: cluster.nodes.map((node) => node.client),
    apiKey: 'AQEAAAABAAD_rAp4DJh05a1HAwFT3A6K',
  })
  await client.connect()
  const outcome = await client.loginWith('jwt', await token({ sub: 'lib' }))
  expect(outcome).toMatchObject({ kind: 'ok' })
  client.reconnect()
  await until('the client to be back', () => client.isReady)
  expect(client.user).toMatch(/^usr/)
  client.close()
})

test('a service of the operator checks secrets', async () => {
  answers['bob:secret'] = { rec: { authlvl: 'auth' }, newacc: { public: { fn: 'Bob' } } }
  const first = await login(0, 'rest', 'bob:secret')
  expect(first.answer.code).toBe(200)
  const { user } = first.answer.params
  const linked = asked.find(({ endpoint }) => endpoint === 'link')
  expect(`usr${linked.rec.uid}`).toBe(user)
  answers['bob:secret'] = { rec: { uid: linked.rec.uid, authlvl: 'auth' } }
  expect((await login(1, 'rest', 'bob:secret')).answer.params.user).toBe(user)
  answers['eve:x'] = { err: 'failed' }
  expect((await login(0, 'rest', 'eve:x')).answer.code).toBe(401)
  answers['eve:y'] = { nonsense: true }
  expect((await login(0, 'rest', 'eve:y')).answer).toMatchObject({
    code: 503,
    params: { error: 'provider-away' },
  })
  answers['bob:secret'] = { rec: { uid: linked.rec.uid, state: 'suspended' } }
  expect((await login(1, 'rest', 'bob:secret')).answer.code).toBe(403)
  await first.client.closed
})

test('a user whom the service has stored gets in, although its answer was lost; a deleted one does not', async () => {
  answers['lost:answer'] = { rec: {}, newacc: {} }
  expect((await login(0, 'rest', 'lost:answer')).answer.code).toBe(503)
  const { uid } = asked.findLast(({ endpoint }) => endpoint === 'link').rec
  answers['lost:answer'] = { rec: { uid } }
  const second = await login(1, 'rest', 'lost:answer')
  expect(second.answer.code).toBe(200)
  answers['lost:answer'] = { rec: { uid, state: 'del' } }
  expect((await login(0, 'rest', 'lost:answer')).answer.code).toBe(403)
  await second.client.closed
})

test('pushes reach who is connected, and counts are those of the sockets', async () => {
  const { out } = await cluster.flotilla('app', 'new', '--json')
  const { key } = JSON.parse(out) as { key: string }
  const api = new ApiClient(cluster.nodes[0]!.api, key)
  const before = (await api.get('/v1/online')).body.sessions as number
  const signUp = (at: number, i: number) =>
    RawClient.signUp(cluster.nodes[at]!.client, `person${i}`)
  const people = await Promise.all([0, 1, 1].map(signUp))
  const group = await people[0]!.newGroup()
  for (const one of people.slice(1)) await one.must({ sub: { topic: group } })
  expect((await api.get('/v1/online')).body).toEqual({
    sessions: before + 3,
    topics: [{ topic: group, sessions: 3 }],
  })
  const heard = people.map((one) => {
    const list: object[] = []
    one.onInfo = (info) => list.push(info)
    return list
  })
  const push = (to: object) => api.post('/v1/push', { ...to, event: 'sale', payload: { off: 10 } })
  expect((await push({ topic: group })).body).toEqual({ sessions: 3, silentNodes: 0 })
  expect((await push({ all: true, perSecond: 1_000 })).body.sessions).toBe(before + 3)
  await until('both pushes everywhere', () => heard.every((list) => list.length === 2))
  expect(heard[2]).toEqual([
    { topic: group, what: 'data', event: 'sale', payload: { off: 10 } },
    { topic: 'me', what: 'data', event: 'sale', payload: { off: 10 } },
  ])
  people[1]!.close()
  await until(
    'the count without it',
    async () => (await api.get(`/v1/online/${group}`)).body.sessions === 2,
  )
  expect((await push({ topic: group, all: true })).status).toBe(400)
  expect((await push({ topic: group, perSecond: 5 })).status).toBe(400)
  for (const one of people) one.close()
})

test('tags of the service are stored as all others are, without aliases', async () => {
  const tags = ["email:O'Ann@x.org", ' tel:+15550100 ', 'Tea', 'tea', ' Alias:annie', 'no&tag']
  answers['tagged:x'] = { rec: { tags }, newacc: {} }
  const { client, answer } = await login(0, 'rest', 'tagged:x')
  const stored = ["email:o'ann@x.org", 'tea', 'tel:+15550100']
  const { out } = await cluster.flotilla('users', 'show', answer.params.user, '--json')
  expect(JSON.parse(out).tags).toEqual(stored)
  await client.must({ sub: { topic: 'me' } })
  await client.must({ set: { topic: 'me', tags: [...stored, 'cake'] } })
  client.close()
})

test.for([
  ['tea', 503],
  [['tea', 7], 503],
  [null, 200], // an empty list of Go
] as const)('a login with the tags %j gets %i', async ([tags, code]) => {
  answers['odd:tags'] = { rec: { tags }, newacc: {} }
  const { client, answer } = await login(0, 'rest', 'odd:tags')
  expect([answer.code, answer.params.error]).toEqual([
    code,
    code === 503 ? 'provider-away' : undefined,
  ])
  client.close()
})
