import { expect, test } from 'vitest'
import { maxWatchCalls } from '../../src/edge/watch-calls.ts'
import { grpTopic, meTopic } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { account, Client, World } from './world.ts'

const upTo = (n: number) => Array.from({ length: n }, (_, i) => i + 1)

test('a partition without an owner holds up no watches in others, and its next owner hears of its own', async () => {
  const world = await new World(3).start(1)
  const down = world.groups[1]!
  const isDown = (name: string): boolean => world.groupOf(name) === down
  const [anna, ben, bot] = upTo(30)
    .map((n) => userIdFromHalves(3, n))
    .filter((uid) => !isDown(uid))
  const groups = upTo(5 * maxWatchCalls).map((n) => grpTopic(9, n))
  const [near, far] = [groups.find((it) => !isDown(it))!, groups.find(isDown)!]
  for (const uid of [anna!, ben!, bot!]) await account(world, 1, uid, uid)
  const [a, b] = [new Client(world, 1, anna!, 'sa'), new Client(world, 2, ben!, 'sb')]
  for (const group of [near, far]) {
    await a.sub(group, { create: 'grp' })
    await b.sub(group)
  }
  b.gone()
  down.elect(3)
  await world.settle()
  world.kill(3)

  // The list of the bot stands for those of many users. It leaves before the partition is back.
  const post = world.post.bind(world)
  const crowd = groups.filter(isDown)
  expect(crowd.length).toBeGreaterThan(maxWatchCalls)
  world.post = (from, to, m) =>
    m[0] === topicKinds.entityRequest && m[2] === bot && m[3].kind === 'list'
      ? post(to, from, [topicKinds.entityResponse, m[1], crowd])
      : post(from, to, m)
  const many = new Client(world, 2, bot!, 'bot')
  many.send(meTopic(bot!), { kind: 'sub' })
  await world.settle()

  const onMe = new Client(world, 2, ben!, 'on-me')
  onMe.send(meTopic(ben!), { kind: 'sub' })
  await world.settle()
  a.publish(near, 'hello')
  await world.settle(2_500)
  expect(onMe.pres('msg').map(({ src }) => src)).toEqual([near])

  many.gone()
  a.publish(far, 'hello')
  down.elect(1)
  await world.settle(1_000)
  expect(new Set(onMe.pres('msg').map(({ src }) => src))).toEqual(new Set([near, far]))
}, 60_000)
