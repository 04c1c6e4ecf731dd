import { expect, test } from 'vitest'
import { anna } from '../chat/world.ts'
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
