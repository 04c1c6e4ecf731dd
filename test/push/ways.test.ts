import { generateKeyPairSync } from 'node:crypto'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { jwtVerify } from 'jose'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import type { Device } from '../../src/chat/devices.ts'
import { HttpSender, PrivateAddress } from '../../src/hooks/http-sender.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { realSystem } from '../../src/node/system.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { DeviceSender } from '../../src/push/device-sender.ts'
import { Fcm } from '../../src/push/fcm.ts'
import { withoutText } from '../../src/push/notice.ts'
import type { Notice } from '../../src/push/notice.ts'
import { PushWebhook } from '../../src/push/other-ways.ts'
import { deviceIn } from '../../src/push/push-routes.ts'
import { vapidKeys } from '../../src/push/vapid.ts'
import { WebPush } from '../../src/push/web-push.ts'
import { HookServer } from '../hooks/hook-server.ts'

const { clock } = realSystem((error) => {
  throw error
})
const user = 'usrFYHpffQQIhE' as UserId
const device: Device = { id: 'token-1', platform: 'android', lang: 'de', at: 1, sid: '' }
const notice: Notice = {
  id: 'd1',
  topic: 'grpAbcDefGhiJk',
  seq: 7,
  from: user,
  at: 1_766_476_800_000,
  title: 'Lunch',
  text: 'Ann: who is hungry?',
  unread: 2,
  badge: 5,
  mime: 'text/x-drafty',
}

/** Answers as Google's servers do: access tokens for signed requests, and messages with such a token only. */
const keys = generateKeyPairSync('rsa', { modulusLength: 2_048 })
const messages: any[] = []
const answers: { status: number; body: string; headers?: Record<string, string> }[] = []
let tokens = 0
const google = createServer((request, response) => {
  let text = ''
  request.on('data', (part: Buffer) => (text += part.toString()))
  request.on('end', () => {
    if (request.url === '/token') {
      const form = new URLSearchParams(text)
      const audience = `${address()}/token`
      const issuer = 'flotilla@chat.example'
      jwtVerify(form.get('assertion') ?? '', keys.publicKey, { audience, issuer }).then(
        () =>
          response.end(JSON.stringify({ access_token: `access-${++tokens}`, expires_in: 3599 })),
        (error: unknown) => response.writeHead(400).end(String(error)),
      )
      return
    }
    const isKnown = request.headers.authorization === `Bearer access-${tokens}`
    const answer = isKnown ? (answers.shift() ?? { status: 200, body: '{}' }) : undefined
    messages.push({ path: request.url, ...JSON.parse(text) })
    response.writeHead(answer?.status ?? 401, answer?.headers).end(answer?.body)
  })
})
const address = (): string => `http://127.0.0.1:${(google.address() as AddressInfo).port}`
let fcm: Fcm

beforeAll(() => new Promise<void>((listening) => google.listen(0, '127.0.0.1', listening)))
beforeEach(() => {
  messages.length = 0
  const account = {
    project_id: 'chat',
    client_email: 'flotilla@chat.example',
    private_key: keys.privateKey.export({ type: 'pkcs8', format: 'pem' }) as string,
    token_uri: `${address()}/token`,
    fcm_uri: address(),
  }
  fcm = new Fcm(account, clock)
  return () => fcm.close()
})
afterAll(() => {
  google.closeAllConnections()
  google.close()
})

test('Firebase gets what stock apps expect, with one access token for all', async () => {
  const before = tokens
  expect(await fcm.send(user, device, notice)).toEqual({ kind: 'sent' })
  expect(await fcm.send(user, device, notice)).toEqual({ kind: 'sent' })
  expect(tokens).toBe(before + 1)
  const { path, message } = messages[0]
  expect(path).toBe('/v1/projects/chat/messages:send')
  expect(message).toMatchObject({
    token: 'token-1',
    data: { what: 'msg', topic: notice.topic, seq: '7', xfrom: user, mime: 'text/x-drafty' },
    android: { collapse_key: notice.topic },
    apns: { payload: { aps: { alert: { title: 'Lunch', body: notice.text }, badge: 5 } } },
  })
  // The extension of the app for iOS would name the group twice.
  expect(message.apns.payload.aps).not.toHaveProperty('mutable-content')
  // Firebase takes nothing but text there.
  for (const value of Object.values(message.data)) expect(value).toBeTypeOf('string')
})

test('the app for Android gets the text without the name, which it puts in front by itself', async () => {
  await fcm.send(user, device, { ...notice, content: 'who is hungry?' })
  await fcm.send(user, device, { ...notice, text: 'hello' })
  const contents = messages.slice(-2).map(({ message }) => message.data.content)
  expect(contents).toEqual(['who is hungry?', 'hello'])
})

test('without text, the app for Android still learns who wrote in a chat of two', async () => {
  for (const topic of [user, 'grpAAAAAAAAAAE', 'chnAAAAAAAAAAE']) {
    await fcm.send(user, device, withoutText({ ...notice, topic }, 'en'))
  }
  const senders = messages.slice(-3).map(({ message }) => message.data.xfrom)
  expect(senders).toEqual([user, undefined, undefined])
})

test('a call wakes the app for iOS, which rings only if it runs', async () => {
  await fcm.send(user, device, notice)
  await fcm.send(user, device, { ...notice, webrtc: 'started' })
  const wakes = messages
    .slice(-2)
    .map(({ message }) => message.apns.payload.aps['content-available'])
  expect(wakes).toEqual([undefined, 1])
})

test('a phone that was off does not ring for an old call, and still hears of the message before it', async () => {
  await fcm.send(user, device, notice)
  await fcm.send(user, device, { ...notice, seq: 8, webrtc: 'started' })
  const [text, call] = messages.slice(-2).map(({ message }) => message)
  expect(text.android).toEqual({ priority: 'high', collapse_key: notice.topic })
  expect(call.android).toEqual({ priority: 'high', ttl: '10s' })
})

test.for([
  [404, '{"error":{"details":[{"errorCode":"UNREGISTERED"}]}}', { kind: 'gone' }],
  // The project is not there: its devices must be known when the file is corrected.
  [404, '{"error":{"status":"NOT_FOUND"}}', { kind: 'refused' }],
  [
    400,
    '{"error":{"message":"The registration token is not a valid FCM registration token"}}',
    { kind: 'gone' },
  ],
  [403, '{"error":{"details":[{"errorCode":"SENDER_ID_MISMATCH"}]}}', { kind: 'gone' }],
  // Apple refuses the key of the project. That concerns iPhones only, and no new access token helps.
  [401, '{"error":{"details":[{"errorCode":"THIRD_PARTY_AUTH_ERROR"}]}}', { kind: 'refused' }],
  [429, '', { kind: 'failed', retryAfterMs: 30_000 }],
  [400, '{"error":{"status":"INVALID_ARGUMENT"}}', { kind: 'refused' }],
] as const)('Firebase answers %i %s', async ([status, body, expected]) => {
  answers.push({ status, body, ...(status === 429 ? { headers: { 'retry-after': '30' } } : {}) })
  expect(await fcm.send(user, device, notice)).toMatchObject(expected)
})

test('an access token that is refused is replaced', async () => {
  await fcm.send(user, device, notice)
  tokens++ // the last one does not count any more
  expect(await fcm.send(user, device, notice)).toMatchObject({ kind: 'failed' })
  expect(await fcm.send(user, device, notice)).toEqual({ kind: 'sent' })
})

test("the operator's webhook gets signed notices, and says which devices are gone", async () => {
  await using hook = await HookServer.start()
  const way = new PushWebhook({ url: hook.url, secret: hook.secret }, clock)
  expect(await way.send(user, device, notice)).toEqual({ kind: 'sent' })
  expect(hook.events[0]).toMatchObject({
    type: 'push.notice',
    data: { user, device: { id: 'token-1', platform: 'android', lang: 'de' }, notice },
  })
  await way.send(user, device, notice)
  await way.send(user, { ...device, id: 'token-2' }, notice)
  const [first, again, other] = hook.events.map(({ id }) => id)
  expect(again).toBe(first)
  expect(other).not.toBe(first)
  hook.answer = () => 410
  expect(await way.send(user, device, notice)).toEqual({ kind: 'gone' })
  const kinds = { 308: 'failed', 400: 'refused', 401: 'failed', 403: 'failed', 408: 'failed' }
  for (const [status, kind] of Object.entries(kinds)) {
    hook.answer = () => Number(status)
    expect(await way.send(user, device, notice), status).toMatchObject({ kind })
  }
  // Many frameworks repeat the request in such an answer, and `why` is logged.
  hook.answer = () => ({ status: 422, body: JSON.stringify({ input: notice }) })
  expect(await way.send(user, device, notice)).toEqual({ kind: 'refused', why: 'it answered 422' })
  way.close()
})

test('the webhook takes tokens, and no subscription that is left from Web Push', () => {
  const way = new PushWebhook({ url: 'http://127.0.0.1/', secret: '' }, clock)
  const subscription = { ...device, id: 'https://push.example/1', keys: { p256dh: 'p', auth: 'a' } }
  expect([device, subscription].map((it) => way.takes(it))).toEqual([true, false])
  way.close()
})

test('nobody can make the server send requests into its own network', async () => {
  const sender = new HttpSender({ allowsPrivate: false, perHost: 1, inAll: 1 })
  const { port } = google.address() as AddressInfo
  const post = { headers: {}, body: '{}', withinMs: 5_000 }
  const hosts = ['127.0.0.1', 'localhost', '[::1]', '[::ffff:127.0.0.1]', '2130706433', '0x7f.1']
  for (const host of hosts) {
    const sent = sender.post(`http://${host}:${port}/`, post)
    await expect(sent, host).rejects.toBeInstanceOf(PrivateAddress)
  }
  expect(messages).toEqual([])
  sender.close()

  const known = { p256dh: 'A'.repeat(87), auth: 'A'.repeat(22) }
  const subscribe = (endpoint: string, allowsPrivate = false) =>
    deviceIn(JSON.stringify({ endpoint, keys: known }), { allowsPrivate, clock })
  for (const host of ['10.0.0.1', '192.168.1.1', '169.254.169.254', '[fd00::1]', '0x7f.1'])
    expect(subscribe(`https://${host}/push`), host).toBeNull()
  expect(subscribe('http://push.example/1')).toBeNull()
  expect(subscribe('https://push.example/1')).toMatchObject({ id: 'https://push.example/1' })
  expect(subscribe('http://127.0.0.1/1', true)).toMatchObject({ platform: 'web' })
})

test('a subscription whose key is none is forgotten, and its push service is not blamed', async () => {
  const ours = vapidKeys(Buffer.alloc(32, 7))
  const way = new WebPush({ contact: 'mailto:ops@chat.example', keys: ours, allowsPrivate: true })
  const odd = { ...device, id: address(), keys: { p256dh: 'A'.repeat(87), auth: 'A'.repeat(22) } }
  expect(await way.send(user, odd, notice)).toEqual({ kind: 'gone' })
  way.close()
})

// Failures pause the push service for all its users, and Node cannot even begin a request with this name.
test('so is one with a name or password in its address, and no new one is taken', async () => {
  const ours = vapidKeys(Buffer.alloc(32, 7))
  const way = new WebPush({ contact: 'mailto:ops@chat.example', keys: ours, allowsPrivate: true })
  const known = { p256dh: ours.publicKey, auth: 'A'.repeat(22) }
  for (const login of ['%E0@', ':%E0@']) {
    const id = address().replace('//', `//${login}`)
    expect(await way.send(user, { ...device, id, keys: known }, notice)).toEqual({ kind: 'gone' })
    const said = JSON.stringify({ endpoint: id, keys: known })
    expect(deviceIn(said, { allowsPrivate: true, clock })).toBeNull()
  }
  way.close()
})

// A filter of names, or a resolver that is set up wrongly, answers so for every subscription of a service.
test('a subscription stays while the name of its service leads to a private address', async () => {
  const ours = vapidKeys(Buffer.alloc(32, 7))
  const way = new WebPush({ contact: 'mailto:ops@chat.example', keys: ours, allowsPrivate: false })
  const forgotten: Device[] = []
  const sender = new DeviceSender({
    ...realSystem(() => {}),
    logger: silentLogger,
    metrics: noMetrics,
    ways: [way],
    isOf: async () => true,
    gone: async (_user, it) => void forgotten.push(it),
  })
  const id = address().replace('127.0.0.1', 'localhost')
  const browser = { ...device, id, keys: { p256dh: ours.publicKey, auth: 'A'.repeat(22) } }
  const whys: string[] = []
  await sender.send(user, browser, notice, { isWanted: true, failed: (why) => whys.push(why) })
  sender.close()
  expect([forgotten, messages]).toEqual([[], []])
  expect(whys).toEqual([expect.stringContaining('private address')])
})
