import { afterEach, beforeEach, expect, test } from 'vitest'
import { FlotillaClient, type ClientOptions } from '../../src/client/client.ts'
import { Publisher } from '../../src/client/publisher.ts'
import type { Subscription } from '../../src/client/subscription.ts'
import { realClientDeps } from '../../src/client/client-deps.ts'
import { FakeCluster, type FakeNode } from './fake-server.ts'

/** Coming back with cursors, and what a named 503 means to the library. */
let cluster: FakeCluster
let nodes: FakeNode[]
const clients: FlotillaClient[] = []

beforeEach(async () => {
  cluster = new FakeCluster()
  nodes = [await cluster.start(), await cluster.start()]
})
afterEach(() => {
  for (const client of clients.splice(0)) client.close()
  cluster.stop()
})

async function ready(name: string, options: Partial<ClientOptions> = {}): Promise<FlotillaClient> {
  const client = new FlotillaClient({
    addresses: nodes.map((node) => node.address),
    apiKey: 'key',
    backoff: { minMs: 5, maxMs: 50 },
    requestTimeoutMs: 2_000,
    ...options,
  })
  clients.push(client)
  expect((await client.connect()).kind).toBe('ok')
  await client.createAccount({ login: name, password: 'secret' })
  return client
}

async function until(holds: () => boolean, what: string): Promise<void> {
  const deadline = performance.now() + 15_000
  while (!holds()) {
    if (performance.now() > deadline) throw new Error(`waited for: ${what}`)
    await new Promise((resolve) => setTimeout(resolve, 2))
  }
}

const upTo = (n: number, from = 1) => Array.from({ length: n - from + 1 }, (_, i) => i + from)
const turn = () => new Promise<void>((resolve) => setImmediate(resolve))
const asked = (verb: string) => cluster.log.filter((line) => line.startsWith(verb)).length

test('cut at every point of the stream: each message once, in order, and none asked for', async () => {
  cluster.pace = turn
  const anna = await ready('anna')
  const topics: string[] = []
  for (let i = 0; i < 3; i++) {
    topics.push(((await anna.createGroup(i)).subscription as Subscription).topic)
  }
  const ben = await ready('ben')
  const seen = topics.map((): number[] => [])
  for (const [i, topic] of topics.entries()) {
    await ben.subscribe(topic, { since: 1, data: ({ seq }) => seen[i]?.push(seq) })
  }
  const before = asked('get')
  let n = 0
  for (let round = 0; round < 25; round++) {
    for (let i = 0; i < 20; i++) {
      n++
      for (const topic of topics) cluster.publish(topic, 'x', n)
      if (i === round % 20) for (const node of nodes) node.cut()
      if (i % 7 === 0) await turn()
    }
    if (round % 3 === 0) await until(() => ben.isReady, 'a connection')
  }
  await until(() => seen.every((seqs) => seqs.length === n), 'all of them')
  for (const seqs of seen) expect(seqs).toEqual(upTo(n))
  expect(asked('get')).toBe(before)
})

test('fifty topics come back by fifty requests at once', async () => {
  const anna = await ready('anna')
  const topics: string[] = []
  for (let i = 0; i < 50; i++) {
    topics.push(((await anna.createGroup(i)).subscription as Subscription).topic)
  }
  const ben = await ready('ben')
  let seen = 0
  for (const topic of topics) await ben.subscribe(topic, { data: () => seen++ })
  for (const topic of topics) cluster.publish(topic, 'x', 1)
  await until(() => seen === 50, 'live ones')
  const [subs, gets] = [asked('sub'), asked('get')]
  for (const node of nodes) node.cut()
  for (const topic of topics) cluster.publish(topic, 'x', 2)
  await until(() => seen === 100, 'those in between')
  // 50 of each client: the other one's are only attached.
  await until(() => asked('sub') - subs >= 100, 'all subscriptions')
  expect([asked('sub') - subs, asked('get') - gets]).toEqual([100, 0])
})

test('deleted meanwhile: passed over without asking; a topic that is gone ends', async () => {
  const anna = await ready('anna')
  const { topic } = (await anna.createGroup('g')).subscription as Subscription
  const ben = await ready('ben')
  const seen: number[] = []
  const ended: unknown[] = []
  const { subscription } = await ben.subscribe(topic, {
    data: ({ seq }) => seen.push(seq),
    ended: (why) => ended.push(why),
  })
  cluster.publish(topic, 'x', 1)
  await until(() => seen.length === 1, 'the first')
  const gets = asked('get')
  for (const node of nodes) node.cut()
  for (let n = 2; n <= 30; n++) cluster.publish(topic, 'x', n)
  for (let n = 5; n <= 20; n++) cluster.delete(topic, n)
  await until(() => subscription?.lastSeq === 30, 'the last')
  expect(seen).toEqual([...upTo(4), ...upTo(30, 21)])
  expect(asked('get')).toBe(gets)
  cluster.topics.delete(topic)
  for (const node of nodes) node.cut()
  await until(() => ended.length === 1, 'the end')
  expect(ended).toMatchObject([{ kind: 'fail', code: 404 }])
})

test('a topic that began anew is read from where it stands', async () => {
  const anna = await ready('anna')
  const { topic } = (await anna.createGroup('g')).subscription as Subscription
  const ben = await ready('ben')
  const seen: number[] = []
  await ben.subscribe(topic, { data: ({ seq }) => seen.push(seq) })
  for (let n = 1; n <= 9; n++) cluster.publish(topic, 'x', n)
  await until(() => seen.length === 9, 'nine')
  cluster.topic(topic).messages.length = 3
  const all = () => nodes.flatMap((node) => [...node.sessions])
  const old = all()
  for (const node of nodes) node.cut()
  const back = () => all().filter((session) => session.places.has(topic) && !old.includes(session))
  await until(() => back().length === 2, 'both back')
  cluster.publish(topic, 'x', 4)
  await until(() => seen.length === 10, 'the next')
  expect(seen.at(-1)).toBe(4)
})

test('a definite 503 is failed, and tried again: publish, sub and login', async () => {
  const anna = await ready('anna')
  const { topic } = (await anna.createGroup('g')).subscription as Subscription
  let faults = 0
  for (const node of nodes) {
    node.names = 'queue-full'
    node.fault = () => (faults-- > 0 ? 503 : undefined)
  }
  faults = 1
  expect(await anna.publish(topic, 'x')).toMatchObject({ kind: 'fail', code: 503 })
  faults = 2
  const publisher = new Publisher(anna, realClientDeps)
  expect(await publisher.publish(topic, 'y')).toMatchObject({ kind: 'ok', params: { seq: 1 } })
  const ended: unknown[] = []
  const ben = await ready('ben', { events: { loggedOut: (why) => ended.push(why) } })
  const seen: number[] = []
  await ben.subscribe(topic, { data: ({ seq }) => seen.push(seq), ended: (why) => ended.push(why) })
  for (const node of nodes) {
    const left = new Map([
      ['login', 3],
      ['sub', 3],
    ])
    node.fault = (verb) => {
      const times = left.get(verb) ?? 0
      left.set(verb, times - 1)
      return times > 0 ? 503 : undefined
    }
    node.cut()
  }
  cluster.publish(topic, 'x', 2)
  await until(() => seen.length === 1, 'the message')
  expect(ended).toEqual([])
})

test('a look into history is not the beginning of a subscription that wants only new messages', async () => {
  const anna = await ready('anna')
  for (let n = 1; n <= 300; n++) cluster.publish('grpOld', 'x', n)
  const seen: number[] = []
  await anna.subscribe('grpOld', { data: ({ seq }) => seen.push(seq) })
  expect((await anna.history('grpOld', { before: 10 })).messages).toHaveLength(9)
  cluster.publish('grpOld', 'x', 301)
  await until(() => seen.includes(301), 'the new one')
  expect(seen).toEqual([301])
})

test('a topic that is not attached again yet holds a message up, and does not refuse it', async () => {
  const anna = await ready('anna')
  const { topic } = (await anna.createGroup('g')).subscription as Subscription
  let faults = 2
  for (const node of nodes)
    node.fault = (verb) => (verb === 'sub' && faults-- > 0 ? 503 : undefined)
  anna.reconnect()
  const publisher = new Publisher(anna)
  expect(await publisher.publish(topic, 'x')).toMatchObject({ kind: 'ok', params: { seq: 1 } })
  await anna.leave(topic)
  expect(await publisher.publish(topic, 'y')).toMatchObject({ kind: 'fail', code: 409 })
})

test('too many requests do not end a subscription', async () => {
  const anna = await ready('anna')
  const heard: unknown[] = []
  const { subscription } = await anna.createGroup('g', {
    data: ({ seq }) => heard.push(seq),
    ended: (why) => heard.push(why),
  })
  let faults = 1
  for (const node of nodes)
    node.fault = (verb) => (verb === 'sub' && faults-- > 0 ? 429 : undefined)
  anna.reconnect()
  await until(() => faults <= 0, 'the refusal')
  cluster.publish((subscription as Subscription).topic, 'x', 1)
  await until(() => heard.length > 0, 'the message')
  expect(heard).toEqual([1])
})

test('what a subscription sets is set once, and does not undo later changes after a reconnect', async () => {
  const anna = await ready('anna')
  const sets: unknown[] = []
  for (const node of nodes)
    node.fault = (verb, body) => void (verb === 'sub' && sets.push(body['set']))
  const set = { sub: { mode: 'JRWP' } }
  await anna.subscribe('slf', { set })
  anna.reconnect()
  await until(() => sets.length === 2, 'the second attach')
  expect(sets).toEqual([set, undefined])
})

test('a node shuts down during the first attach: no subscription that is attached nowhere', async () => {
  const anna = await ready('anna')
  for (const node of nodes) {
    node.fault = (verb, { id, topic }) => {
      const session = [...node.sessions].at(-1)
      if (verb === 'sub') session?.ctrl(undefined, 205, 'server shutdown')
      if (verb !== 'get') return undefined
      session?.send({ meta: { id, topic, desc: {} } }) // also for those who are not attached
      return 'silent'
    }
  }
  expect(await anna.subscribe('slf')).toMatchObject({ outcome: { kind: 'unknown' } })
})

test('evicted during the first attach: the topic is not asked for anew, which might make it again', async () => {
  const pauses: (() => void)[] = []
  const after = (ms: number, task: () => void) => {
    if (ms !== 200) return realClientDeps.timers.after(ms, task)
    pauses.push(task)
    return () => {}
  }
  const timers = { ...realClientDeps.timers, after }
  const anna = await ready('anna', { deps: { ...realClientDeps, timers } })
  let describe = () => {}
  for (const node of nodes) {
    node.fault = (verb, { id, topic, what }) => {
      if (verb !== 'get' || what !== 'desc') return undefined
      const session = [...node.sessions].at(-1)
      session?.ctrl(undefined, 205, 'evicted', { topic })
      describe = () => session?.send({ meta: { id, topic, desc: {} } })
      return 'silent'
    }
  }
  const subscribed = anna.subscribe('slf')
  await until(() => pauses.length > 0, 'the eviction')
  pauses[0]!()
  describe()
  expect(await subscribed).toMatchObject({ outcome: { kind: 'unknown' } })
  await anna.history('slf', {}) // behind all that was sent before
  expect(asked('sub')).toBe(1)
})

test('timers that come once a minute, as in a hidden tab, do not end a good connection', async () => {
  let [lateMs, tick] = [0, () => {}]
  const clock = { now: Date.now, monotonic: () => performance.now() + lateMs }
  const every = (_ms: number, task: () => void) => {
    tick = task
    return () => {}
  }
  const timers = { ...realClientDeps.timers, every }
  const anna = await ready('anna', { deps: { ...realClientDeps, clock, timers } })
  lateMs += 60_000
  tick()
  expect(anna.isReady).toBe(true)
  lateMs += 60_000
  tick() // nothing has answered
  expect(anna.isReady).toBe(false)
})

test('a request that is no JSON does not take those with it that wait for a connection', async () => {
  const anna = await ready('anna')
  await anna.subscribe('slf')
  anna.reconnect()
  const [bad, good] = [anna.publish('slf', 1n), anna.publish('slf', 'two')]
  await expect(bad).rejects.toThrow(TypeError)
  expect(await good).toMatchObject({ kind: 'ok' })
})

test('a refused fetch from before a subscription was detached does not end it', async () => {
  cluster.resumes = false
  const anna = await ready('anna')
  cluster.publish('slf', 'x', 1)
  let faults = 1
  for (const node of nodes) {
    node.fault = (verb, { topic, what }) => {
      if (verb !== 'get' || what !== 'data' || faults-- <= 0) return undefined
      for (const session of node.sessions) {
        session.attached.delete(topic) // so the answer is `must attach first`
        session.ctrl(undefined, 205, 'evicted', { topic })
      }
      return undefined
    }
  }
  const heard: unknown[] = []
  await anna.subscribe('slf', {
    since: 1,
    data: ({ seq }) => heard.push(seq),
    ended: (why) => heard.push(why),
  })
  await until(() => heard.length > 0, 'the message')
  expect(heard).toEqual([1])
})

test.each([true, false])(
  'old messages during the first attach are not taken for new ones; cursors: %s',
  async (resumes) => {
    cluster.resumes = resumes
    const anna = await ready('anna')
    for (let n = 1; n <= 50; n++) cluster.publish('slf', 'x', n)
    const seen: number[] = []
    await Promise.all([
      anna.subscribe('slf', { data: ({ seq }) => seen.push(seq) }),
      anna.history('slf', { before: 10 }),
    ])
    cluster.publish('slf', 'x', 51)
    await until(() => seen.includes(51), 'the new one')
    expect(seen).toEqual([51])
  },
)

test('a message right behind the first attach is a new one', async () => {
  const anna = await ready('anna')
  cluster.publish('slf', 'x', 1)
  const seen: number[] = []
  await Promise.all([
    anna.subscribe('slf', { data: ({ seq }) => seen.push(seq) }),
    anna.publish('slf', 2),
  ])
  await until(() => seen.length > 0, 'the new one')
  expect(seen).toEqual([2])
})

test.each([undefined, 500])(
  'a page of history has no hole when older messages come meanwhile; limit: %s',
  async (limit) => {
    const anna = await ready('anna')
    for (let n = 1; n <= 300; n++) cluster.publish('slf', 'x', n)
    await anna.subscribe('slf')
    const [, { messages }] = await Promise.all([
      anna.history('slf', { before: 10 }),
      anna.history('slf', limit === undefined ? {} : { limit }),
    ])
    expect(messages.map(({ seq }) => seq)).toEqual(upTo(300, 201))
  },
)

test('a message that overtakes the answer to the attach of a second reader comes once', async () => {
  const anna = await ready('anna')
  cluster.publish('slf', 'x', 1)
  await anna.subscribe('slf')
  for (const node of nodes) {
    node.fault = (verb, { id, topic }) => {
      if (verb !== 'sub') return undefined
      // An owner answers a change when other partitions know of it. Messages do not wait for that.
      const session = [...node.sessions].at(-1)
      cluster.publish('slf', 'x', 2)
      void until(() => seen.length > 0, 'the message').then(() =>
        session?.ctrl(id, 200, 'ok', { topic, params: { seq: 1 } }),
      )
      return 'silent'
    }
  }
  const seen: number[] = []
  await anna.subscribe('slf', { since: 2, data: ({ seq }) => seen.push(seq) })
  cluster.publish('slf', 'x', 3)
  await until(() => seen.includes(3), 'the next')
  expect(seen).toEqual([2, 3])
})
