import { expect, test } from 'vitest'
import { Publisher } from '../../src/client/client.ts'
import type { FlotillaClient, PublishOptions } from '../../src/client/client.ts'
import { realClientDeps } from '../../src/client/client-deps.ts'
import { noAnswer } from '../../src/client/outcome.ts'
import { maxRestingTopics } from '../../src/client/publisher.ts'
import { errors } from '../../src/errors.ts'

test.each([
  ['permission denied', ['ok', 'fail', 'ok'], [1, 2, 2]],
  [errors['key-retired'].text, ['ok', 'ok', 'ok'], [1, 2, 1, 2]],
  [errors['out-of-order'].text, ['ok', 'ok', 'ok'], [1, 2, 1, 2]],
])('if the second message gets "%s", three end as %j, under %j', async (text, kinds, numbers) => {
  const keys: PublishOptions['key'][] = []
  const client = {
    clusterTime: Date.now(),
    publish: async (_topic: string, _content: unknown, { key }: PublishOptions) =>
      keys.push(key) === 2 ? { kind: 'fail', code: 409, text, params: {} } : { kind: 'ok' },
  }
  const publisher = new Publisher(client as unknown as FlotillaClient)
  const outcomes = await Promise.all(['a', 'b', 'c'].map((it) => publisher.publish('slf', it)))
  expect(outcomes.map(({ kind }) => kind)).toEqual(kinds)
  expect(keys.map((key) => key?.n)).toEqual(numbers)
  expect(keys[2]?.producer !== keys[1]?.producer).toBe(numbers[2] === 1)
})

test('a message that is refused for the moment is not overtaken by the next', async () => {
  const sent: unknown[] = []
  const client = {
    clusterTime: Date.now(),
    publish: async (_topic: string, content: unknown) =>
      sent.push(content) === 1 ? { kind: 'fail', code: 503 } : { kind: 'ok' },
  }
  const publisher = new Publisher(client as unknown as FlotillaClient)
  await Promise.all(['a', 'b'].map((it) => publisher.publish('slf', it)))
  expect(sent).toEqual(['a', 'a', 'b'])
})

test('a message that is no JSON does not take the next ones with it', async () => {
  const client = {
    clusterTime: Date.now(),
    publish: async (_topic: string, content: unknown) => ({
      kind: 'ok',
      text: JSON.stringify(content),
    }),
  }
  const publisher = new Publisher(client as unknown as FlotillaClient)
  await expect(publisher.publish('slf', 1n)).rejects.toThrow(TypeError)
  expect(await publisher.publish('slf', 'two')).toMatchObject({ kind: 'ok' })
})

test('of the topics in which nothing is under way, the one that has rested longest is forgotten', async () => {
  const keys = new Map<string, PublishOptions['key']>()
  let answer = (): void => {}
  const client = {
    clusterTime: Date.now(),
    publish: async (topic: string, content: unknown, { key }: PublishOptions) => {
      keys.set(topic, key)
      if (content === 'slow') await new Promise<void>((resolve) => (answer = resolve))
      return { kind: 'ok', text: 'accepted' }
    },
  }
  const publisher = new Publisher(client as unknown as FlotillaClient)
  const first = publisher.publish('busy', 'x')
  void publisher.publish('busy', 'slow')
  await first
  for (const topic of ['often', 'once', 'often']) await publisher.publish(topic, 'x')
  for (let n = 1; n < maxRestingTopics; n++) await publisher.publish(`other ${n}`, 'x')
  for (const topic of ['often', 'once']) await publisher.publish(topic, 'x')
  answer()
  await publisher.publish('busy', 'x')
  expect(['busy', 'often', 'once'].map((topic) => keys.get(topic)?.n)).toEqual([3, 3, 1])
})

const stored = { kind: 'ok', code: 202, text: 'accepted' } as const

test.for([
  [
    'in an outage the time of a message runs while it waits',
    noAnswer('timeout'),
    30_000,
    ['unknown', 'fail', 'fail'],
  ],
  ['a queue that moves takes as long as it needs', stored, 60_000, ['ok', 'ok', 'ok']],
] as const)('%s', async ([, outcome, tookMs, kinds]) => {
  let now = 0
  const client = {
    clusterTime: Date.now(),
    publish: async (_topic: string, _content: unknown, { timeoutMs = 0 }: PublishOptions) => {
      now += outcome === stored ? 20_000 : timeoutMs
      return outcome
    },
  }
  const publisher = new Publisher(client as unknown as FlotillaClient, {
    ...realClientDeps,
    clock: { now: () => Date.now(), monotonic: () => now },
    timers: {
      ...realClientDeps.timers,
      after: (_ms, task) => realClientDeps.timers.after(0, task),
    },
  })
  const outcomes = await Promise.all(['a', 'b', 'c'].map((it) => publisher.publish('slf', it)))
  expect([now, outcomes.map(({ kind }) => kind)]).toEqual([tookMs, kinds])
})
