import { expect, test } from 'vitest'
import { auditName } from '../../src/chat/audit.ts'
import { anna, ben } from '../chat/world.ts'
import type { World } from '../chat/world.ts'
import { annasWorld, cardIn, nodeOf, passwordIn } from '../session/login-scene.ts'

/** Anna has renamed herself. A rescue has these entities as they were before, and no fact is on its way to them. */
async function rescued(behind: readonly string[]): Promise<World> {
  const w = await annasWorld()
  const before = behind.map((name) => [name, new Map(w.rows.get(name))] as const)
  const { session, change } = nodeOf(w)
  for (let n = 0; n < 5; n++) session.serial = w.ask(anna, { kind: 'revoke', by: '' }) as number
  expect(await change('other:another one')).toBe('ok')
  for (const [name, rows] of before) {
    w.rows.set(name, rows)
    w.open(name)
  }
  return w
}

/** The operator resets the password. With it Anna logs in as `login`, and can choose her own. */
async function cure(w: World, said: string | undefined, login: string): Promise<void> {
  const { operator, session, logIn, change } = nodeOf(w)
  const made = await operator.resetPassword(anna, 'operator', said)
  expect(made).toMatchObject({ value: { login } })
  const who = await logIn(`${login}:${made.ok ? made.value.password : ''}`)
  expect(who).toMatchObject({ uid: anna })
  Object.assign(session, who)
  expect(await change(':of her own')).toBe('ok')
  expect(await operator.account(login)).toMatchObject({
    value: { tags: [`basic:${login}`, 'email:a@b.com'] },
  })
  const audit = w.ask(auditName(w.now), { kind: 'audit-list', skip: 0, limit: 9 })
  expect(audit).toMatchObject([{ by: 'operator', what: 'set password', whom: anna }])
}

test.each([
  [[anna], undefined, 'anna'],
  [[anna], 'other', 'other'],
  [['nam:basic:other'], undefined, 'other'],
  [['nam:basic:other', 'nam:basic:anna'], undefined, 'other'],
  [['nam:basic:other', 'nam:basic:anna'], 'anna', 'anna'],
])('who is locked out because %j missed a rename gets a name: %s', async (behind, said, login) => {
  const w = await rescued(behind)
  for (const secret of ['anna:first', 'other:another one'])
    expect(await nodeOf(w).logIn(secret)).toHaveProperty('error')
  await cure(w, said, login)
})

test('a name that is ahead of its account takes a password again after a reset', async () => {
  const w = await annasWorld()
  w.ask('nam:basic:anna', { kind: 'login-change', uid: anna, secret: 'first', by: '', epoch: 9 })
  expect(await nodeOf(w).change(':of her own')).toMatchObject({ error: 'denied' })
  await cure(w, undefined, 'anna')
})

test.each([
  [undefined, 'anna'],
  ['Annie', 'annie'],
])('a login name with capitals is replaced by one that works: %s', async (said, login) => {
  const w = await annasWorld('Anna')
  expect(await nodeOf(w).logIn('Anna:first')).toMatchObject({ error: 'auth-failed' })
  await cure(w, said, login)
  expect(passwordIn(w, 'Anna')).toBeUndefined()
})

test('a name of somebody else, or a text that is none, changes nothing', async () => {
  const w = await annasWorld('Anna')
  w.account(ben)
  w.ask('nam:basic:anna', { kind: 'login-move', uid: ben, level: 'auth', secret: 'his', by: '' })
  const reset = (said?: string) => nodeOf(w).operator.resetPassword(anna, 'operator', said)
  expect(await reset()).toMatchObject({ error: 'login-used' })
  // The last two would look like somebody else's: with a Cyrillic letter, and with a wide one.
  for (const said of ['a:b', '\u0430nna', '\uff41nna'])
    expect(await reset(said)).toMatchObject({ error: 'bad-login' })
  expect([passwordIn(w, 'anna'), passwordIn(w, 'Anna'), cardIn(w).serial]).toEqual([
    'his',
    'first',
    1,
  ])
})

test('no password is given out while the account has not heard of its name', async () => {
  const w = await annasWorld()
  w.late.add(anna)
  const made = await nodeOf(w).operator.resetPassword(anna, 'operator', 'other')
  expect(made).toMatchObject({ error: 'no-answer' })
  w.catchUp()
  expect(cardIn(w).login).toBe('other')
})

test('the audit log, which no erasure reaches, tells of a new login name without naming it', async () => {
  const w = await annasWorld()
  await nodeOf(w).operator.resetPassword(anna, 'operator', 'anna.miller')
  const audit = w.ask(auditName(w.now), { kind: 'audit-list', skip: 0, limit: 9 })
  expect(JSON.stringify(audit)).not.toContain('miller')
  expect(audit).toMatchObject([{ what: 'set password', whom: anna, detail: 'and login name' }])
})
