import { describe, expect, test } from 'vitest'
import { realSystem } from '../../src/node/system.ts'
import { silentLogger } from '../../src/ports.ts'
import { Codes } from '../../src/session/codes.ts'
import type { SessionDeps } from '../../src/session/session-deps.ts'
import { Vouching } from '../../src/session/vouching.ts'
import { TestClient, TestEdge } from './edge-fixture.ts'

const { clock } = realSystem(() => {})

const base64 = (text: string): string => Buffer.from(text).toString('base64')
const time = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/

async function greeted(edge: TestEdge): Promise<TestClient> {
  const client = await TestClient.open(edge.url)
  await client.hi()
  return client
}

describe('a new account', () => {
  test('with login: the session is in, and the token is good', async () => {
    await using edge = await TestEdge.open()
    const client = await greeted(edge)
    const ctrl = await client.ask({
      acc: {
        user: 'new',
        scheme: 'basic',
        secret: base64('Anna:secret12'),
        login: true,
        tags: ['Chess', ' chess ', 'x', 'go'],
        cred: [{ meth: 'email', val: 'a@b.com' }],
        desc: {
          public: { fn: 'Anna', note: '\u2421', photo: { data: '\u2421' } },
          private: { a: 1 },
          trusted: { staff: true },
          defacs: { auth: 'JRWPS', anon: 'JR' },
        },
      },
    })
    expect(ctrl).toMatchObject({ code: 200, text: 'ok', params: { authlvl: 'auth' } })
    const { user, desc, token, expires } = ctrl.params
    expect(expires).toMatch(time)
    expect(desc).toEqual({
      created: expect.stringMatching(time),
      updated: expect.stringMatching(time),
      defacs: { auth: 'JRWPAS', anon: 'JRA' },
      public: { fn: 'Anna', photo: {} },
      private: { a: 1 },
    })
    const tags = ['chess', 'go', 'basic:anna']
    expect(edge.topics.accounts).toMatchObject([{ uid: user, level: 'auth', login: 'anna', tags }])
    expect((await client.ask({ sub: { topic: 'me' } })).code).toBe(200)
    const again = await greeted(edge)
    expect((await again.ask({ login: { scheme: 'token', secret: token } })).params.user).toBe(user)
    const byName = await greeted(edge)
    expect(
      (await byName.ask({ login: { scheme: 'basic', secret: base64('anna:secret12') } })).code,
    ).toBe(200)
  })

  test('without login: 201, and the session is as it was', async () => {
    await using edge = await TestEdge.open()
    const client = await greeted(edge)
    const acc = { user: 'new12', scheme: 'basic', secret: base64('ben:secret12') }
    const ctrl = await client.ask({ acc })
    expect(ctrl).toMatchObject({ code: 201, text: 'created' })
    expect(ctrl.params.token).toBeUndefined()
    expect(ctrl.params.desc.defacs).toEqual({ auth: 'JRWPASD', anon: 'N' })
    expect((await client.ask({ sub: { topic: 'me' } })).code).toBe(401)
    const taken = await client.ask({ acc: { ...acc, secret: base64('ben:another1') } })
    expect(taken).toMatchObject({
      code: 409,
      text: 'duplicate credential',
      params: { what: 'auth' },
    })
  })

  test.for([2, 3, 4])('repeated, gives no token that outlives the password (%i)', async (nth) => {
    await using edge = await TestEdge.open()
    const { topics } = edge
    const uid = await edge.user('ann')
    const ask = topics.ask.bind(topics)
    let asked = 0
    // Ann changes her password just before the nth question of somebody who knows the old one.
    topics.ask = (entity, request) => {
      if (++asked === nth) {
        topics.logins.set('nam:basic:ann', { uid, secret: 'another', level: 'auth' })
        topics.revoke(uid)
      }
      return ask(entity, request)
    }
    const acc = { user: 'new', scheme: 'basic', secret: base64('ann:secret12'), login: true }
    const { params } = await (await greeted(edge)).ask({ acc })
    const login = { scheme: 'token', secret: params?.token ?? 'YQ==' }
    expect((await (await greeted(edge)).ask({ login })).code).toBe(401)
  })

  test('without a name: scheme anonymous', async () => {
    await using edge = await TestEdge.open()
    const client = await greeted(edge)
    const ctrl = await client.ask({ acc: { user: 'new', scheme: 'anonymous', login: true } })
    expect(ctrl).toMatchObject({ code: 200, params: { authlvl: 'anon' } })
    expect(edge.topics.accounts).toMatchObject([{ level: 'anon', tags: [] }])
  })

  const badLogin = {
    what: 'auth',
    reason: 'a login has 2 to 32 letters and digits, with _ and . inside',
  }
  const badPassword = { what: 'auth', reason: 'a password has at least 6 characters' }

  test.for([
    [{ secret: base64('x:secret12') }, 422, badLogin],
    [{ secret: base64('_ann:secret12') }, 422, badLogin],
    [{ secret: base64('a b:secret12') }, 422, badLogin],
    [{ secret: base64('a'.repeat(33) + ':secret12') }, 422, badLogin],
    [{ secret: base64('ann:short') }, 422, badPassword],
    [{ secret: base64('no colon') }, 400, { what: 'auth' }],
    [{ secret: '?' }, 400, { what: 'auth' }],
    [{}, 400, { what: 'auth' }],
    [{ scheme: 'token', secret: base64('ann:secret12') }, 400, undefined],
    [{ secret: base64('ann:secret12'), tags: ['email:a@b.com'] }, 403, { what: 'tags' }],
    [{ secret: base64('ann:secret12'), status: 'ok' }, 403, { what: 'state' }],
    [{ secret: base64('ann:secret12'), desc: { defacs: { auth: 'XYZ' } } }, 400, undefined],
    [{ secret: base64('ann:secret12'), desc: { defacs: { auth: 'JRWPO' } } }, 400, undefined],
    [
      { secret: base64('ann:secret12'), tmpscheme: 'code', tmpsecret: 'YQ==' },
      401,
      { what: 'auth' },
    ],
  ] as const)('%j: %i', async ([body, code, params]) => {
    await using edge = await TestEdge.open()
    const client = await greeted(edge)
    const ctrl = await client.ask({ acc: { user: 'new', scheme: 'basic', login: true, ...body } })
    expect(ctrl.code).toBe(code)
    const cured = code === 400 ? { ...params, cure: expect.any(String) } : params
    expect(ctrl.params).toEqual(cured)
    expect(edge.topics.logins.size).toBe(0)
  })

  test('is 503 while the cluster does not answer', async () => {
    await using edge = await TestEdge.open()
    edge.topics.isDown = true
    const client = await greeted(edge)
    const acc = { user: 'new', scheme: 'basic', secret: base64('ann:secret12'), login: true }
    const noOwner = { code: 503, params: { error: 'no-owner' } }
    expect(await client.ask({ acc })).toMatchObject(noOwner)
    const anonymous = { user: 'new', scheme: 'anonymous' }
    expect(await client.ask({ acc: anonymous })).toMatchObject(noOwner)
  })

  test('is 504 when nobody can say whether it was made', async () => {
    await using edge = await TestEdge.open()
    edge.topics.isDown = true
    edge.topics.whyDown = 'no-answer'
    const client = await greeted(edge)
    const anonymous = { user: 'new', scheme: 'anonymous' }
    const unknown = { code: 504, params: { error: 'no-answer' } }
    expect(await client.ask({ acc: anonymous })).toMatchObject(unknown)
  })

  test('with a unique tag is refused: that has to be asked for', async () => {
    await using edge = await TestEdge.open()
    const client = await greeted(edge)
    const acc = { user: 'new', scheme: 'anonymous', tags: ['alias:anna1'] }
    expect(await client.ask({ acc })).toMatchObject({ code: 403, params: { what: 'tags' } })
  })

  test('a login does not look like that of somebody else', async () => {
    await using edge = await TestEdge.open()
    const client = await greeted(edge)
    const signUp = async (login: string): Promise<number> => {
      const acc = { user: 'new', scheme: 'basic', secret: base64(`${login}:secret12`) }
      return (await client.ask({ acc })).code
    }
    expect(await signUp('anna')).toBe(201)
    for (const login of ['\u0430nna', '\uff41nna', 'ann\u03b1'])
      expect(await signUp(login)).toBe(422)
    for (const login of ['日本taro', 'müller', 'αννα']) expect(await signUp(login)).toBe(201)
  })

  test('letters of any script are letters', async () => {
    await using edge = await TestEdge.open()
    const client = await greeted(edge)
    const acc = { user: 'new', scheme: 'basic', secret: base64('Анна_1.б:пароль') }
    expect((await client.ask({ acc })).code).toBe(201)
    expect(edge.topics.logins.has('nam:basic:анна_1.б')).toBe(true)
  })
})

describe('an existing account', () => {
  async function loggedIn(edge: TestEdge, login: string): Promise<TestClient> {
    const client = await greeted(edge)
    await client.ask({ login: { scheme: 'basic', secret: base64(`${login}:secret12`) } })
    return client
  }

  test('changes its password, by name or without, by session of name or of token', async () => {
    await using edge = await TestEdge.open()
    const uid = await edge.user('ann')
    const before = edge.token(uid)
    const first = await loggedIn(edge, 'ann')
    const beside = await loggedIn(edge, 'ann')
    const change = (secret: string) => ({ acc: { scheme: 'basic', secret: base64(secret) } })
    const ctrl = await first.ask(change('ann:another1'))
    expect(ctrl).toMatchObject({ code: 200, text: 'ok' })
    // The others are out, and the token of the one that stays is another one.
    expect(ctrl.params).toMatchObject({ authlvl: 'auth', expires: expect.stringMatching(time) })
    expect(await beside.closed).toEqual({ code: 1000, reason: 'login revoked' })
    expect(beside.heard.at(-1).ctrl).toMatchObject({ code: 205, text: 'evicted' })
    expect((await first.ask({ sub: { topic: 'me' } })).code).toBe(200)
    const byToken = async (secret: string): Promise<number> =>
      (await (await greeted(edge)).ask({ login: { scheme: 'token', secret } })).code
    expect([await byToken(before), await byToken(ctrl.params.token)]).toEqual([401, 200])
    const second = await greeted(edge)
    expect(
      (await second.ask({ login: { scheme: 'basic', secret: base64('ann:secret12') } })).code,
    ).toBe(401)
    const login = await second.ask({ login: { scheme: 'basic', secret: base64('ann:another1') } })
    const third = await greeted(edge)
    await third.ask({ login: { scheme: 'token', secret: login.params.token } })
    expect((await third.ask(change(':another2'))).code).toBe(200)
    const last = await greeted(edge)
    expect(
      (await last.ask({ login: { scheme: 'basic', secret: base64('ann:another2') } })).code,
    ).toBe(200)
  })

  test('is not taken over with a token of a lower level, as programs make them', async () => {
    await using edge = await TestEdge.open()
    const kim = await edge.user('kim', 'root')
    const client = await edge.client(kim)
    for (const secret of ['kim:another1', 'other:another1']) {
      const acc = { scheme: 'basic', secret: base64(secret), user: kim }
      expect((await client.ask({ acc })).code).toBe(403)
    }
    // By an address of their own they could ask for another password.
    const sender = { methods: ['email'], send: () => true }
    const codes = new Codes({
      clock,
      logger: silentLogger,
      topics: edge.topics,
      sender,
      required: [],
      fixedCode: '',
    })
    const cred = { meth: 'email', val: 'a@b.com' }
    expect(
      await codes.set({ uid: kim, level: 'auth', serial: 7 }, cred, { lang: '', address: '' }),
    ).toMatchObject({
      error: 'denied',
    })
    const whole = await loggedIn(edge, 'kim')
    const acc = { scheme: 'basic', secret: base64('kim:another1') }
    expect((await whole.ask({ acc })).code).toBe(200)
  })

  test('gets no address from a session that was revoked and does not know it yet', async () => {
    await using edge = await TestEdge.open()
    const ann = await edge.user('ann')
    const sender = { methods: ['email'], send: () => true }
    const deps = { topics: edge.topics, clock, logger: silentLogger, sender }
    const codes = new Codes({ ...deps, required: [], fixedCode: '' })
    const answer = (serial: number) =>
      codes.set(
        { uid: ann, level: 'auth', serial },
        { meth: 'email', resp: '123456' },
        { lang: '', address: '' },
      )
    expect(await answer(7)).toMatchObject({ error: 'not-found' }) // the code is looked for
    expect(await answer(6)).toMatchObject({ error: 'denied' })
  })

  test('gets a longer code for a password than for an address: strangers may guess at it', async () => {
    const sent: string[] = []
    const sender = { methods: ['email'], send: (it: { code: string }) => sent.push(it.code) > 0 }
    const topics = { ask: async () => 'usrAAAAAAAAAAE', order: async () => 'ok' } as never
    const rest = { clock, logger: silentLogger, required: [], fixedCode: '' }
    const codes = new Codes({ topics, sender, ...rest })
    await codes.begin(
      'usrAAAAAAAAAAE' as never,
      { meth: 'email', val: 'a@b.com' },
      { lang: '', address: '' },
    )
    codes.beginReset('basic:email:a@b.com', '192.0.2.7', '')
    await expect.poll(() => sent.map(({ length }) => length)).toEqual([6, 9])
  })

  test('takes another login name', async () => {
    await using edge = await TestEdge.open()
    await edge.user('ann')
    const first = await loggedIn(edge, 'ann')
    const acc = { scheme: 'basic', secret: base64('anna:another1') }
    expect((await first.ask({ acc })).code).toBe(200)
    const again = await greeted(edge)
    expect((await again.ask({ login: acc })).code).toBe(200)
  })

  test('ends the name before at once, also while that has not heard of it', async () => {
    await using edge = await TestEdge.open()
    const ann = await edge.user('ann')
    const first = await loggedIn(edge, 'ann')
    await first.ask({ acc: { scheme: 'basic', secret: base64('anna:another1') } })
    edge.topics.change(ann, { created: clock.now() })
    const thief = await greeted(edge)
    const old = { scheme: 'basic', secret: base64('ann:secret12') }
    expect((await thief.ask({ login: old })).code).toBe(401)
    expect((await thief.ask({ acc: { ...old, user: 'new', login: true } })).code).toBe(409)
    const vouching = new Vouching({ topics: edge.topics, clock } as unknown as SessionDeps)
    expect(await vouching.forLogin('ann', false)).toMatchObject({ error: 'user-not-found' })
  })

  test('cannot do everything', async () => {
    await using edge = await TestEdge.open()
    await edge.user('ann')
    const ben = await edge.user('ben')
    const client = await loggedIn(edge, 'ann')
    const acc = { scheme: 'basic', secret: base64('ann:another1') }
    for (const [body, code] of [
      [{ ...acc, user: ben }, 403],
      [{ ...acc, user: 'usr' }, 400],
      [{ ...acc, status: 'susp' }, 403],
      [{ ...acc, secret: base64('ann:pw') }, 422],
      [{ ...acc, secret: base64('ben:another1') }, 409],
      [{ ...acc, secret: base64('a b:another1') }, 422],
      [{ scheme: 'anonymous' }, 400],
      [{ cred: [{ meth: 'email', val: 'a@b.com' }] }, 400],
      [{ ...acc, tmpscheme: 'code', tmpsecret: 'YQ==' }, 409],
      [{ ...acc, user: 'new', login: true }, 409],
    ] as const) {
      expect((await client.ask({ acc: body })).code, JSON.stringify(body)).toBe(code)
    }
    const token = await edge.client(ben)
    expect(
      (await token.ask({ acc: { scheme: 'basic', secret: base64('ann:another1') } })).code,
    ).toBe(403)
    const early = await greeted(edge)
    expect((await early.ask({ acc })).code).toBe(401)
  })

  test('goes: its sessions are told and closed', async () => {
    await using edge = await TestEdge.open()
    const uid = await edge.user('ann')
    const [one, two] = [await edge.client(uid), await edge.client(uid)]
    const other = await edge.client(await edge.user('ben'))
    expect((await other.ask({ del: { what: 'user', user: uid } })).code).toBe(403)
    expect((await one.ask({ del: { what: 'user', hard: true } })).code).toBe(200)
    for (const client of [one, two]) {
      expect(await client.closed).toEqual({ code: 1000, reason: 'account closed' })
      expect(client.heard.at(-1).ctrl).toMatchObject({ code: 205, text: 'evicted' })
    }
    expect((await other.ask({ sub: { topic: 'me' } })).code).toBe(200)
  })
})
