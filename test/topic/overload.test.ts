import { afterEach, describe, expect, test, vi } from 'vitest'
import { maxHeldMs } from '../../src/edge/publish-line.ts'
import { maxUnusedWindowMs } from '../../src/edge/publish-window.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import { RuleEnv } from '../../src/partition/evaluation.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { account, Client, World } from './world.ts'

const [anna, ben] = [userIdFromHalves(1, 1), userIdFromHalves(1, 2)]
const groupOf = (i: number) => grpTopic(6, i + 1)

afterEach(() => void vi.restoreAllMocks())

/** Node 1 owns everything. Each of Anna's sessions on node 2 has a group of its own. */
async function scene(sessions: number) {
  const world = await new World(2).start(1)
  await account(world, 1, anna, 'anna')
  const writers = Array.from({ length: sessions }, (_, i) => new Client(world, 2, anna, `a${i}`))
  for (const [i, writer] of writers.entries())
    writer.send(groupOf(i), { kind: 'sub', create: 'grp' })
  await world.settle(500)
  return { world, writers }
}

test.for([2, 5])(
  'an owner that is offered %i times what it can do goes on at its capacity',
  async (times) => {
    const [evaluationMs, sessions, slices, settled] = [30, 20, 600, 300]
    const { world, writers } = await scene(sessions)
    await account(world, 1, ben, 'ben')
    const light = new Client(world, 2, ben, 'b')
    await light.sub(groupOf(sessions), { create: 'grp' }, 'new')
    const at = Reflect.get(RuleEnv.prototype, 'at')
    const spy = vi.spyOn(RuleEnv.prototype, 'at').mockImplementation(function (
      this: RuleEnv,
      ...args
    ) {
      world.time.work(evaluationMs)
      return at.apply(this, args)
    })
    const began = world.time.now()
    const sent: { writer: Client; id: string; isSettled: boolean }[] = []
    const lightIds: string[] = []
    for (let slice = 0; slice < slices; slice = (world.time.now() - began) / evaluationMs) {
      while (sent.length <= slice * times) {
        const i = sent.length % sessions
        const id = writers[i]!.publish(groupOf(i), `${sent.length}`)
        sent.push({ writer: writers[i]!, id, isSettled: slice >= settled })
      }
      if (slice > settled + 50 * lightIds.length)
        lightIds.push(light.publish(groupOf(sessions), 'hi'))
      for (let i = 0; i < 3; i++) await Promise.resolve(world.time.advance(0))
      world.time.advance(1)
    }
    spy.mockRestore()
    await world.settle(limits.requestDeadlineMs)

    const answers = sent.filter((it) => it.isSettled).map(({ writer, id }) => writer.answer(id))
    expect(answers.filter(({ code }) => code === 202).length).toBeGreaterThan(
      0.9 * (slices - settled),
    )
    expect(new Set(answers.map((it) => it.params.error ?? it.code))).toEqual(
      new Set([202, 'queue-full']),
    )
    expect(new Set(lightIds.map((id) => light.answer(id).code))).toEqual(new Set([202]))
    // Each message has its place in the order of sending, and none that was refused has one.
    for (const writer of writers) {
      let [least, most] = [1, 1]
      for (const { id } of sent.filter((it) => it.writer === writer)) {
        const { code, params } = writer.answer(id)
        if (code === 504) most++
        if (code !== 202) continue
        expect(params.seq).toSatisfy((seq: number) => seq >= least && seq <= most)
        least = most = params.seq + 1
      }
    }
  },
)

test.for([
  ['is refused, too', false, [503, 503]],
  ['is sent again if an earlier owner may have stored it', true, [504, 202]],
] as const)('a publish behind one that was refused late %s', async ([, hasNewOwner, codes]) => {
  const { world, writers } = await scene(1)
  const [writer, partition] = [writers[0]!, world.groupOf(groupOf(0))]
  const post = vi.spyOn(world, 'post')
  world.cut.add('2 1')
  const ids = ['a', 'b'].map((text) => writer.publish(groupOf(0), text))
  if (hasNewOwner) partition.elect(1)
  await world.settle(limits.maxWaitAtOwnerMs)
  world.cut.clear()
  const publishes = post.mock.calls.map(([, , m]) => m).filter((m) => m[0] === topicKinds.publish)
  const [a, b] = publishes.slice(-2)
  world.post(1, 2, [topicKinds.refused, a![1], 'queue-full', 1, partition.term])
  world.post(2, 1, b!)
  await world.settle()
  expect(ids.map((id) => writer.answer(id).code)).toEqual(codes)
})

describe('after the owner has refused one publish of a burst', () => {
  const group = groupOf(0)

  /** `b` is stored as message 1. From then on nothing commits until `finish`. */
  async function refused() {
    const { world, writers } = await scene(1)
    const writer = writers[0]!
    const reader = new Client(world, 1, anna, 'reader')
    await reader.sub(group)
    const partition = world.groupOf(group)
    const post = vi.spyOn(world, 'post').mockImplementationOnce((_from, _to, [, call]) => {
      const refusal = [topicKinds.refused, call as number, 'queue-full', 1, partition.term] as const
      world.time.soon(() => world.node(2).topics.receive(1, refusal))
      return true
    })
    const burst = (...texts: string[]) => texts.map((text) => writer.publish(group, text))
    const codes = (ids: string[]) => ids.map((id) => writer.answer(id)?.code)
    const first = burst('a', 'b')
    await world.settle()
    expect(codes(first)).toEqual([503, 202])
    partition.commits = false
    post.mockClear()
    const finish = async () => {
      partition.commits = true
      partition.commit()
      await world.settle()
      return reader
        .data(group)
        .map(([, text]) => text)
        .join('')
    }
    const posted = () => post.mock.calls.filter(([, , m]) => m[0] === topicKinds.publish).length
    return { world, writer, partition, burst, codes, finish, post, posted }
  }

  test('the next go one at a time, and more as answers come quickly', async () => {
    const { partition, burst, finish, posted } = await refused()
    burst('c', 'd', 'e')
    expect(posted()).toBe(1)
    expect(await finish()).toBe('bcde')
    partition.commits = false
    burst('f', 'g', 'h')
    expect(posted()).toBe(6)
  })

  test('those that have waited too long are refused, and leave no hole', async () => {
    const { world, burst, codes, finish } = await refused()
    const ids = burst('c', 'd')
    await world.settle(maxHeldMs)
    await finish()
    ids.push(...burst('e'))
    expect(await finish()).toBe('bce')
    expect(codes(ids)).toEqual([202, 503, 202])
  })

  test('the owner gets them before it hears that their session has gone', async () => {
    const { world, writer, burst, post } = await refused()
    burst('c', 'd')
    writer.gone()
    await world.settle()
    const { publish, dropped } = topicKinds
    const kinds = post.mock.calls.map(([, , m]) => m[0])
    expect(kinds.filter((it) => it === publish || it === dropped)).toEqual([
      publish,
      publish,
      dropped,
    ])
  })

  test('a slow answer before them does not get them refused when the session leaves', async () => {
    const { world, writer, burst, finish } = await refused()
    burst('c')
    await world.settle(maxHeldMs)
    await finish()
    burst('d', 'e')
    writer.send(group, { kind: 'leave', unsub: false })
    expect(await finish()).toBe('bcde')
  })

  test.for([
    ['stays after a short pause', maxUnusedWindowMs / 2, [202, 503, 503]],
    [
      'ends with a long pause, so a later failover refuses nothing',
      maxUnusedWindowMs,
      [202, 202, 202],
    ],
  ] as const)('the window %s', async ([, pauseMs, expected]) => {
    const { world, partition, burst, codes, finish } = await refused()
    await world.settle(pauseMs)
    const ids = burst('c', 'd', 'e')
    await world.settle(maxHeldMs)
    partition.elect(2)
    await finish()
    expect(codes(ids)).toEqual(expected)
  })

  test.for([600, 1_000, 1_600])('commits of %i ms do not keep a bridge slow', async (commitMs) => {
    const { world, partition, burst, codes } = await refused()
    let open: string[] = []
    let stored = 0
    for (let round = 0; round < 8; round++) {
      open.push(...burst(...Array.from({ length: 16 - open.length }, () => 'x')))
      await world.settle(commitMs)
      partition.commits = true
      partition.commit()
      partition.commits = false
      await world.settle(0)
      stored = codes(open).filter((code) => code === 202).length
      open = open.filter((id) => codes([id])[0] === undefined)
    }
    expect(stored).toBe(16)
  })

  test('nor do they if commits were quick when the window began', async () => {
    const { world, partition, burst, codes, finish } = await refused()
    burst('quick')
    await finish()
    let ids: string[] = []
    for (let round = 0; round < 10; round++) {
      partition.commits = false
      ids = burst('x', 'y', 'z')
      await world.settle(1_200)
      await finish()
    }
    expect(codes(ids)).toEqual([202, 202, 202])
  })

  test('all have their answers by the deadline if the owner stays silent', async () => {
    const { world, burst, codes } = await refused()
    const ids = burst('c', 'd')
    await world.settle(limits.requestDeadlineMs)
    expect(codes(ids)).toEqual([504, 503])
  })

  test('they keep their order when the owner changes', async () => {
    const { world, partition, burst, finish } = await refused()
    burst('c', 'd', 'e')
    await world.settle()
    partition.elect(2)
    expect(await finish()).toBe('bcde')
  })

  test('requests behind them and a publish with a key keep their order when all are refused', async () => {
    const { world, writer, burst, codes, post } = await refused()
    const body = { hash: 1, head: null, content: '"k"', noecho: true }
    const ids = burst('c', 'd', 'e')
    ids.push(writer.send(group, { kind: 'pub', producer: 'own', n: 1, ...body }))
    const commands = ['first', 'second'].map(
      (fn) => ({ kind: 'set', desc: { public: { fn } } }) as const,
    )
    for (const command of commands) writer.send(group, command)
    await world.settle(limits.requestDeadlineMs)
    expect(codes(ids)).toEqual([504, 503, 503, 503])
    const requests = post.mock.calls.map(([, , m]) => m).filter((m) => m[0] === topicKinds.request)
    expect(requests.map((m) => m[4])).toEqual(commands)
  })

  test.for<[string, (writer: Client) => unknown, string, number]>([
    ['leaving', (writer) => writer.send(group, { kind: 'leave', unsub: false }), 'bcd', 2],
    ['the end of the session', (writer) => writer.gone(), 'bcd', 2],
    [
      'a publish with a key',
      (writer) => {
        const body = { hash: 1, head: null, content: '"k"', noecho: true }
        writer.send(group, { kind: 'pub', producer: 'own', n: 1, ...body })
      },
      'bcdk',
      1, // it waits for its turn
    ],
  ])('%s does not overtake those that wait', async ([, act, stored, sent]) => {
    const { writer, burst, finish, posted } = await refused()
    burst('c', 'd')
    act(writer)
    expect(posted()).toBe(sent)
    expect(await finish()).toBe(stored)
  })
})

test('a change that has taken long is answered in time, although its facts are still on their way', async () => {
  const { world, writers } = await scene(1)
  const post = world.post.bind(world)
  world.post = (from, to, m) => m[0] === topicKinds.outbox || post(from, to, m)
  const partition = world.groupOf(groupOf(1))
  partition.commits = false
  const id = writers[0]!.send(groupOf(1), { kind: 'sub', create: 'grp' })
  await world.settle(limits.maxWaitAtOwnerMs)
  partition.commits = true
  partition.commit()
  await world.settle(limits.requestDeadlineMs - limits.maxWaitAtOwnerMs)
  expect(writers[0]!.answer(id).code).toBe(200)
})
