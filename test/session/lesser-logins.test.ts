import { expect, test } from 'vitest'
import { whoClaims, whoSends } from '../../src/session/http-who.ts'
import { accountSuspended } from '../../src/session/refusal.ts'
import type { SessionDeps } from '../../src/session/session-deps.ts'
import { TestClient, TestEdge } from './edge-fixture.ts'
import { annasWorld, nodeOf, passwordIn } from './login-scene.ts'

/** What is proved with less than the password of an account in good standing opens less. */

async function logIn(edge: TestEdge, secret: string) {
  const client = await TestClient.open(edge.url)
  await client.hi()
  return { client, ...(await client.ask({ login: { scheme: 'token', secret } })) }
}

test('a token that a program has made for an administrator has no powers of one', async () => {
  await using edge = await TestEdge.open()
  const token = edge.token(await edge.user('kim', 'root'), { level: 'auth' })
  expect((await logIn(edge, token)).params).toMatchObject({ authlvl: 'auth' })
})

test.for([{ level: 'anon' }, { limit: 1 }])(
  'a login with %j sets no password and adds no address',
  async (lesser) => {
    const w = await annasWorld()
    const { session, change, codes, mailed } = nodeOf(w)
    Object.assign(session, lesser)
    expect(await change(':another one')).toMatchObject({ error: 'denied' })
    const cred = { meth: 'email', val: 'other@b.com' }
    expect(await codes.set(session as never, cred, { lang: '', address: '' })).toMatchObject({
      error: 'denied',
    })
    expect([passwordIn(w, 'anna'), mailed]).toEqual(['first', []])
  },
)

test('an administrator whose login is void suspends nobody, also before the node has heard of that', async () => {
  await using edge = await TestEdge.open()
  const [kim, user] = [await edge.user('kim', 'root'), await edge.user('ann')]
  const { client } = await logIn(edge, edge.token(kim, { level: 'root' }))
  edge.topics.cards.set(kim, { ...edge.topics.cards.get(kim)!, serial: 8 })
  expect((await client.ask({ acc: { user, status: 'susp' } })).code).toBe(403)
})

test('another system lets no suspended user in', async () => {
  await using edge = await TestEdge.open()
  const uid = await edge.user('ann')
  const admit = () => edge.edge.admit({ uid, isDisabled: false })
  expect(await admit()).toHaveProperty('token')
  edge.topics.cards.set(uid, { ...edge.topics.cards.get(uid)!, state: 'susp' })
  expect(await admit()).toMatchObject(accountSuspended)
})

test('who has not proved a required address is nobody for requests by HTTP', async () => {
  await using edge = await TestEdge.open()
  const uid = await edge.user('ann')
  edge.topics.cards.set(uid, { ...edge.topics.cards.get(uid)!, unproved: ['email'] })
  const { topics, tokens } = edge
  const clock = { now: Date.now, monotonic: () => 0 }
  const deps = (required: string[]) =>
    ({ topics, tokens, clock, codes: { required, through() {} } }) as unknown as SessionDeps
  const claim = { scheme: 'Token', secret: edge.token(uid) }
  expect(await whoClaims(deps([]), claim, '')).toMatchObject({ uid })
  expect(await whoClaims(deps(['email']), claim, '')).toMatchObject({ error: 'denied' })

  // Apps send this token with the photo of the next sign-up, which strangers may upload.
  const request = { headers: { 'x-tinode-auth': `Token ${claim.secret}` } } as never
  const sender = () => whoSends(deps(['email']), request, new URLSearchParams(), undefined, '')
  expect(await sender()).toBeNull()
  topics.cards.set(uid, { ...topics.cards.get(uid)!, state: 'susp' })
  expect(await sender()).toMatchObject({ error: 'denied' })
})
