import type { ServerResponse } from 'node:http'
import { expect, onTestFinished, test } from 'vitest'
import { patienceMs } from '../../src/session/download-places.ts'
import type { HttpCall } from '../../src/session/http-route.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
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

/** More than the kernel takes for a client that does not read. */
const endless = Buffer.alloc(30_000_000)

/** A node with memory for four downloads. Their clients read nothing. */
async function downloads(stallMs = 120_000) {
  const time = new VirtualTime()
  const begun = new Map<string, ServerResponse>()
  const handle = ({ path, response }: HttpCall) =>
    new Promise<void>((ended) => {
      begun.set(path.slice(1), response.on('close', ended))
      if (!path.includes('unread')) response.write(endless)
    })
  const routes = [{ path: '/', methods: ['GET'], needsKey: false, downloadBytes: 500, handle }]
  const options = { allQueuesBytes: 1_000, stallMs, trustedProxies: ['127.0.0.1'] }
  const edge = new TestEdge(options, { routes, time })
  const { port } = await edge.edge.listen('127.0.0.1', 0)
  onTestFinished(() => edge.edge.close())
  const delayed = (): number => edge.counts.get('session_downloads_delayed_total') ?? 0
  /** Resolves when it has begun, or waits. */
  const get = async (name: string, from: number): Promise<RawClient> => {
    const [client, before] = [await RawClient.open(port), delayed()]
    onTestFinished(() => client.close())
    const request = `GET /${name} HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 192.0.2.${from}\r\n\r\n`
    client.socket.pause().write(request)
    await eventually(() => begun.has(name) || delayed() > before)
    return client
  }
  const cut = (): string[] => [...begun].filter(([, it]) => it.destroyed).map(([name]) => name)
  return { time, begun, get, cut }
}

test('downloads wait for memory, and one address does not get all of it', async () => {
  const { begun, get } = await downloads()
  const first = await get('a1', 1)
  for (const name of ['a2', 'a3', 'a4']) await get(name, 1)
  await get('b1', 2)
  await get('c1', 3)
  expect([...begun.keys()]).toEqual(['a1', 'a2', 'a3', 'b1'])
  first.close()
  await eventually(() => begun.size === 5)
  expect([...begun.keys()].at(-1)).toBe('c1')
})

test('while others wait, a download is cut if its client takes nothing', async () => {
  const { time, begun, get, cut } = await downloads()
  await get('stalled', 1)
  await get('unread-by-the-node', 2)
  const reader = await get('read', 3)
  await get('stalled-too', 4)
  time.advance(3 * patienceMs)
  expect(cut()).toEqual([])
  await get('late', 5)
  time.advance(patienceMs) // the first look only notes how far each has come
  expect(cut()).toEqual([])
  reader.socket.removeAllListeners('data').resume()
  await eventually(() => begun.get('read')!.writableLength === 0)
  reader.socket.pause()
  begun.get('read')!.write(endless)
  time.advance(patienceMs)
  expect(cut()).toEqual(['stalled', 'stalled-too'])
  await eventually(() => begun.has('late'))
})

test('a download whose client has gone while it waited is not begun', async () => {
  const { time, begun, get } = await downloads()
  for (const from of [1, 2, 3, 4]) await get(`early${from}`, from)
  const timers = time.waiting
  const gone = await get('gone', 5)
  gone.close()
  await eventually(() => time.waiting === timers)
  begun.get('early1')!.destroy()
  await get('next', 6)
  await eventually(() => begun.has('next'))
  expect(begun.has('gone')).toBe(false)
})

test('a download does not wait for ever', async () => {
  const { begun, get } = await downloads(200)
  for (const from of [1, 2, 3, 4]) await get(`unread${from}`, from)
  const late = await get('late', 5)
  late.socket.resume()
  expect(await late.status()).toBe(503)
  expect(begun.has('late')).toBe(false)
})

test('a download has all its time, also if the looks come sooner', async () => {
  const { time, get, cut } = await downloads()
  const every = time.every.bind(time)
  time.every = (ms, task) => every(ms / 100, task)
  for (const from of [1, 2, 3, 4, 5]) await get(`stalled${from}`, from)
  time.advance(0.8 * patienceMs)
  expect(cut()).toEqual([])
  time.advance(0.3 * patienceMs)
  expect(cut()).toHaveLength(4)
})
