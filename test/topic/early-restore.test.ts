import { expect, test } from 'vitest'
import type { TopicFacts } from '../../src/chat/admin-views.ts'
import { Scene, group } from '../conformance/topic.ts'
import { pass, truthOf } from './drawn-links.ts'
import { LateLinks } from './late-links.ts'
import { Operator, backUp, whenDone } from './operator.ts'

test('an account does not come back before its topics have heard of the deletion', async () => {
  const { world, uids } = await Scene.make({ nodes: 3, owner: 1, place: () => 1 }, 2)
  const owner = uids[0]!
  const backup = await backUp(world)
  const late = new LateLinks(world)
  world.groupOf(group).elect(2)
  await pass(world, 100)
  late.hold(1, 2)
  const operator = new Operator(world, 3)
  const restore = () =>
    whenDone(
      world,
      operator.restoreUser(backup, owner).then(() => 'done', String),
    )
  await whenDone(world, operator.people.deleteUser(owner, false, { admin: 'root' }))
  expect(await restore()).toBe('Error: queue-full')
  late.release(1, 2)
  await pass(world, 200)
  expect(await restore()).toBe('done')
  expect(await truthOf<TopicFacts>(world, group, { kind: 'topic' })).toMatchObject({ owner })
})
