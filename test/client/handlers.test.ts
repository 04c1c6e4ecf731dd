import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { FlotillaClient, MessageList } from '../../src/client/client.ts'
import type { ClientEvents } from '../../src/client/client.ts'
import { FakeCluster, type FakeNode } from './fake-server.ts'

/** What the handlers of a program do to the client that calls them. */
let cluster: FakeCluster
let node: FakeNode
let client: FlotillaClient
/** As in a program that logs such errors and goes on. */
let uncaught: unknown[]
const log = (error: unknown) => void uncaught.push(error)
const bug = new Error('a bug of the program')
const fail = (): never => {
  throw bug
}

beforeEach(async () => {
  cluster = new FakeCluster()
  node = await cluster.start()
  uncaught = []
  process.on('uncaughtException', log)
})
afterEach(() => {
  client.close()
  cluster.stop()
  process.off('uncaughtException', log)
})

async function logIn(events: ClientEvents = {}): Promise<void> {
  client = new FlotillaClient({ addresses: [node.address], apiKey: cluster.apiKey, events })
  expect(await client.connect(2_000)).toMatchObject({ kind: 'ok' })
  await client.createAccount({ login: 'ann', password: 'secret' })
}

test.for(['data', 'attached'])('a handler for %s that throws holds up nobody', async (name) => {
  await logIn()
  const seen: number[] = []
  const { outcome } = await client.subscribe('slf', { [name]: fail })
  await client.subscribe('slf', { data: ({ seq }) => seen.push(seq) })
  const outcomes = [outcome, await client.publish('slf', 'a'), await client.publish('slf', 'b')]
  expect(outcomes.map(({ kind }) => kind)).toEqual(['ok', 'ok', 'ok'])
  expect([seen, uncaught[0]]).toEqual([[1, 2], bug])
})

test('a program that ends with the error of a handler has got no later message, and one that goes on gets all', async () => {
  cluster.resumes = false
  await logIn()
  const seen: (readonly [seq: number, errors: number])[] = []
  await client.subscribe('slf', {
    data: ({ seq }) => {
      seen.push([seq, uncaught.length])
      if (seq === 1) fail()
    },
  })
  // 1 and 3 are holes. When 1 has come, nothing else makes the client look for 3.
  for (const seq of [1, 3]) {
    cluster.topic('slf').messages.push({ seq, from: 'usrBen', content: 'a hole' })
    cluster.publish('slf', 'usrBen', 'held')
  }
  await vi.waitFor(() => expect(seen).toHaveLength(4), 3_000)
  expect(seen).toEqual([1, 2, 3, 4].map((seq) => [seq, seq === 1 ? 0 : 1]))
})

test.for(['ready', 'lost', 'loggedOut'])(
  'a client comes back although its handler for %s throws',
  async (name) => {
    await logIn({ [name]: fail })
    cluster.tokens.clear()
    cluster.users.clear()
    node.cut()
    await vi.waitFor(() => expect([client.isReady, client.user]).toEqual([true, null]), 3_000)
    expect(uncaught[0]).toBe(bug)
  },
)

test('a handler for loggedOut may connect anew, and what it asks waits for that', async () => {
  const asked = Promise.withResolvers<unknown>()
  await logIn({
    loggedOut: () => {
      client.reconnect()
      asked.resolve(client.createAccount({ login: 'ben', password: 'secret' }))
    },
  })
  cluster.tokens.clear()
  cluster.users.clear()
  node.cut()
  expect(await asked.promise).toMatchObject({ kind: 'ok' })
})

test('a listener of a list that throws holds up no other', async () => {
  await logIn()
  cluster.publish('slf', 'usrBen', 'old')
  const list = new MessageList(client, 'slf')
  const counts: number[] = []
  const stop = list.subscribe(fail)
  list.subscribe(() => counts.push(list.current().messages.length))
  await vi.waitFor(() => expect([counts, uncaught]).toEqual([[1], [bug]]), 3_000)
  // The list may still ask for older messages. It would tell of the close later, when nobody takes the error.
  stop()
})

test.for(['stop', 'leave', 'close'] as const)(
  'nothing comes after a handler has called %s, also if messages have waited behind a hole',
  async (how) => {
    const seen: number[] = []
    await logIn({ data: ({ seq }) => seen.push(seq) })
    const { subscription } = await client.subscribe('slf', {
      data: ({ seq }) => {
        seen.push(seq)
        if (how === 'stop') client.stop(subscription!)
        else void client[how]('slf')
      },
    })
    await client.publish('slf', 'the hole', { noecho: true })
    cluster.publish('slf', 'usrBen', 'held')
    await vi.waitFor(() => expect(seen).toContain(1), 3_000)
    expect([seen, subscription!.lastSeq]).toEqual([[1], 1])
  },
)

test.for(['sub', 'get'])('`leave` while the %s of `subscribe` is under way', async (when) => {
  await logIn()
  node.fault = (verb) => {
    if (verb === when) void client.leave('slf')
    return undefined
  }
  const { outcome, subscription } = await client.subscribe('slf')
  expect([outcome.kind, subscription?.isAttached]).toEqual(['ok', false])
})
