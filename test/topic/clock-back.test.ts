import { expect, test } from 'vitest'
import { makeProducerId } from '../../src/ids/producer-id.ts'
import { grpTopic, meTopic } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { pass } from './drawn-links.ts'
import { account, Client, World } from './world.ts'

const anna = userIdFromHalves(1, 1)
const group = grpTopic(6, 1)

test.each([
  ['private', meTopic(anna)],
  ['private', group],
  ['public', group],
])('`ims` finds each change of %s in %s after the clock went back', async (column, topic) => {
  const world = await new World(1, 60_000, 1).start(1)
  await account(world, 1, anna, 'anna')
  const app = new Client(world, 1, anna, makeProducerId(world.time.now(), 1))
  await app.me()
  await app.sub(group, { create: 'grp' }, 'new')
  const now = world.time.now.bind(world.time)
  let ims = 0
  for (const backMs of [0, 1_500, 1_500, 1_500]) {
    world.time.now = () => now() - backMs
    const value = `after ${ims}`
    await app.ask(topic, { kind: 'set', desc: { [column]: value } })
    const query = { what: ['desc'], desc: { ims } } as const
    const { desc } = await app.ask(topic, { kind: 'get', query })
    expect(desc[column]).toBe(value)
    ims = Date.parse(desc.updated)
    await pass(world, 100)
  }
})
