import { createHook } from 'node:async_hooks'
import { createServer } from 'node:http'
import type { RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { expect, onTestFinished, test } from 'vitest'
import { realClock } from '../../src/node/system.ts'
import { silentLogger } from '../../src/ports.ts'
import { JwtLogins } from '../../src/providers/jwt-logins.ts'
import { OpenIdLogin } from '../../src/providers/openid-login.ts'
import { RestLogins } from '../../src/providers/rest-logins.ts'
import type { HttpCall } from '../../src/session/http-route.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

// Anybody can make a node ask the other system, so that must cost little, however it answers.

const clock = { now: Date.now, monotonic: () => 0 }
const paddings = [
  { bytes: 0, isTaken: true },
  { bytes: 2_000_000, isTaken: false },
]

async function serving(answer: RequestListener): Promise<string> {
  const server = createServer(answer)
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  onTestFinished(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

function padded(value: () => object, bytes: number): RequestListener {
  return (_, response) =>
    response
      .setHeader('content-type', 'application/json')
      .end(JSON.stringify(value()) + ' '.repeat(bytes))
}

test.for(paddings)('a key set with $bytes bytes more is taken: $isTaken', async (it) => {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const key = await exportJWK(publicKey)
  const keys = await serving(padded(() => ({ keys: [key] }), it.bytes))
  const shop = { source: 'shop', issuer: 'shop', audience: 'chat', keys }
  const token = await new SignJWT({ iss: 'shop', aud: 'chat', sub: '42', exp: 2 ** 32 })
    .setProtectedHeader({ alg: 'ES256' })
    .sign(privateKey)
  expect(await new JwtLogins([shop], clock, silentLogger).check(Buffer.from(token))).toMatchObject(
    it.isTaken ? { externalId: 'shop:42' } : { error: 'provider-away' },
  )
})

test.for(paddings)('OpenID Connect with $bytes bytes more is taken: $isTaken', async (it) => {
  const issuer: string = await serving(
    padded(() => ({ issuer, authorization_endpoint: `${issuer}/in` }), it.bytes),
  )
  const { routes } = new OpenIdLogin(
    { source: 'corp', issuer, page: 'http://chat.example', clientId: 'chat' },
    { clock: realClock, logger: silentLogger, admit: async () => ({}) },
  )
  const page = await serving(
    (request, response) => void routes[0]!.handle({ request, response } as HttpCall),
  )
  expect((await fetch(page, { redirect: 'manual' })).status).toBe(it.isTaken ? 302 : 502)
})

test('logins of strangers that fail get one line of the log each minute, for each kind', async () => {
  const time = new VirtualTime()
  const lines: string[] = []
  const note = (_: object, line: string): void => void lines.push(line)
  const logger = { ...silentLogger, info: note, warn: note }
  const issuer: string = await serving(padded(() => ({ issuer, err: 'odd' }), 0))
  const { routes } = new OpenIdLogin(
    { source: 'corp', issuer, page: 'http://chat.example', clientId: 'chat' },
    { clock: time, logger, admit: async () => ({}) },
  )
  const page = await serving(
    (request, response) => void routes[1]!.handle({ request, response } as HttpCall),
  )
  const rest = new RestLogins({ url: issuer }, time, logger)
  const begun = Buffer.from('{"state":"s","verifier":"v","nonce":"n"}').toString('base64url')
  const headers = { cookie: `flotilla-openid=${begun}` }
  for (const [pauseMs, count] of [
    [0, 3],
    [59_000, 3],
    [1_000, 6],
  ] as const) {
    time.advance(pauseMs)
    for (const query of ['state=wrong', 'state=s&error=access_denied'])
      await fetch(new URL(`/?${query}`, page), { headers })
    await rest.check(Buffer.from('a'), '192.0.2.7')
    expect(lines).toHaveLength(count)
  }
})

test('a crowd of logins takes one lookup and 256 connections', async () => {
  const ports = new Set<number | undefined>()
  const url = await serving(({ socket }) => void ports.add(socket.remotePort))
  let lookups = 0
  const hook = createHook({ init: (_, type) => (lookups += Number(type === 'GETADDRINFOREQWRAP')) })
  onTestFinished(() => void hook.disable())
  hook.enable()
  const logins = new RestLogins(
    { url: url.replace('127.0.0.1', 'localhost') },
    realClock,
    silentLogger,
  )
  const checks = Array.from({ length: 300 }, () => logins.check(Buffer.from('a'), '192.0.2.7'))
  await expect.poll(() => ports.size, { timeout: 9_000 }).toBeGreaterThan(0)
  expect(lookups).toBe(1)
  expect(await Promise.race(checks)).toMatchObject({ error: 'provider-away' })
  expect(ports.size).toBeLessThanOrEqual(256)
  await Promise.all(checks)
})

/** Answers only what has `word` in it. Other requests stay open, as at a system that is slow to refuse. */
async function answeringOnly(word: string, answer: () => object) {
  const seen = { open: 0, heard: 0 }
  const url = await serving((request, response) => {
    void text(request).then((said) => {
      if (said.includes(word)) seen.heard++
      if (said.includes(word) || request.method === 'GET') padded(answer, 0)(request, response)
      else seen.open++
    })
  })
  return { url, seen }
}

test('one address cannot take all connections to the login service', async () => {
  const { url, seen } = await answeringOnly('192.0.2.8', () => ({ err: 'failed' }))
  const logins = new RestLogins({ url }, realClock, silentLogger)
  const secret = Buffer.from('a')
  for (let n = 0; n < 300; n++) void logins.check(secret, '192.0.2.7')
  await expect.poll(() => seen.open, { timeout: 9_000 }).toBeGreaterThan(100)
  expect(await logins.check(secret, '192.0.2.8')).toMatchObject({ error: 'auth-failed' })
  expect(seen.open).toBeLessThan(200)
})

test('nor those to a system with OpenID Connect, by logins that it has never begun', async () => {
  const { url: issuer, seen } = await answeringOnly('honest', (): object => ({
    issuer,
    token_endpoint: `${issuer}/token`,
  }))
  const { routes } = new OpenIdLogin(
    { source: 'corp', issuer, page: 'http://chat.example', clientId: 'chat' },
    { clock: realClock, logger: silentLogger, admit: async () => ({}) },
  )
  const begun = Buffer.from('{"state":"s","verifier":"v","nonce":"n"}').toString('base64url')
  const comeBack = async (address: string, code: string): Promise<void> => {
    const request = {
      url: `/?state=s&code=${code}`,
      headers: { cookie: `flotilla-openid=${begun}` },
    }
    const response = { writeHead: () => ({ end() {} }) }
    await routes[1]!.handle({ request, response, address } as unknown as HttpCall)
  }
  for (let n = 0; n < 300; n++) void comeBack('192.0.2.7', 'made-up')
  await expect.poll(() => seen.open, { timeout: 9_000 }).toBeGreaterThan(100)
  await comeBack('192.0.2.8', 'honest')
  expect(seen.open).toBeLessThan(200)
  expect(seen.heard).toBe(1)
})
