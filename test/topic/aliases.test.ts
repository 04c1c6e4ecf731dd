import { expect, test } from 'vitest'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { fndTopic, grpTopic, meTopic } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { group, Scene } from '../conformance/topic.ts'
import { account } from './world.ts'

/** The client is on node 2; of all partitions but the name's the owner is node 1. */
const spread = { nodes: 3, owner: 1, place: () => 2 }
const alias = 'alias:team1'

test('an alias that was given up and taken again is not lost when the name hears of it late', async () => {
  const scene = await Scene.make(spread, 1)
  const { world } = scene
  const a = scene.client(0)
  const line = world.groupOf(`nam:${alias}`)
  expect(line).not.toBe(world.groupOf(group))
  line.elect(3)
  await world.settle()
  const set = (topic: typeof group, tags: string[]) => a.ask(topic, { kind: 'set', tags })
  expect(await set(group, [alias])).toMatchObject({ code: 200 })
  world.cut.add('1 3')
  expect(await set(group, ['other'])).toMatchObject({ code: 200 })
  expect(await set(group, [alias])).toMatchObject({ code: 200 })
  world.cut.delete('1 3')
  await world.settle(6_000)
  const rival = grpTopic(77, 99)
  expect(await a.sub(rival, { create: 'grp' }, 'new2')).toMatchObject({ code: 200 })
  expect(await set(rival, [alias])).toMatchObject({ code: 409 })
  expect(await set(group, ['other'])).toMatchObject({ code: 200 })
  expect(await set(rival, [alias])).toMatchObject({ code: 200 })
})

test('an owner that goes when the name is taken already leaves it open what became of the request', async () => {
  const scene = await Scene.make(spread, 1)
  const { world } = scene
  const a = scene.client(0)
  const line = world.groupOf(`nam:${alias}`)
  line.elect(3)
  await world.settle()
  world.cut.add('2 3')
  const id = a.send(group, { kind: 'set', tags: [alias] })
  await world.settle(50)
  world.kill(1)
  world.cut.delete('2 3')
  await world.settle(10_000)
  // Everybody can see that the name is the group's: a 503 would say that nothing was done.
  expect(a.answer(id)).toMatchObject({ code: 504, params: { error: 'no-answer' } })
})

test('an alias that was claimed and never used goes to the next one who asks, unless a restore has claimed it', async () => {
  const scene = await Scene.make(spread, 1)
  const { world } = scene
  const a = scene.client(0)
  const ask = async (entity: string, request: EntityRequest) => {
    const answer = world.node(2).hub.ask(entity, request)
    await world.settle()
    return answer
  }
  const [living, deleted, unmade] = [grpTopic(77, 1), grpTopic(77, 2), grpTopic(77, 3)]
  const [user, closed] = [userIdFromHalves(77, 4), userIdFromHalves(77, 5)]
  for (const topic of [living, deleted]) await a.sub(topic, { create: 'grp' }, 'new')
  for (const uid of [user, closed]) await account(world, 1, uid, uid)
  await a.ask(deleted, { kind: 'del', what: 'topic', hard: true })
  await ask(closed, { kind: 'close', admin: 'test' })
  const fnd = fndTopic(a.uid)
  await a.sub(fnd)
  const take = async (
    tag: string,
    claim: { holder: TopicName; epoch: number; restores?: true },
  ) => {
    expect(await ask(`nam:${tag}`, { kind: 'name-claim', ...claim })).toBe('ok')
    await a.ask(fnd, { kind: 'set', desc: { public: tag } })
    expect(await a.ask(fnd, { kind: 'get', query: { what: ['tags'] } })).toMatchObject({
      code: 204,
    })
    return (await a.ask(group, { kind: 'set', tags: [tag] })).code
  }
  for (const [i, holder] of [living, unmade, meTopic(user)].entries())
    expect(await take(`alias:left${i}`, { holder, epoch: 0 }), holder).toBe(200)
  for (const [i, holder] of [deleted, meTopic(closed)].entries())
    expect(await take(`alias:gone${i}`, { holder, epoch: 9 }), holder).toBe(200)
  expect(await take('alias:back', { holder: deleted, epoch: 1, restores: true })).toBe(409)

  // The requests that had claimed them arrive after all, at an owner that has only the rows.
  expect(await a.ask(group, { kind: 'set', tags: ['alias:left1'] })).toMatchObject({ code: 200 })
  world.groupOf(unmade).elect(3)
  await world.settle(1_000)
  const late = { tags: ['alias:left1'], claimed: { tags: ['alias:left1'], epoch: 0 } }
  expect(await a.sub(unmade, { create: 'grp', ...late }, 'new')).toMatchObject({ code: 409 })
  expect(await a.ask(living, { kind: 'set', ...late })).toMatchObject({ code: 409 })
})

test('of those who ask for an alias at the same moment, one gets it', async () => {
  const scene = await Scene.make(spread, 1)
  const a = scene.client(0)
  const ids = [1, 2, 3, 4].map((n) =>
    a.send(grpTopic(77, n), { kind: 'sub', create: 'grp', tags: [alias] }),
  )
  await scene.world.settle(1_000)
  expect(ids.map((id) => a.answer(id).code).sort((x, y) => x - y)).toEqual([200, 409, 409, 409])
})
