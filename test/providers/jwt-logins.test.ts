import { execFileSync } from 'node:child_process'
import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import type { CryptoKey, JWK, JWTPayload } from 'jose'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { FlotillaClient } from '../../src/client/client.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { startNode } from '../../src/node/start-node.ts'
import { silentLogger } from '../../src/ports.ts'
import { JwtLogins, provedBy } from '../../src/providers/jwt-logins.ts'
import { readProviderSettings } from '../../src/providers/settings.ts'
import { accountOf } from '../../src/session/external-ids.ts'
import type { UserProfile } from '../../src/session/external-ids.ts'
import { signalsAtExit } from '../config/at-exit.ts'
import { ApiClient } from '../e2e/api-client.ts'
import { untrustedCertificate } from '../config/untrusted-certificate.ts'

const now = Date.parse('2026-12-23T12:00:00Z')
const seconds = now / 1_000
const folder = mkdtempSync(join(tmpdir(), 'flotilla-jwt-'))
const file = join(folder, 'keys.json')
const shop = { source: 'shop', issuer: 'https://shop.example', audience: 'chat', keys: file }
let own: { privateKey: CryptoKey; jwk: JWK }
let logins: JwtLogins

async function newKey(kid: string): Promise<typeof own> {
  const { publicKey, privateKey } = await generateKeyPair('ES256', { extractable: true })
  return { privateKey, jwk: { ...(await exportJWK(publicKey)), kid, alg: 'ES256' } }
}

async function tokenOf(claims: JWTPayload, key = own, kid = String(key.jwk.kid)): Promise<Buffer> {
  const usual = { iss: shop.issuer, aud: 'chat', sub: '42', exp: seconds + 60 }
  const signed = new SignJWT({ ...usual, ...claims }).setProtectedHeader({ alg: 'ES256', kid })
  return Buffer.from(await signed.sign(key.privateKey))
}

const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')
const clock = { now: () => now, monotonic: () => 0 }

beforeAll(async () => {
  own = await newKey('a')
  writeFileSync(file, JSON.stringify({ keys: [own.jwk] }))
  logins = new JwtLogins([shop], clock, silentLogger)
})
afterAll(() => rmSync(folder, { recursive: true }))

test('half a character in the name of a token does not get into the account', () => {
  const { profile } = provedBy('shop', { sub: '42', name: 'Ann\ud800' }) as { profile: UserProfile }
  expect(accountOf('usrFYHpffQQIhE' as UserId, 'shop:42', profile, now).public).toEqual({
    fn: 'Ann\ufffd',
  })
})

test('a good token says who it is', async () => {
  expect(await logins.check(await tokenOf({ name: 'Ann' }))).toEqual({
    externalId: 'shop:42',
    profile: { public: { fn: 'Ann' } },
    isDisabled: false,
  })
  expect(await logins.check(await tokenOf({ active: false }))).toMatchObject({ isDisabled: true })
  const numbered = await tokenOf({ sub: 42 as never })
  expect(await logins.check(numbered)).toMatchObject({ externalId: 'shop:42' })
  // Clocks differ a little.
  expect(await logins.check(await tokenOf({ exp: seconds - 20 }))).toHaveProperty('externalId')
  expect(await logins.check(await tokenOf({ nbf: seconds + 20 }))).toHaveProperty('externalId')
})

test.for([
  ['expired', { exp: seconds - 60 }],
  ['nbf', { nbf: seconds + 60 }],
  ['aud', { aud: 'mail' }],
  ['issuer', { iss: 'https://other.example' }],
  ['sub', { sub: undefined }],
  ['sub', { sub: '' }],
  ['sub', { sub: null }],
  ['sub', { sub: 'half \ud800' }],
  ['sub', { sub: { id: 42 } }],
  ['sub', { sub: 2 ** 60 }],
  ['exp', { exp: undefined }],
] as const)('a token is refused for its %s', async ([what, claims]) => {
  const refused = { error: 'auth-failed', params: { what } }
  expect(await logins.check(await tokenOf(claims as JWTPayload))).toEqual(refused)
})

test('the API finds and suspends a user whose subject has a space', async () => {
  const providers = join(folder, 'with-space.json')
  writeFileSync(providers, JSON.stringify({ jwt: [shop] }), { mode: 0o600 })
  const node = await startNode({ options: { 'login-providers': providers } })
  onTestFinished(() => node.close())
  const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
  onTestFinished(() => client.close())
  await client.connect()
  const token = await tokenOf({ sub: 'Ann Smith', exp: Date.now() / 1_000 + 60 })
  await client.loginWith('jwt', token.toString())
  const api = new ApiClient(node.api, await node.newAppKey())
  expect((await api.post('/v1/users/shop:Ann%20Smith/suspend', {})).status).toBe(200)
})

test('nobody gets in without a signature of the issuer', async () => {
  const good = (await tokenOf({})).toString()
  const [, claims, signature] = good.split('.')
  const forged = [
    `${part({ alg: 'none' })}.${claims}.`,
    `${part({ alg: 'HS256', kid: 'a' })}.${claims}.${signature}`,
    `${good.slice(0, -6)}AAAAAA`,
    (await tokenOf({}, await newKey('a'))).toString(),
    (await tokenOf({}, await newKey('b'))).toString(),
    'no token',
    '',
  ]
  for (const token of forged) {
    expect(await logins.check(Buffer.from(token)), token).toMatchObject({ error: 'auth-failed' })
  }
  expect(await logins.check(Buffer.alloc(20_000, 'a'))).toMatchObject({ error: 'malformed' })
})

test('keys change, and their server may be away', async () => {
  const keys = [own.jwk]
  const server = createServer((_, response) => response.end(JSON.stringify({ keys })))
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/keys`
  const remote = new JwtLogins([{ ...shop, keys: url }], clock, silentLogger)
  const next = await newKey('next')
  expect(await remote.check(await tokenOf({}))).toHaveProperty('externalId')
  // Fetched a moment ago: whether there is such a key now is not known yet, and so not final.
  expect(await remote.check(await tokenOf({}, next))).toEqual({ error: 'provider-away' })
  keys.push(next.jwk)
  const later = new JwtLogins([{ ...shop, keys: url }], clock, silentLogger)
  expect(await later.check(await tokenOf({}, next))).toHaveProperty('externalId')
  await new Promise((closed) => server.close(closed))
  const late = new JwtLogins([{ ...shop, keys: url }], clock, silentLogger)
  expect(await late.check(await tokenOf({}))).toEqual({ error: 'provider-away' })
})

test('a server that answers with something else than a key set counts as away, and the token stays good', async () => {
  let answer: object = { status: 'maintenance' }
  await using server = createServer((_, response) => response.end(JSON.stringify(answer)))
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/keys`
  const remote = new JwtLogins([{ ...shop, keys: url }], clock, silentLogger)
  const token = await tokenOf({})
  expect(await remote.check(token)).toEqual({ error: 'provider-away' })
  answer = { keys: [own.jwk] }
  expect(await remote.check(token)).toHaveProperty('externalId')
})

test('the log says why keys cannot be fetched, once a minute however many log in', async () => {
  await using server = createSecureServer(await untrustedCertificate())
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  const keys = `https://127.0.0.1:${(server.address() as AddressInfo).port}/keys`
  const warnings: object[] = []
  const logger = { ...silentLogger, warn: (facts: object) => void warnings.push(facts) }
  let ms = 0
  const remote = new JwtLogins([{ ...shop, keys }], { ...clock, monotonic: () => ms }, logger)
  for (ms of [0, 59_000, 60_000]) {
    expect(await remote.check(await tokenOf({}))).toEqual({ error: 'provider-away' })
  }
  const warning = { source: 'shop', cure: expect.stringContaining('NODE_EXTRA_CA_CERTS') }
  expect(warnings).toMatchObject([warning, warning])
  const withPassword = { ...shop, keys: keys.replace('//', '//ann:hidden@') }
  await new JwtLogins([withPassword], clock, logger).check(await tokenOf({}))
  expect(warnings).toHaveLength(3)
  expect(JSON.stringify(warnings)).not.toContain('hidden')
})

test('keys in a file change too; while it is broken nobody gets in, and tokens stay good', async () => {
  const keys = join(folder, 'changing.json')
  const warnings: object[] = []
  const logger = { ...silentLogger, warn: (facts: object) => void warnings.push(facts) }
  writeFileSync(keys, JSON.stringify({ keys: [own.jwk] }))
  const changing = new JwtLogins([{ ...shop, keys }], clock, logger)
  const next = await newKey('next')
  const [before, after] = [await tokenOf({}), await tokenOf({}, next)]
  expect(await changing.check(before)).toHaveProperty('externalId')
  writeFileSync(keys, JSON.stringify({ keys: [next.jwk] }))
  expect(await changing.check(before)).toEqual({ error: 'auth-failed', params: { what: 'key' } })
  expect(await changing.check(after)).toHaveProperty('externalId')
  for (const broken of ['{"keys":[', '{"keys":[1]}', 'null']) {
    writeFileSync(keys, broken)
    expect(await changing.check(after)).toEqual({ error: 'provider-away' })
  }
  expect(warnings).toMatchObject([{ source: 'shop', why: expect.stringContaining(keys) }])
  writeFileSync(keys, JSON.stringify({ keys: [next.jwk] }))
  expect(await changing.check(after)).toHaveProperty('externalId')
})

test('a file of keys that hangs stops only its logins, takes one thread, and lets the node end', async () => {
  const keys = join(folder, 'hanging.json')
  const save = () => writeFileSync(keys, JSON.stringify({ keys: [own.jwk] }))
  save()
  const running = { ...clock, monotonic: () => performance.now() }
  const hanging = new JwtLogins([{ ...shop, keys }], running, silentLogger)
  const exit = signalsAtExit()
  const token = await tokenOf({})
  // Who reads a pipe waits until its writer is done, as on a share whose server is gone.
  rmSync(keys)
  execFileSync('mkfifo', [keys])
  const writer = openSync(keys, 'r+')
  try {
    const crowd = await Promise.all(Array.from({ length: 20 }, () => hanging.check(token)))
    for (const answer of crowd) expect(answer).toEqual({ error: 'provider-away' })
    expect(await logins.check(token)).toHaveProperty('externalId')
    expect(exit()).toEqual(['SIGKILL'])
  } finally {
    rmSync(keys)
    closeSync(writer)
  }
  save()
  await expect.poll(() => hanging.check(token), { timeout: 9_000 }).toHaveProperty('externalId')
})

test('settings say what is wrong with them', () => {
  const path = join(folder, 'logins.json')
  const settings = (value: object) => {
    writeFileSync(path, JSON.stringify(value))
    return () => readProviderSettings(path)
  }
  expect(settings({ jwt: [{ ...shop, keys: 'keys.json' }] })().jwt).toEqual([shop])
  expect(settings({ jwt: [{ ...shop, source: 'email' }] })).toThrow('"email"')
  expect(settings({ jwt: [{ ...shop, algorithms: ['HS256'] }] })).toThrow('algorithms')
  expect(settings({ jwt: [shop, shop] })).toThrow('two entries have one issuer')
  expect(() => new JwtLogins([{ ...shop, keys: path }], clock, silentLogger)).toThrow(
    'no JSON Web Key Set',
  )
})

test('a token that names no key is tried with the first four that fit', async () => {
  const keys = await Promise.all(['1', '2', '3', '4', '5'].map(newKey))
  const several = join(folder, 'several.json')
  writeFileSync(several, JSON.stringify({ keys: keys.map(({ jwk }) => jwk) }))
  const rotating = new JwtLogins([{ ...shop, keys: several }], clock, silentLogger)
  const check = async ({ privateKey }: typeof own, exp = seconds + 60) => {
    const token = new SignJWT({ iss: shop.issuer, aud: 'chat', sub: '42', exp })
    const signed = await token.setProtectedHeader({ alg: 'ES256' }).sign(privateKey)
    return rotating.check(Buffer.from(signed))
  }
  for (const key of keys.slice(0, 4)) expect(await check(key)).toHaveProperty('externalId')
  expect(await check(keys[1]!, seconds - 60)).toMatchObject({ params: { what: 'expired' } })
  for (const key of [keys[4]!, own])
    expect(await check(key)).toMatchObject({ params: { what: 'signature' } })
})
