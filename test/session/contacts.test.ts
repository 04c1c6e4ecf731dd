import { expect, test } from 'vitest'
import { LiveWorld } from './live-world.ts'

test('nobody writes to any number of strangers, or adds them to groups; chats that are there go on', async () => {
  const live = await LiveWorld.open(1, { contactsPerUser: 3 })
  const names = ['ann', 'ben', 'cat', 'dan', 'eve']
  const clients = await Promise.all(names.map((name) => live.client(name)))
  const [ann, ben, ...others] = clients
  const code = async (user: string | null): Promise<unknown> => {
    const { outcome } = await ann!.subscribe(user!)
    return outcome.kind === 'ok' ? 'ok' : outcome.code
  }
  const group = (await ann!.createGroup({ fn: 'Buy now' })).subscription!.topic
  expect(await code(ben!.user)).toBe('ok')
  expect((await ann!.set(group, { sub: { user: ben!.user } })).outcome.kind).toBe('ok')
  expect(await Promise.all(others.map(({ user }) => code(user)))).toEqual(['ok', 429, 429])
  expect((await ann!.set(group, { sub: { user: others[2]!.user } })).outcome).toMatchObject({
    code: 429,
  })

  // Bans and blocks approach nobody.
  await others[2]!.subscribe(group)
  await others[2]!.leave(group, true)
  const ban = await ann!.set(group, { sub: { user: others[2]!.user, mode: 'N' } })
  expect(ban.outcome.kind).toBe('ok')
  const block = await ann!.subscribe(others[1]!.user!, { set: { sub: { mode: 'N' } } })
  expect(block.outcome.kind).toBe('ok')

  expect((await ann!.publish(ben!.user!, 'one more thing')).kind).toBe('ok')
  await ann!.leave(ben!.user!)
  expect(await code(ben!.user)).toBe('ok')
  expect((await ben!.subscribe(others[2]!.user!)).outcome.kind).toBe('ok')
  await live.close()
})
