import { expect, test } from 'vitest'
import { People } from '../../src/admin/people.ts'
import type { PeopleDeps } from '../../src/admin/people.ts'
import type { EntityRequest } from '../../src/chat/ask.ts'
import type { UserCard } from '../../src/chat/command.ts'
import { Unanswered } from '../../src/edge/topics.ts'
import { silentLogger } from '../../src/ports.ts'
import { Codes } from '../../src/session/codes.ts'
import type { Session } from '../../src/session/session.ts'
import { defaultSessionOptions } from '../../src/session/session-options.ts'
import { acc } from '../../src/session/verbs/acc.ts'
import type { AccBody } from '../../src/session/verbs/acc.ts'
import { anna, World } from '../chat/world.ts'

const base64 = (text: string): string => Buffer.from(text).toString('base64')

/** Anna has a login name and an address. A thief has a session of hers. Passwords are stored as they are. */
async function scene() {
  const w = new World()
  const login = 'anna'
  const defacs = { auth: 0, anon: 0 }
  const account = { uid: anna, level: 'auth', at: w.now, login, defacs, tags: [] } as const
  w.ask('nam:basic:anna', { kind: 'login-create', account, secret: 'first', key: 'k' })
  const silent = new Set<EntityRequest['kind']>()
  const ask = async (name: string, request: EntityRequest) => w.ask(name, request)
  const order = async (name: string, request: EntityRequest) =>
    silent.has(request.kind) ? new Unanswered('no-owner') : ask(name, request)
  const topics = { ask, order } as never
  // Time passes only for who looks at the clock, so whoever waits for a late fact soon gives up.
  let passed = 0
  const clock = { now: () => w.now, monotonic: () => (passed += 100) }
  const after = (ms: number, then: () => void) => {
    if (ms < 100) queueMicrotask(then)
    return () => {}
  }
  let sent = (): void => {}
  const sender = {
    methods: ['email'],
    send({ purpose }: { purpose: string }) {
      if (purpose === 'reset') sent()
      return true
    },
  }
  const fixed = { logger: silentLogger, required: [], fixedCode: '123456' }
  const codes = new Codes({ topics, clock, sender, ...fixed })
  await codes.begin(anna, { meth: 'email', val: 'a@b.com' }, '')
  await codes.confirm(anna, 'email', '123456')
  await new Promise<void>((resolve) => {
    sent = resolve
    codes.beginReset('basic:email:a@b.com', '192.0.2.7', '')
  })

  const hash = async (password: string) => password
  const tokens = { issue: () => 'token' }
  const options = defaultSessionOptions
  const deps = { topics, clock, timers: { after }, codes, options, tokens, passwords: { hash } }
  const say = async (who: object, body: AccBody) => {
    const session = { deps, reply() {}, ...who } as unknown as Session
    return (await acc.run(session, { scheme: 'basic', ...body }, {} as never, '')) ?? 'ok'
  }
  const thief = { state: 'auth', uid: anna, level: 'auth', serial: 1, login, sid: 'thief' }
  const operator = new People({ topics, hash, deliveries: {} } as unknown as PeopleDeps)
  const code = { tmpscheme: 'code', tmpsecret: base64('123456:email:a@b.com') }
  const resets = {
    code: () => say({ state: 'hi' }, { ...code, secret: base64(':hers again') }),
    async administrator() {
      const answer = await operator.resetPassword(login, 'operator')
      return answer.ok ? 'ok' : answer
    },
  }
  return {
    w,
    silent,
    thief,
    resets,
    steal: (secret: string) => say(thief, { secret: base64(secret) }),
    card: () => w.ask(anna, { kind: 'card' }) as UserCard,
  }
}

const ways = ['code', 'administrator'] as const

test.each(ways)('a new password by %s has ended all logins when it is answered', async (way) => {
  const { w, resets, steal, card } = await scene()
  w.late.add(anna)
  expect(await resets[way]()).toBe('ok')
  const hers = w.ask('nam:basic:anna', { kind: 'login-find' })
  const stolen = await steal(':of the thief')
  expect(w.ask('nam:basic:anna', { kind: 'login-find' })).toEqual(hers)
  expect(stolen).toMatchObject({ error: 'denied' })
  expect(card().serial).toBeGreaterThan(1)
})

test.each(ways)(
  'a new password by %s is in doubt if the logins could not be ended',
  async (way) => {
    const { silent, resets } = await scene()
    silent.add('revoke')
    expect(await resets[way]()).toMatchObject({ error: 'no-answer' })
  },
)

test('a login name that a session asked for does not come after that session has ended', async () => {
  const { w, resets, steal, card } = await scene()
  w.late.add(anna)
  expect(await steal('other:of the thief')).toMatchObject({ error: 'no-answer' })
  expect(await resets.administrator()).toBe('ok')
  w.catchUp()
  expect(card().login).toBe('anna')
  expect(w.ask('nam:basic:anna', { kind: 'name-find' })).toBe(anna)
  expect(w.ask('nam:basic:other', { kind: 'name-find' })).toBeNull()
})

test('a login name that comes late counts, if nothing was revoked meanwhile', async () => {
  const { w, thief, steal, card } = await scene()
  w.late.add(anna)
  await steal('other:another one')
  w.catchUp()
  expect(card()).toMatchObject({ login: 'other', serial: 2 })
  // The session that asked stays, and has not heard that its name is another one.
  thief.serial = 2
  expect(await steal('other:a third one')).toBe('ok')
  expect(w.ask('nam:basic:other', { kind: 'login-find' })).toMatchObject({ secret: 'a third one' })
})
