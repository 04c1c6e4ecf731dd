import { expect, test } from 'vitest'
import type { HttpCall } from '../../src/session/http-route.ts'
import { eventually, TestEdge } from './edge-fixture.ts'
import { RawClient, upgradeRequest } from './raw-client.ts'

/** Opens sessions until one is refused. */
async function crowd(edge: TestEdge, address: string): Promise<RawClient[]> {
  const clients: RawClient[] = []
  for (;;) {
    const client = await RawClient.open(edge.port)
    client.socket.write(upgradeRequest({ 'X-Forwarded-For': address }))
    const status = await client.status()
    if (status !== 101) {
      expect(status).toBe(503)
      return clients
    }
    clients.push(client)
  }
}

test('however many sessions some addresses open, others find a place', async () => {
  await using edge = await TestEdge.open({ maxConnections: 20, trustedProxies: ['127.0.0.1'] })
  const crowds: RawClient[] = []
  for (const [n, places] of [11, 5, 3, 1].entries()) {
    const clients = await crowd(edge, `192.0.2.${n}`)
    expect(clients).toHaveLength(places)
    crowds.push(...clients)
  }
  expect(await crowd(edge, '192.0.2.9')).toEqual([])
  for (const client of crowds) client.close()
  await eventually(() => edge.edge.sessions === 0)
  const again = await crowd(edge, '192.0.2.0')
  expect(again).toHaveLength(11)
  for (const client of again) client.close()
})

test('connections without a word leave places for other addresses', async () => {
  await using edge = await TestEdge.open({ maxConnections: 10, spareConnections: 10 })
  const silent: RawClient[] = []
  for (let n = 0; n < 15; n++) silent.push(await RawClient.open(edge.port))
  await eventually(() => silent.filter(({ socket }) => socket.closed).length === 4)
  for (const client of silent) client.close()
})

test('files that requests hold open count with the connections', async () => {
  const ends: (() => void)[] = []
  const handle = ({ response }: HttpCall) =>
    new Promise<void>((resolve) => ends.push(() => resolve(void response.end())))
  const route = { path: '/', methods: ['GET'], needsKey: false, holdsFile: true, handle }
  const options = { maxConnections: 8, spareConnections: 2, trustedProxies: ['127.0.0.1'] }
  await using edge = await TestEdge.open(options, [route])
  const clients: RawClient[] = []
  for (let n = 0; n < 10; n++) clients.push(await RawClient.open(edge.port))
  const get = (n: number): RawClient => {
    clients[n]!.socket.write(`GET / HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 192.0.2.${n}\r\n\r\n`)
    return clients[n]!
  }
  for (const n of [0, 1]) get(n)
  await eventually(() => ends.length === 2)
  expect(await get(2).status()).toBe(503)
  ends[0]!()
  get(3)
  await eventually(() => ends.length === 3)
  for (const client of clients) client.close()
})
