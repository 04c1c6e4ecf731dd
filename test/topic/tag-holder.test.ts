import { expect, test } from 'vitest'
import { newUserDefaults } from '../../src/chat/rights.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { Client, World, account } from './world.ts'

const [anna, ben] = [userIdFromHalves(3, 1), userIdFromHalves(3, 2)]

/** What Anna hears when she asks who has the tag. Ben stands in the index of tags, or holds the unique name. */
async function holderOf(tag: string, where: 'index' | 'name'): Promise<unknown> {
  const world = await new World(2).start(1)
  await account(world, 1, anna, 'anna')
  const { hub } = world.node(1)
  const tags = where === 'index' ? [tag] : []
  const his = {
    uid: ben,
    level: 'auth',
    at: 1,
    login: 'ben',
    defacs: newUserDefaults,
    tags,
  } as const
  const done = [
    hub.ask('nam:basic:ben', { kind: 'login-create', account: his, secret: 's', key: 'k' }),
  ]
  if (where === 'name')
    done.push(hub.ask(`nam:${tag}`, { kind: 'name-claim', holder: ben, epoch: 0 }))
  await world.settle(1_000)
  for (const answer of done) expect(await answer).toBe('ok')
  const client = new Client(world, 2, anna, 'sa')
  const fnd = `fnd${anna.slice(3)}` as TopicName
  await client.sub(fnd)
  await client.ask(fnd, { kind: 'set', desc: { public: tag } })
  const id = client.send(fnd, { kind: 'get', query: { what: ['tags'] } })
  await world.settle(1_000)
  const { meta, ctrl } = client.got.find((it) => (it.meta ?? it.ctrl)?.id === id)
  return meta?.tags[0] ?? ctrl.code
}

test.each(['alias:lunch', 'basic:benny'])(
  '%s is free once its name is, though the index has not heard of that',
  async (tag) => {
    expect([await holderOf(tag, 'name'), await holderOf(tag, 'index')]).toEqual([ben, 204])
  },
)

test('an address is found if it was proved here, or a login provider has vouched for it', async () => {
  const tag = 'email:ben@example.com'
  expect([await holderOf(tag, 'name'), await holderOf(tag, 'index')]).toEqual([ben, ben])
})

test.each(['shop:42', 'device:abc'])(
  '%s is found as a tag, but users learn nothing of external ids and devices',
  async (tag) => {
    expect([await holderOf(tag, 'name'), await holderOf(tag, 'index')]).toEqual([204, ben])
  },
)
