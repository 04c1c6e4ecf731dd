import { expect, test } from 'vitest'
import { PresentMembers } from '../../src/edge/present-members.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import { LateLinks } from './late-links.ts'
import { Client } from './world.ts'

// Who has a group open, as a session sees it that is the first of its node there.

const leave = { kind: 'leave', unsub: false } as const
const enter = { kind: 'sub', get: { what: ['sub'] } } as const

/** Ann and a third member are on node 1, which owns the group. Ben is on node 3. */
async function scene() {
  const { world, clients } = await Scene.make(
    { nodes: 3, owner: 1, place: (i) => (i === 1 ? 3 : 1) },
    3,
  )
  const [ann, ben] = [clients[0]!, clients[1]!]
  /** What Ben was told of Ann, by lists and by news. */
  const isOnline = (): boolean[] =>
    ben.got.flatMap(({ meta, pres }) => {
      const row = meta?.sub?.find(({ user }: { user: string }) => user === ann.uid)
      if (row !== undefined) return [row.online === true]
      return pres?.src === ann.uid && pres.what !== 'acs' ? [pres.what === 'on'] : []
    })
  return { world, ann, ben, isOnline }
}

test('who was online in its list and has gone with the owner is told as gone, also if the first news were lost', async () => {
  const { world, ben, isOnline } = await scene()
  await ben.ask(group, leave)
  const post = world.post.bind(world)
  world.post = (from, to, m) => (from === 1 && m[0] === topicKinds.events) || post(from, to, m)
  ben.send(group, enter)
  await world.settle()
  world.kill(1)
  for (const each of world.groups.slice(1)) each.elect(2)
  await world.settle(2_000)
  expect(isOnline()).toEqual([true, false])
})

test.for([
  ['off', leave, enter, true],
  ['on', enter, leave, false],
] as const)('an `%s` from its stay before is not the last word', async ([, first, then, last]) => {
  const { world, ann, ben, isOnline } = await scene()
  const links = new LateLinks(world)
  const annDoes = (command: typeof first) => (ann.send(group, command), world.settle(1_200))
  await annDoes(then)
  links.hold(1, 3)
  await annDoes(first)
  await ben.ask(group, leave)
  await world.settle(0)
  await annDoes(then)
  ben.send(group, enter)
  links.release(1, 3)
  await world.settle()
  expect(isOnline().at(-1)).toBe(last)
})

test('a node where nobody has the group open keeps no note of who comes and goes', () => {
  const present = new PresentMembers()
  const [came, went] = ['usrA' as UserId, 'usrB' as UserId]
  const news = { kind: 'pres', to: 'attached', needs: 0, anyOf: 0 } as const
  present.follow({ ...news, what: 'on', src: came }, false)
  present.follow({ ...news, what: 'off', src: went }, false)
  expect(present.compare([went], true)).toEqual([])
})

test('who comes just after a change of owner makes nobody go whom a node has yet to report', async () => {
  const { world, ben, isOnline } = await scene()
  const links = new LateLinks(world)
  ben.got.length = 0
  links.hold(1, 2)
  world.groupOf(group).elect(2)
  await world.settle(50)
  await new Client(world, 2, ben.uid, 'phone').sub(group)
  links.release(1, 2)
  await world.settle(2_000)
  expect(isOnline()).toEqual([])
})
