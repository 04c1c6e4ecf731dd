import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import { FlotillaClient, type ClientOptions } from '../../src/client/client.ts'
import { realClientDeps } from '../../src/client/client-deps.ts'
import { FakeCluster, type FakeNode } from './fake-server.ts'

/** A client while it reaches no node. */
let cluster: FakeCluster
let node: FakeNode

beforeEach(async () => {
  cluster = new FakeCluster()
  node = await cluster.start()
})
afterEach(() => cluster.stop())

/** It tries the `others` before the node. */
function clientOf(others: readonly string[], options: Partial<ClientOptions> = {}): FlotillaClient {
  const client = new FlotillaClient({
    addresses: [...others, node.address],
    apiKey: 'key',
    deps: { ...realClientDeps, random: { below: () => 0 } },
    ...options,
  })
  onTestFinished(() => client.close())
  return client
}

test('requests whose time is over leave their places to new ones', async () => {
  const client = clientOf([])
  const hi = async (timeoutMs: number) => (await client.request('hi', {}, { timeoutMs })).outcome
  await Promise.all(Array.from({ length: 4_096 }, () => hi(0)))
  const waiting = hi(10_000)
  await client.connect()
  expect(await waiting).toMatchObject({ kind: 'ok' })
})

test('an address at which nothing answers is left after connectTimeoutMs', async () => {
  const silent = createServer((socket) => socket.on('error', () => {}).resume())
  await once(silent.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void silent.close())
  const address = `127.0.0.1:${(silent.address() as AddressInfo).port}`
  const client = clientOf([address], { connectTimeoutMs: 300, silenceMs: 60_000 })
  expect(await client.connect(4_000)).toMatchObject({ kind: 'ok' })
})

test.each([false, true])(
  'an address that is none is passed over; discover: %s',
  async (discover) => {
    const lost: string[] = []
    const client = clientOf(['127.0.0.1:606060'], {
      discover,
      events: { lost: (why) => lost.push(why) },
    })
    expect(await client.connect(4_000)).toMatchObject({ kind: 'ok' })
    expect(lost).toEqual([expect.stringContaining('127.0.0.1:606060')])
  },
)

test('a wait may be endless', async () => {
  const client = clientOf([], { connectTimeoutMs: Infinity })
  expect(await client.connect(Infinity)).toMatchObject({ kind: 'ok' })
})

test('an address may begin with http://', async () => {
  const client = clientOf([], { addresses: [`http://${node.address}`] })
  expect(await client.connect(4_000)).toMatchObject({ kind: 'ok' })
})

test.each([['127.0.0.1:6060'], [[]], [undefined]])(
  'addresses that are %j are refused with an example',
  (addresses) => {
    expect(() => clientOf([], { addresses: addresses as never })).toThrow("['localhost:6060']")
  },
)

test('what is published when the client is ready comes behind what has waited for that', async () => {
  let onReady = (): void => {}
  const client = clientOf([], { events: { ready: () => onReady() } })
  await client.connect()
  await client.createAccount({ login: 'ann', password: 'correct horse' })
  await client.subscribe('slf')
  client.reconnect()
  const first = client.publish('slf', 'first')
  const second = new Promise(
    (resolve) => (onReady = () => resolve(client.publish('slf', 'second'))),
  )
  await Promise.all([first, second])
  expect(cluster.topic('slf').messages.map(({ content }) => content)).toEqual(['first', 'second'])
})
