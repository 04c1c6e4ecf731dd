import { topicKinds } from '../../src/wire/topic-messages.ts'
import { group } from '../conformance/topic.ts'
import type { Client, World } from './world.ts'

/** Holds back the messages of this kind to a node. Call the result to let them go. */
export function holdBack(world: World, kind: number, node = 2): () => void {
  const post = world.post.bind(world)
  let held: (() => void)[] | null = []
  world.post = (from, to, m) =>
    held !== null && to === node && m[0] === kind
      ? held.push(() => post(from, to, m)) > 0
      : post(from, to, m)
  return () => {
    for (const go of held ?? []) go()
    held = null
  }
}

/** Node 2 misses a message, and the page with it is late. Call the result to let that come. */
export async function missOne(world: World, writer: Client): Promise<() => void> {
  world.cut.add('1 2')
  writer.publish(group, 'lost')
  await world.settle()
  world.cut.clear()
  const letGo = holdBack(world, topicKinds.page)
  writer.publish(group, 'next')
  return letGo
}
