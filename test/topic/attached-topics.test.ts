import { expect, test } from 'vitest'
import { AttachedTopics, ownTopics } from '../../src/edge/attached-topics.ts'
import type { Subscriber } from '../../src/edge/topics.ts'
import { uncountedTopics, watchBytes } from '../../src/edge/watch-costs.ts'
import { grpTopic, meTopic } from '../../src/ids/topic-name.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { anna, ben } from '../chat/world.ts'
import { group, Scene } from '../conformance/topic.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { Gate, GoimLine } from './drawn-phones.ts'

/** The share is twice that: room for 20 counted attachments, and for 10 of one user. */
const longAnswerBytes = 10 * watchBytes
const groups = Array.from({ length: uncountedTopics + ownTopics + 30 }, (_, n) =>
  grpTopic(9, n + 1),
)

/** A user whose sessions have all that there is room for. The first of `others` has one attachment that counts. */
async function crowded() {
  const { world, clients } = await Scene.make(
    { nodes: 1, owner: 1, place: () => 1, longAnswerBytes },
    1,
  )
  const user = clients[0]!
  const made = groups.slice(3, 3 + ownTopics + 9)
  for (const topic of made) await user.sub(topic, { create: 'grp' })
  const counted = Array.from({ length: 10 + uncountedTopics / 10 - 1 }, (_, n) => (n < 10 ? 1 : 10))
  const others = counted.map((count, n) => {
    const other = user.beside(`other${n}`)
    for (const topic of [group, ...made].slice(0, ownTopics + count))
      other.send(topic, { kind: 'sub' })
    return other
  })
  await world.settle()
  return { world, user, others }
}

test('P10: the sessions of a user together attach only while there is room, and each way out gives it back', async () => {
  const { world, user, others } = await crowded()
  const [a, b, c] = [groups[0]!, groups[1]!, groups[2]!]
  const make = async (topic: typeof a) => (await user.sub(topic, { create: 'grp' })).code
  expect(await user.sub(a, { create: 'grp' })).toMatchObject({
    code: 503,
    params: { reason: expect.stringContaining('{leave}') },
  })
  expect((await user.sub(group)).code).toBe(200) // it is attached already

  others[0]!.gone()
  expect([(await user.sub(a)).code, await make(a), await make(b)]).toEqual([404, 200, 503])
  await user.ask(a, { kind: 'leave', unsub: false })
  expect([await make(b), await make(c)]).toEqual([200, 503])
  await user.ask(b, { kind: 'del', what: 'topic', hard: true })
  await world.settle()
  expect([await make(c), await make(a), (await user.me()).code]).toEqual([200, 503, 200])
})

test('visitors of goim who share a user get into their room, whatever its other sessions hold', async () => {
  const { world, user } = await crowded()
  const visitor = new GoimLine(new Gate(world, 1), user.uid, `grp://${group.slice(3)}`)
  await world.settle()
  user.publish(group, 'welcome')
  await world.settle()
  expect([visitor.isOpen, visitor.shown]).toEqual([true, ['welcome']])
})

const session = (sid: string, uid: typeof anna, change: object = {}) =>
  ({ sid, uid, level: 'auth', principal: { uid }, ...change }) as Subscriber

test.each([
  ['a user takes as much as stays free', {}, [10, 5]],
  ['root has no bound, and takes no room', { level: 'root' }, [30, 10]],
  ['the same for root on behalf of a user', { principal: { uid: ben } }, [30, 10]],
])('%s', (_, change, counted) => {
  const deps = { clock: new VirtualTime(0), logger: silentLogger, metrics: noMetrics }
  const attached = new AttachedTopics({ ...deps, longAnswerBytes })
  const fill = (from: Subscriber): number =>
    groups.filter((topic) => attached.add(from, topic)).length - uncountedTopics - ownTopics
  expect([fill(session('a', anna, change)), fill(session('b', ben))]).toEqual(counted)
  for (const sid of ['a', 'b']) for (const topic of attached.of(sid)) attached.delete(sid, topic)
  expect(fill(session('c', ben))).toBe(10)
})

test('sessions with a room and `me` take nothing of the share, however many they are', () => {
  const deps = { clock: new VirtualTime(0), logger: silentLogger, metrics: noMetrics }
  const attached = new AttachedTopics({ ...deps, longAnswerBytes })
  for (let n = 0; n < 10_000; n++)
    for (const topic of [meTopic(anna), group]) attached.add(session(`${n}`, anna), topic)
  const admitted = groups.filter((topic) => attached.add(session('bot', ben), topic))
  expect(admitted).toHaveLength(ownTopics + uncountedTopics + 10)
})
