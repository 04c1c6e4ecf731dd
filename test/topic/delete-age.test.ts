import { expect, test } from 'vitest'
import { p2pName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { account, Client, World } from './world.ts'

test('the times in the rows of messages say which may be deleted for everybody, also to the next owner', async () => {
  const world = await new World(3, 10_000_000, 1).start(1)
  const [anna, ben] = [1, 2].map((n) => new Client(world, 2, userIdFromHalves(1, n), `s${n}`)) as [
    Client,
    Client,
  ]
  for (const { uid, sid } of [anna, ben]) await account(world, 2, uid, `user${sid}`)
  const chat = p2pName(anna.uid, ben.uid)
  for (const client of [anna, ben]) await client.sub(chat)
  for (const pauseS of [100, 5, 595, 0]) {
    anna.publish(chat, `${pauseS}`)
    await world.settle(0)
    world.time.advance(pauseS * 1_000)
  }
  world.groups[1]!.elect(3)
  await world.settle()
  const remove = (low: number, hi: number) =>
    anna.ask(chat, { kind: 'del', what: 'msg', hard: true, delseq: [{ low, hi }] })
  // The limit is 600 s. The second is a little older, the third five seconds younger.
  expect((await remove(2, 3)).code).toBe(403)
  expect((await remove(1, 5)).code).toBe(200)
  expect(ben.pres('del').map(({ delseq }) => delseq)).toEqual([[{ low: 3, hi: 5 }]])
  expect((await remove(3, 4)).code).toBe(200)
  // Only old ones are left of these, and others go on seeing them.
  expect((await remove(1, 5)).code).toBe(403)
})
