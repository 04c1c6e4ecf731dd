import { describe, expect, test } from 'vitest'
import { SignUpInvitations } from '../../src/admin/sign-up-invitations.ts'
import { WorkDebts } from '../../src/edge/work-debts.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { noMetrics } from '../../src/ports.ts'
import { forRequest } from '../../src/session/deadline.ts'
import { defaultSessionOptions } from '../../src/session/session-options.ts'
import type { SessionOptions } from '../../src/session/session-options.ts'
import { invitationHash, SignUpPolicy } from '../../src/session/sign-up.ts'
import { acc } from '../../src/session/verbs/acc.ts'
import { realClock } from '../../src/node/system.ts'
import { anna, ben, carl, dora, World } from '../chat/world.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { eventually, TestClient, TestEdge } from './edge-fixture.ts'
import { annasWorld, nodeOf } from './login-scene.ts'
import { MemoryTopics, SetPressure } from './memory-topics.ts'

const base64 = (text: string): string => Buffer.from(text).toString('base64')

async function greeted(edge: TestEdge): Promise<TestClient> {
  const client = await TestClient.open(edge.url)
  await client.hi()
  return client
}

const basic = (login: string, cred: object[] = []): Record<string, object> => ({
  acc: { user: 'new', scheme: 'basic', secret: base64(`${login}:secret12`), cred },
})
const anonymous = { acc: { user: 'new', scheme: 'anonymous' } }
const stock = [{ meth: 'email', val: 'a@b.com' }] // what the stock web app always sends

describe('who may make an account', () => {
  const refused = { code: 403, params: { what: 'sign-up' } }
  test.for<[string, Partial<SessionOptions>, Record<string, object>, object]>([
    ['open', {}, basic('ann', stock), { code: 201 }],
    ['open', {}, anonymous, { code: 201 }],
    ['open, no strangers without a name', { anonymousSignUp: false }, anonymous, refused],
    ['open, no strangers without a name', { anonymousSignUp: false }, basic('ann'), { code: 201 }],
    ['closed', { signUp: 'closed' }, basic('ann', stock), refused],
    ['closed', { signUp: 'closed' }, anonymous, refused],
    [
      'by invitation',
      { signUp: 'invitation' },
      basic('ann', stock),
      { code: 422, params: { creds: ['invite'] } },
    ],
    ['by invitation', { signUp: 'invitation' }, anonymous, refused],
    [
      'by invitation',
      { signUp: 'invitation' },
      basic('ann', [{ meth: 'invite', val: 'guessed' }]),
      { code: 422, params: { what: 'invite' } },
    ],
  ])('%s: %j', async ([, options, wish, answer]) => {
    await using edge = await TestEdge.open(options)
    expect(await (await greeted(edge)).ask(wish)).toMatchObject(answer)
  })

  test('an administrator makes accounts whatever the rules say', async () => {
    await using edge = await TestEdge.open({ signUp: 'closed', accountsPerAddress: 1 })
    const uid = await edge.user('root', 'root')
    const client = await greeted(edge)
    await client.ask({ login: { scheme: 'token', secret: edge.token(uid, { level: 'root' }) } })
    for (const login of ['ann', 'ben', 'carl']) {
      expect((await client.ask(basic(login))).code).toBe(201)
    }
    await eventually(() => edge.topics.accounts.length === 3)
    expect(edge.topics.accounts.map(({ admin }) => admin)).toEqual([uid, uid, uid])
  })

  test('an administrator whose login is revoked makes none, also if the node has not heard of it', async () => {
    await using edge = await TestEdge.open({ signUp: 'closed' })
    const uid = await edge.user('root', 'root')
    const client = await greeted(edge)
    await client.ask({ login: { scheme: 'token', secret: edge.token(uid, { level: 'root' }) } })
    edge.topics.change(uid, { serial: 2, level: 'auth' })
    expect((await client.ask(basic('ann'))).code).toBe(403)
  })
})

describe('an invitation', () => {
  async function invited(uses: number) {
    const edge = await TestEdge.open({ signUp: 'invitation' })
    const invitations = new SignUpInvitations({ topics: edge.topics, clock: realClock })
    const made = await invitations.create({ uses, validForMs: 3_600_000, note: 'team' }, 'operator')
    if (!made.ok) throw new Error(made.says)
    return { edge, invitations, code: made.value.code, id: made.value.id }
  }

  test('is good for as many accounts as it says, however it is typed', async () => {
    const { edge, invitations, code } = await invited(3)
    const client = await greeted(edge)
    const cred = (meth: string, val: string): object[] => [{ meth, val }]
    expect((await client.ask(basic('ann', cred('invite', code)))).code).toBe(201)
    expect((await client.ask(basic('ben', cred('email', ` ${code}@invite`)))).code).toBe(201)
    const loud = code.toUpperCase().replaceAll('-', ' ')
    expect((await client.ask(basic('carl', cred('invite', loud)))).code).toBe(201)
    expect((await client.ask(basic('dora', cred('invite', code)))).code).toBe(422)
    await eventually(() => edge.topics.accounts.length === 3)
    const list = await invitations.list()
    const usedBy = edge.topics.accounts.map(({ uid }) => uid)
    expect(list).toMatchObject({ ok: true, value: [{ uses: 3, note: 'team', usedBy }] })
    await edge.edge.close()
  })

  test('is not used up by a name that is taken', async () => {
    const { edge, code } = await invited(1)
    edge.topics.change(await edge.user('ann'), { created: 0 })
    const client = await greeted(edge)
    const cred = [{ meth: 'invite', val: code }]
    expect((await client.ask(basic('ann', cred))).code).toBe(409)
    expect((await client.ask(basic('ben', cred))).code).toBe(201)
    await edge.edge.close()
  })

  test('is good for a repetition that comes while the first attempt is under way', async () => {
    const { edge, code } = await invited(1)
    const clients = [await greeted(edge), await greeted(edge)]
    const wish = basic('ann', [{ meth: 'invite', val: code }])
    const [first, second] = await Promise.all(clients.map((it) => it.ask(wish)))
    expect([first!.code, second!.code]).toEqual([201, 201])
    expect(second!.params).toMatchObject({ user: edge.topics.logins.get('nam:basic:ann')?.uid })
    await edge.edge.close()
  })

  test('is not used while the password is hashed, and then only if it has room', async () => {
    const w = new World()
    const [hash, expiresAt] = [invitationHash('code'), w.now + 60_000]
    const invitation = { hash, uses: 1, createdAt: w.now, expiresAt, note: '', usedBy: [] }
    w.ask('inv:all', { kind: 'invitation-create', invitation })
    const signUp = (login: string, uid: string, hashing: () => Promise<string>) => {
      const { session } = nodeOf(w)
      const { topics, options } = session.deps
      const policy = new SignUpPolicy({ ...options, signUp: 'invitation' }, topics)
      const own = { signUp: policy, mint: { user: () => uid }, passwords: { hash: hashing } }
      Object.assign(session.deps, own)
      const body = basic(login, [{ meth: 'invite', val: 'code' }])['acc']
      return acc.run(session as never, body as never, {} as never, '')
    }
    // For the one who is faster it is as if the node of the other had died.
    const slow = signUp('anna', anna, async () => {
      expect(await signUp('benny', ben, async () => 'hash')).toBeUndefined()
      return 'hash'
    })
    expect(await slow).toMatchObject({ params: { what: 'invite' } })
    expect(w.ask('inv:all', { kind: 'invitation-list' })).toMatchObject([{ usedBy: [ben] }])
  })

  test('that is wrong or used up tells nobody who has an account, but may be repeated', async () => {
    const { edge, code } = await invited(1)
    edge.topics.change(await edge.user('ann'), { created: 0 })
    const client = await greeted(edge)
    const signUp = async (login: string, val: string) =>
      (await client.ask(basic(login, [{ meth: 'invite', val }]))).code
    expect([await signUp('ben', code), await signUp('ben', code)]).toEqual([201, 201])
    expect([await signUp('ann', 'guessed'), await signUp('ann', code)]).toEqual([422, 422])
    await edge.edge.close()
  })

  test.for(['id', 'code'] as const)('can be ended by its %s, and tells who came', async (by) => {
    const made = await invited(5)
    const { edge, invitations, code, id } = made
    const client = await greeted(edge)
    await client.ask(basic('ann', [{ meth: 'invite', val: code }]))
    const usedBy = [edge.topics.logins.get('nam:basic:ann')?.uid]
    const revoke = (said: string) => invitations.revoke(said, 'operator')
    expect(await revoke('0123')).toMatchObject({ error: 'no-such-invitation' })
    expect(await revoke(made[by])).toEqual({ ok: true, value: { id, usedBy } })
    expect((await client.ask(basic('ben', [{ meth: 'invite', val: code }]))).code).toBe(422)
    await edge.edge.close()
  })
})

test('who names a login without its password does not learn which addresses are taken', async () => {
  const { session } = nodeOf(await annasWorld())
  const signUp = (login: string, val: string) => {
    const body = basic(login, [{ meth: 'email', val }])['acc']
    return acc.run(session as never, body as never, {} as never, '')
  }
  expect(await signUp('anna', 'a@b.com')).toEqual(await signUp('anna', 'free@b.com'))
  expect(await signUp('dora', 'a@b.com')).toMatchObject({ params: { what: 'email' } })
})

describe('the first code', () => {
  const hers = { meth: 'email', val: 'dora@b.com' }

  test('is sent, however often another account has asked for that address', async () => {
    const w = new World()
    const { codes, signUp, mailed } = nodeOf(w)
    w.account(anna)
    await Promise.all(
      Array.from({ length: 30 }, () => codes.begin(anna, hers, { lang: '', address: '' })),
    )
    expect(mailed).toHaveLength(5)
    await signUp(hers.val)
    expect(mailed).toHaveLength(6)
  })

  test('comes with a later login if it was refused, and no answer is right before', async () => {
    const w = new World()
    const { codes, signUp, mailed } = nodeOf(w)
    for (const uid of [anna, ben, carl, userIdFromHalves(0, 55)]) {
      w.account(uid)
      for (let n = 0; n < 5; n++) await codes.begin(uid, hers, { lang: '', address: '' })
    }
    await signUp(hers.val)
    expect(mailed).toHaveLength(20)
    const answer = () => codes.confirm({ uid: dora, serial: 1 }, 'email', '123456')
    expect(await answer()).not.toBeNull()
    w.now += 60_000
    await nodeOf(w).codes.again(dora, 'email', { lang: '', address: '' })
    expect(await answer()).toBeNull()
  })

  test('goes to the first of two addresses', async () => {
    const { signUp, mailed } = nodeOf(new World())
    await signUp(hers.val, 'second@b.com')
    expect(mailed).toEqual([hers.val])
  })
})

describe('one address', () => {
  test('makes only so many accounts without a password', async () => {
    await using edge = await TestEdge.open({ accountsPerAddress: 5 })
    const client = await greeted(edge)
    const codes: number[] = []
    for (let i = 0; i < 8; i++) codes.push((await client.ask(anonymous)).code)
    expect(codes).toEqual([201, 201, 201, 201, 201, 429, 429, 429])
    expect((await client.ask(basic('ann'))).code).toBe(201)
  })

  test('in production, so many of any kind', async () => {
    await using edge = await TestEdge.open({ accountsPerAddress: 1, countsAnonymousOnly: false })
    const client = await greeted(edge)
    expect((await client.ask(basic('ann'))).code).toBe(201)
    expect((await client.ask(basic('ben'))).code).toBe(429)
  })
})

test('sign-ups of an address in debt wait for 2 s, 512 at most, and those that have given up cost nothing', async () => {
  const time = new VirtualTime()
  const pressure = new SetPressure()
  const debts = new WorkDebts({ clock: time, timers: time, metrics: noMetrics, pressure })
  const policy = new SignUpPolicy(defaultSessionOptions, new MemoryTopics(debts))
  const pay = (address: string): Promise<boolean> =>
    policy.pay(
      { address, isAnonymous: true, isByRoot: false, credentials: [] },
      forRequest({ clock: time, timers: time } as never),
    )
  pressure.all = { isLate: true, isWaitedFor: true }
  time.advance(1_000)
  debts.charge('sign-ups flood', 250)

  const answers: boolean[] = []
  for (let n = 0; n < 600; n++) void pay('flood').then((isPaid) => answers.push(isPaid))
  expect(await pay('home')).toBe(true)
  expect(answers).toHaveLength(600 - 512)
  time.advance(2_000)
  await new Promise(setImmediate)
  expect(answers).toEqual(Array.from({ length: 600 }, () => false))

  time.advance(6_000)
  debts.charge('sign-ups flood', 60)
  const next = pay('flood')
  time.advance(1_900)
  expect(await next).toBe(true)
})

test.for([
  [{ kind: 'card' }, [1]],
  [{ kind: 'set-state', state: 'susp' }, []],
  [{ kind: 'close', admin: 'operator' }, []],
  [{ kind: 'revoke', by: '' }, []],
] as const)(
  'a sign-up logs in only if nobody has ended the logins of the account meanwhile: %j',
  async ([order, serials]) => {
    const w = await annasWorld()
    const { session, tokens } = nodeOf(w, ({ kind }) => kind === 'card' && w.ask(dora, order))
    const logins: number[] = []
    const identified = ({ serial }: { serial: number }) => logins.push(serial) > 0
    const body = { user: 'new', scheme: 'basic', secret: base64('dora:secret12'), login: true }
    await acc.run({ ...session, state: 'hello', identified } as never, body, undefined, '')
    expect([logins, tokens]).toEqual([serials, serials])
  },
)
