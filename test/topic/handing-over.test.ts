import { expect, test } from 'vitest'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { LateLinks } from './late-links.ts'
import { account, Client, World } from './world.ts'

const annId = userIdFromHalves(1, 1)

/** Node 1 owns all, and Ann is online there. It stops, and sends her away when it has handed over. */
async function stopping(successor: number | null) {
  const world = await new World(2).start(1)
  await account(world, 1, annId, 'ann')
  const ann = new Client(world, 1, annId, 'a')
  await ann.me()
  const links = new LateLinks(world)
  links.hold(2, 1)
  const passOn = async (): Promise<void> => {
    if (successor !== null) for (const group of world.groups.slice(1)) group.elect(successor)
  }
  void world
    .node(1)
    .topics.handOver(passOn)
    .then(() => ann.gone())
  return { world, ann, links }
}

test('who is sent away by a node that stops gets a last seen, also if the new owner speaks late', async () => {
  const { world, links } = await stopping(2)
  await world.settle(100)
  links.release(2, 1)
  await world.settle()
  const facts = world.node(2).hub.ask(annId, { kind: 'account' })
  await world.settle()
  expect(await facts).toMatchObject({ seen: expect.toSatisfy((when: number) => when > 0) })
})

test.for([
  ['half a second for an owner that stays silent', 2, 520],
  ['not at all if it keeps its partitions', null, 0],
] as const)('it waits %s', async ([, successor, ms]) => {
  const { world, ann } = await stopping(successor)
  await world.settle(ms)
  expect(ann.hasEnded).toBe(true)
})
