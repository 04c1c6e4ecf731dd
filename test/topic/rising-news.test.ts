import { expect, test } from 'vitest'
import { maxHoldMs } from '../../src/edge/held-news.ts'
import { meTopic } from '../../src/ids/topic-name.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import { proxyWorld, uid } from './proxy-world.ts'
import { Client } from './world.ts'

// Stock apps take the last `{pres msg}` for the last message of its topic. So its numbers must never fall.

/** The app is on node 3, and takes what is kept for it in its order. */
async function scene() {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, 2)
  const [admin, member] = [clients[0]!, clients[1]!]
  const app = new Client(world, 3, member.uid, 'app')
  const write = (count = 1) => {
    for (let left = count; left > 0; left--) admin.publish(group, 'hello')
    return world.settle()
  }
  /** Such messages wait until the result is called. */
  const hold = (isHeld: (message: TopicMessage) => boolean) => {
    const [post, held] = [world.post.bind(world), [] as (() => void)[]]
    let holds = true
    world.post = (from, to, m) =>
      holds && isHeld(m) ? held.push(() => post(from, to, m)) > 0 : post(from, to, m)
    return () => {
      expect(held).not.toEqual([])
      holds = false
      for (const send of held) send()
      return world.settle()
    }
  }
  const told = (): number[] =>
    [...app.got, ...app.kept.map(([, frame]) => frame)].flatMap(({ pres }) =>
      pres?.what === 'msg' ? pres.seq : [],
    )
  return { world, admin, app, me: meTopic(app.uid), write, hold, told }
}

test('the news of a turn to pull does not overtake news that waits for a list', async () => {
  const { world, app, me, write, hold, told } = await scene()
  await app.me()
  const letGo = hold((m) => m[0] === topicKinds.entityRequest && m[3].kind === 'row')
  app.send(me, { kind: 'get', query: { what: ['sub'] } })
  await write()
  await app.sub(group)
  app.isSlow = true
  await write()
  await letGo()
  await world.settle(maxHoldMs) // the list waits for the slow client
  expect(told().slice(0, 2)).toEqual([1, 2])
})

test('nor does it follow that of later messages, which came while the session entered', async () => {
  const { app, write, hold, told } = await scene()
  await app.me()
  const letGo = hold((m) => m[0] === topicKinds.answer)
  app.send(group, { kind: 'sub' })
  await write(2)
  app.isSlow = true
  await letGo()
  expect(told()).toEqual([1, 2])
})

test('who may not read does not learn from a turn to pull who has written', async () => {
  const { admin, app, write, told } = await scene()
  await admin.ask(group, { kind: 'set', sub: { user: app.uid, mode: 'JWP' } })
  await app.me()
  await app.sub(group)
  app.isSlow = true
  await write()
  expect(told()).toEqual([])
})

test('a message from before the watch is not told behind a later one', async () => {
  const { app, me, write, hold, told } = await scene()
  const watch = hold((m) => m[0] === topicKinds.watch)
  app.send(me, { kind: 'sub' })
  await write()
  const page = hold((m) => m[0] === topicKinds.page)
  await watch()
  await write()
  await page()
  expect(told()).toEqual([2])
})

test('nor ahead of the stream, which would tell earlier ones behind it: the stream catches up', () => {
  const { proxy, asked } = proxyWorld()
  proxy.watch([uid, ''])
  proxy.watched(1, 9, [])
  const message = { from: uid, ts: 0, head: null, content: '1', skipSid: '' }
  proxy.tellNews(uid, { kind: 'data', seq: 11, ...message })
  expect(asked).toEqual([[11, 12]])
})
