import { expect, test } from 'vitest'
import { Unanswered } from '../../src/edge/topics.ts'
import { tellDevice } from '../../src/session/devices.ts'
import { forRequest } from '../../src/session/deadline.ts'
import { personOf } from '../../src/session/login-providers.ts'
import type { SessionDeps } from '../../src/session/session-deps.ts'
import type { Session } from '../../src/session/session.ts'
import { Vouching } from '../../src/session/vouching.ts'
import { restorationsOf } from '../admin/restorations-of.ts'
import { anna, ben, dora } from '../chat/world.ts'
import type { World } from '../chat/world.ts'
import { annasWorld, cardIn, nodeOf, passwordIn } from './login-scene.ts'

const ways = ['code', 'administrator'] as const

test.each(ways)('a new password by %s has ended all logins when it is answered', async (way) => {
  const w = await annasWorld()
  const { resets, change } = nodeOf(w)
  w.late.add(anna)
  const hers = await resets[way]()
  expect(await change(':of the thief')).toMatchObject({ error: 'denied' })
  expect(passwordIn(w, 'anna')).toBe(hers)
  expect(cardIn(w).serial).toBeGreaterThan(1)
})

test.each(ways)(
  'a new password by %s is in doubt if the logins could not be ended',
  async (way) => {
    const { resets } = nodeOf(await annasWorld(), ({ kind }) => kind === 'revoke' && 'lost')
    expect(await resets[way]()).toMatchObject({ error: 'no-answer' })
  },
)

test('a login name that a session asked for does not come after that session has ended', async () => {
  const w = await annasWorld()
  const { resets, change } = nodeOf(w)
  w.late.add(anna)
  expect(await change('other:of the thief')).toMatchObject({ error: 'no-answer' })
  const hers = await resets.administrator()
  w.catchUp()
  expect(cardIn(w).login).toBe('anna')
  expect(passwordIn(w, 'anna')).toBe(hers)
  expect(w.ask('nam:basic:other', { kind: 'name-find' })).toBeNull()
})

test('a login name that comes late counts, if nothing was revoked meanwhile', async () => {
  const w = await annasWorld()
  const { session, change } = nodeOf(w)
  w.late.add(anna)
  await change('other:another one')
  w.catchUp()
  expect(cardIn(w)).toMatchObject({ login: 'other', serial: 2 })
  // The session that asked stays, and has not heard that its name is another one.
  session.serial = 2
  expect(await change('other:a third one')).toBe('ok')
  expect(passwordIn(w, 'other')).toBe('a third one')
})

test('a user takes a name back that has not heard yet that it was given up', async () => {
  const w = await annasWorld()
  const { session, change } = nodeOf(w)
  w.late.add('nam:basic:anna')
  expect(await change('other:another one')).toBe('ok')
  session.serial = 2
  expect(await change('anna:a third one')).toBe('ok')
  w.catchUp()
  expect(cardIn(w).login).toBe('anna')
  expect([passwordIn(w, 'anna'), passwordIn(w, 'other')]).toEqual(['a third one', undefined])
  // The name is still freed when that is meant.
  session.serial = 3
  expect(await change('other:a fourth one')).toBe('ok')
  expect(passwordIn(w, 'anna')).toBeUndefined()
})

test('a name that is on its way keeps its password, and who asks again is told to wait', async () => {
  const w = await annasWorld()
  const { change } = nodeOf(w)
  w.late.add(anna)
  await change('other:another one')
  expect(await change('other:a third one')).toMatchObject({ error: 'no-owner' })
  expect(passwordIn(w, 'other')).toBe('another one')
})

test('a late request for a name sets no password once the user has that name', async () => {
  const w = await annasWorld()
  const { session, change } = nodeOf(w)
  const thief = nodeOf(w, async ({ kind }) => {
    if (kind !== 'login-move') return
    session.serial = w.ask(anna, { kind: 'revoke', by: '' }) as number
    await change('other:hers again')
  })
  expect(await thief.change('other:of the thief')).not.toBe('ok')
  expect(passwordIn(w, 'other')).toBe('hers again')
})

test('only who has the password of a name that is on its way is told to try again', async () => {
  const w = await annasWorld()
  const { change, logIn } = nodeOf(w)
  w.late.add(anna)
  await change('other:another one')
  expect(await logIn('other:another one')).toMatchObject({ error: 'no-owner' })
  expect(await logIn('other:wrong')).toEqual(await logIn('nobody:wrong'))
  w.catchUp()
  expect(await logIn('other:another one')).toMatchObject({ uid: anna })
})

test.each(['is on its way', 'does not answer'])(
  'who signs up again while their account %s is told to try again, and others that the name is taken',
  async (how) => {
    const w = await annasWorld()
    const { signUpAs } = nodeOf(w, ({ kind }) => {
      return how === 'does not answer' && kind === 'card' && 'lost'
    })
    w.late.add(dora)
    await signUpAs('dora:secret12')
    expect(await signUpAs('dora:secret12')).toMatchObject({ error: 'no-owner' })
    expect(await signUpAs('dora:another one')).toMatchObject({ error: 'taken' })
    w.catchUp()
    expect(await nodeOf(w).signUpAs('dora:secret12')).toBe('ok')
  },
)

test.each(['password', 'provider', 'voucher'] as const)(
  'a login by %s is told to try again while its new account is late',
  async (way) => {
    const w = await annasWorld()
    const { session, signUpAs, logIn } = nodeOf(w)
    const deps = session.deps as unknown as SessionDeps
    const attempt = {
      password: () => logIn('dora:secret12'),
      provider: () =>
        personOf(forRequest(deps), { isDisabled: false, externalId: 'shop:42', profile: {} }),
      voucher: () => new Vouching(deps).forLogin('dora', true),
    }[way]
    w.late.add(dora)
    if (way === 'password') await signUpAs('dora:secret12')
    expect(await attempt()).toMatchObject({ error: 'no-owner' })
    expect(await attempt()).toMatchObject({ error: 'no-owner' })
    w.catchUp()
    expect(await attempt()).not.toHaveProperty('error')
  },
)

test('a name that was given up is refused for good, whatever its epoch', async () => {
  const w = await annasWorld()
  const { session, change, logIn } = nodeOf(w)
  await change('other:another one')
  session.serial = 2
  w.late.add('nam:basic:other')
  await change('third:a third one')
  expect(await logIn('other:another one')).toMatchObject({ error: 'auth-failed' })
})

test.each([
  ['', []],
  ['phone', [{ id: 'token' }]],
])('a device that is on its way at a log-out by "%s" gets notices: %j', async (by, devices) => {
  const w = await annasWorld()
  const { session } = nodeOf(w, ({ kind }) => {
    if (kind !== 'name-claim') return
    const serial = w.ask(anna, { kind: 'revoke', by }) as number
    if (by === session.sid) session.serial = serial
  })
  const deps = { ...session.deps, options: { takesDevices: true } }
  Object.assign(session, { deps, device: 'token', lang: '', platform: 'android' })
  await tellDevice(session as unknown as Session)
  expect(w.ask(anna, { kind: 'notice', topic: 'grpAAAAAAAAAAE' as never, seen: [] })).toMatchObject(
    { devices },
  )
})

test('a log-out at a node without push ends the notices of that device', async () => {
  const w = await annasWorld()
  const session = nodeOf(w, () => {}).session as unknown as Session
  const tell = (takesDevices: boolean, device: string, before?: string) => {
    const deps = { ...session.deps, options: { takesDevices } }
    return tellDevice(Object.assign(session, { deps, device, lang: '', platform: 'web' }), before)
  }
  await tell(true, 'phone')
  await tell(true, 'tablet')
  await tell(false, 'laptop')
  await tell(false, '', 'phone')
  expect(w.ask(anna, { kind: 'notice', topic: 'grpAAAAAAAAAAE' as never, seen: [] })).toMatchObject(
    { devices: [{ id: 'tablet' }] },
  )
})

test('a login at a node without push ends the notices that others got on that device', async () => {
  const w = await annasWorld()
  const session = nodeOf(w, () => {}).session as unknown as Session
  const tell = (takesDevices: boolean, uid: string, device: string) => {
    const deps = { ...session.deps, options: { takesDevices } }
    return tellDevice(Object.assign(session, { deps, uid, device, lang: '', platform: 'web' }))
  }
  await tell(true, anna, 'phone')
  await tell(true, anna, 'tablet')
  await tell(false, anna, 'tablet')
  await tell(false, ben, 'phone')
  expect(w.ask(anna, { kind: 'notice', topic: 'grpAAAAAAAAAAE' as never, seen: [] })).toMatchObject(
    { devices: [{ id: 'tablet' }] },
  )
})

const shared = { meth: 'email', val: 'shared@b.com' }
const holderIn = (w: World) => w.ask('nam:email:shared@b.com', { kind: 'name-find' })

/** Asks for a code, and answers it. `beforeProof`: happens when the name has been claimed. */
async function prove(w: World, uid: typeof anna, beforeProof = (): unknown => null) {
  const { codes } = nodeOf(w, ({ kind }) => kind === 'proof-add' && beforeProof())
  const who = { uid, level: 'auth', serial: 1 } as const
  return (
    (await codes.set(who, shared, { lang: '', address: '' })) ??
    codes.confirm(who, 'email', '123456')
  )
}

test.each([
  { kind: 'close', admin: 'operator' },
  { kind: 'set-state', state: 'susp' },
  { kind: 'revoke', by: '' },
] as const)('an address is free again if $kind comes between claim and proof', async (order) => {
  const w = await annasWorld()
  expect(await prove(w, anna, () => w.ask(anna, order))).toMatchObject({ error: 'denied' })
  expect(holderIn(w)).toBeNull()
})

test.each([false, true])('a claim without its proof is taken over; erased: %s', async (isGone) => {
  const w = await annasWorld()
  w.account(ben)
  await prove(w, anna, () => 'lost')
  if (isGone) w.ask(anna, { kind: 'close', admin: 'operator', forget: true })
  expect(await prove(w, ben)).toBeNull()
  expect(w.ask(anna, { kind: 'proof-add', ...shared, epoch: 0 })).not.toBe('ok')
  expect(holderIn(w)).toBe(ben)
})

test('a proved address is not taken over, not even while its user is suspended', async () => {
  const w = await annasWorld()
  w.account(ben)
  const { codes } = nodeOf(w)
  await codes.begin(ben, shared, { lang: '', address: '' })
  await prove(w, anna)
  w.ask(anna, { kind: 'set-state', state: 'susp' })
  const answer = await codes.confirm({ uid: ben, serial: 1 }, 'email', '123456')
  expect([answer?.error, holderIn(w)]).toEqual(['taken', anna])
})

test('the address of a restore that broke off is kept for the next one, until its user is erased', async () => {
  const w = await annasWorld()
  w.account(ben)
  await prove(w, anna)
  const rows = [...w.rows.get(anna)!.values()]
  const admin = 'operator'
  w.ask(anna, { kind: 'close', admin })
  await restorationsOf({
    order: async (name, request) =>
      request.kind === 'restore-account' ? new Unanswered('queue-full') : w.ask(name, request),
  }).account(anna, rows, undefined, admin)
  await prove(w, ben)
  expect(holderIn(w)).toBe(anna)
  w.ask(anna, { kind: 'close', admin, forget: true })
  w.now += 3_600_000
  expect([await prove(w, ben), holderIn(w)]).toEqual([null, ben])
})
