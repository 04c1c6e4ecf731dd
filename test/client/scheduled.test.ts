import { afterAll, beforeAll, expect, test } from 'vitest'
import { realClientDeps } from '../../src/client/client-deps.ts'
import { FlotillaClient } from '../../src/client/client.ts'
import { scheduledFrom } from '../../src/client/scheduled.ts'
import { startNode } from '../../src/node/start-node.ts'

let node: Awaited<ReturnType<typeof startNode>>
let client: FlotillaClient

beforeAll(async () => {
  node = await startNode()
  // A device whose clock is an hour ahead: times are those of the cluster.
  const clock = { ...realClientDeps.clock, now: () => Date.now() + 3_600_000 }
  const deps = { ...realClientDeps, clock }
  client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey, deps })
  await client.connect()
  const account = { login: 'ann', password: 'correct horse' }
  expect(await client.createAccount(account)).toMatchObject({ kind: 'ok' })
})

afterAll(async () => {
  client?.close()
  await node?.close()
})

const inDays = (days: number): Date => new Date(Date.now() + days * 86_400_000)

test('messages are scheduled, listed with the next one first, and cancelled', async () => {
  await client.subscribe('slf')
  const [late, soon] = [inDays(2), inDays(1)]
  const second = await client.schedule('slf', 'later', late, { head: { mime: 'text/plain' } })
  const first = await client.schedule('slf', { txt: 'soon' }, soon)
  expect([first.outcome.kind, second.outcome.kind]).toEqual(['ok', 'ok'])
  const all = [
    { id: first.id, topic: 'slf', time: soon, content: { txt: 'soon' } },
    { id: second.id, topic: 'slf', time: late, content: 'later', head: { mime: 'text/plain' } },
  ]
  for (const topic of ['me', 'slf']) {
    expect(await client.listScheduled(topic)).toMatchObject({ messages: all, isAll: true })
  }
  expect(await client.cancelScheduled('slf', first.id!)).toMatchObject({ kind: 'ok' })
  expect(await client.cancelScheduled('slf', first.id!)).toMatchObject({ kind: 'fail', code: 404 })
  expect((await client.listScheduled()).messages).toEqual([all[1]])
})

test('a message comes to its readers at its time', async () => {
  const came = new Promise((resolve) => {
    void client.subscribe('slf', { data: (data) => resolve(data) })
  })
  const soon = async (ms: number): Promise<object> => {
    const { outcome } = await client.schedule('slf', 'now', new Date(client.clusterTime! + ms))
    // On a busy machine the time can be over when the node reads the request.
    return outcome.code === 400 && ms < 10_000 ? soon(2 * ms) : outcome
  }
  expect(await soon(300)).toMatchObject({ kind: 'ok' })
  expect(await came).toMatchObject({ topic: 'slf', content: 'now' })
})

test.each([
  ['a time that is over', 'slf', -1, 400],
  ['too far ahead', 'slf', 367, 422],
])('%s is refused', async (_what, topic, days, code) => {
  const refused = { outcome: { kind: 'fail', code }, id: null }
  expect(await client.schedule(topic, 'x', inDays(days))).toMatchObject(refused)
})

test('a node that knows no such messages has not answered the question', () => {
  const answer = { kind: 'ok', code: 200, text: 'ok', topic: 'me', params: {} } as const
  expect(scheduledFrom(answer)).toMatchObject({ outcome: { code: 501 }, isAll: false })
})
