import { expect, test } from 'vitest'
import { group, Scene } from '../conformance/topic.ts'
import { pass } from '../topic/drawn-links.ts'
import { Phones } from './phones.ts'

test('the longest grace of presence does not hold up the notices of a new owner', async () => {
  const { world, clients } = await Scene.make({ nodes: 1, owner: 1, place: () => 1 }, 2)
  const [author, away] = [clients[0]!, clients[1]!]
  const phones = new Phones(world, {}, { 'presence-grace-ms': 600_000, 'delivery-keep-s': 60 })
  await phones.register(away, 'phone', 'android')
  await away.ask(group, { kind: 'leave', unsub: false })
  world.node(1).outside.deliveries = phones.sides[0]!.options
  await world.start(1)
  author.publish(group, 'hello')
  await pass(world, 10_000)
  expect(phones.got).toHaveLength(1)
})
