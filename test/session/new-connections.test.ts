import { EventEmitter, once } from 'node:events'
import { connect, Server } from 'node:net'
import type { Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import { describe, expect, test, vi } from 'vitest'
import { WorkDebts } from '../../src/edge/work-debts.ts'
import { noMetrics } from '../../src/ports.ts'
import { NewConnections } from '../../src/session/new-connections.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { eventually, stockKey, TestEdge } from './edge-fixture.ts'
import { SetPressure } from './memory-topics.ts'
import { RawClient, upgradeRequest } from './raw-client.ts'

class Arrival extends EventEmitter {
  readonly _handle = null
  readonly remoteAddress: string | undefined
  destroyed = false
  isServed = false

  constructor(address: string | undefined) {
    super()
    this.remoteAddress = address
  }

  destroy(): void {
    this.destroyed = true
    this.emit('close')
  }
}

/** A server, by default with TLS, on a node that is late all the time, while others wait. */
function lateNode(maxHeld = 8_192, server: Server = new TlsServer()) {
  const time = new VirtualTime()
  const pressure = new SetPressure()
  pressure.all = { isLate: true, isWaitedFor: true }
  const deps = { clock: time, timers: time, metrics: noMetrics }
  const debts = new WorkDebts({ ...deps, pressure })
  time.advance(3_000)
  const addressOf = ({ remoteAddress = '' }: Socket) =>
    remoteAddress === 'proxy' ? null : remoteAddress
  const listeners = { name: 'client', maxHeld, metrics: noMetrics, addressOf } as const
  const connections = new NewConnections(listeners, { ...deps, debts })
  server.removeAllListeners('connection').on('connection', (arrival: Arrival) => {
    arrival.isServed = true
    arrival.emit('served')
  })
  connections.guard(server)
  const open = (address: string | undefined, served = (): void => {}): Arrival => {
    const arrival = new Arrival(address).on('served', served)
    server.emit('connection', arrival)
    return arrival
  }
  /** Opens connections until one is not served. */
  const exhaust = (address: string): Arrival => {
    for (let n = 0; n < 400; n++) {
      const arrival = open(address)
      if (!arrival.isServed) return arrival
    }
    throw new Error('all were served')
  }
  /** Each ms is a turn of the event loop. */
  const pass = (ms: number, eachTurn = (): unknown => 0): void => {
    for (let n = 0; n < ms; n++, eachTurn()) time.advance(1)
  }
  return { time, pressure, debts, connections, server, open, exhaust, pass }
}

/** How many connections a flood gets in ten seconds, after its first two. It opens one in each turn if the last was served. */
function flooded({ open, pass }: ReturnType<typeof lateNode>, served = (): void => {}): number {
  let count = 0
  let last: Arrival | undefined
  const next = (): void => {
    if (last?.isServed !== false) last = open('flood', () => (count++, served()))
  }
  pass(2_000, next)
  count = 0
  pass(10_000, next)
  return count
}

test('P10: a flood of connections gets the share of a debtor, and other addresses do not wait', () => {
  const node = lateNode()
  expect(flooded(node)).toSatisfy((count: number) => count > 150 && count < 250)
  expect(node.open('other').isServed).toBe(true)
})

test('P10: a flood that logs in gets the share of its user besides, and no more', () => {
  const node = lateNode()
  expect(flooded(node, () => node.connections.paidBy('usrAnn', 'flood'))).toBeLessThan(450)
})

test('a flood is served while nobody waits, and so is a trusted proxy while others do', () => {
  const node = lateNode()
  expect(Array.from({ length: 1_000 }, () => node.open('proxy').isServed)).not.toContain(false)
  node.pressure.all = { isLate: true, isWaitedFor: false }
  expect(flooded(node)).toBe(10_000)
})

test.for([
  ['at once', 200, 0, 0],
  ['at once, each after two connections that bring no login', 50, 2, 0],
  ['only after 4 s each', 4_000, 0, 4_500],
] as const)(
  'a crowd behind one address comes back, and is logged in %s',
  ([, loginMs, others, mostMs]) => {
    const { time, connections, open, pass } = lateNode()
    let [came, served, longestMs] = [0, 0, 0]
    const come = (): void => {
      if (came === 1_000) return
      const [user, at] = [`usr${came++}`, time.now()]
      for (let n = 0; n < others; n++) open('nat')
      open('nat', () => {
        served++
        longestMs = Math.max(longestMs, time.now() - at)
        time.after(loginMs, () => connections.paidBy(user, 'nat'))
      })
    }
    pass(1_000 + mostMs, come)
    expect(served).toBe(1_000)
    expect(longestMs).toBeLessThanOrEqual(mostMs)
  },
)

test('a crowd whose logins have failed for a while gets in, although its clients give up after 5 s', () => {
  const { time, connections, open } = lateNode()
  const worksAt = time.now() + 6_000
  let loggedIn = 0
  const attempt = (user: string): void => {
    let hasLeft = false // the node does not see that: it does not read
    const stay = time.after(5_000, () => ((hasLeft = true), attempt(user)))
    const logIn = (): void => {
      if (hasLeft || time.now() < worksAt) return
      stay()
      loggedIn++
      connections.paidBy(user, 'nat')
    }
    open('nat', () => time.after(200, logIn))
  }
  for (let n = 0; n < 800; n++) attempt(`usr${n}`)
  time.advance(12_000)
  expect(loggedIn).toBe(800)
})

test('connections without TLS cost less, and an advance is forgotten in time', () => {
  const plain = lateNode(8, new Server())
  expect(() => plain.exhaust('nat')).toThrow('all were served')
  const { time, open, exhaust } = lateNode()
  exhaust('nat')
  time.advance(1_000)
  time.advance(100_000, true)
  expect(Array.from({ length: 300 }, () => open('nat').isServed)).not.toContain(false)
})

test('logins take over a debt, too, and nobody has to give way to what they take', () => {
  const { time, pressure, debts, connections, exhaust } = lateNode()
  using light = vi.spyOn(pressure, 'light')
  const held = exhaust('nat')
  debts.charge('client connections nat', 100)
  for (let n = 0; n < 11; n++) connections.paidBy(`usr${n}`, 'nat')
  time.advance(10)
  expect([held.isServed, light.mock.calls]).toEqual([true, []])
})

test('a user pays for one request of a connection, and only what the address owes', () => {
  const { debts, connections, open, exhaust } = lateNode()
  using charge = vi.spyOn(debts, 'charge')
  const [alone, beside] = [open('home'), open('flood')]
  exhaust('flood')
  for (const socket of [alone, beside, beside]) connections.requestedBy('usrAnn', socket as never)
  const bills = charge.mock.calls.filter(([payer]) => payer === 'usrAnn')
  expect(bills.map(([, ms]) => ms)).toEqual([3.2, 10])
})

test('P10: the first reads of a connection count for its address, until a user has come on it', () => {
  const { connections, open } = lateNode()
  const [stranger, known] = [open('flood'), open('home')] as never[]
  connections.requestedBy('usrAnn', known!)
  for (const socket of [stranger!, known!]) connections.metering.firstReads?.(socket, 1_100)
  expect([open('flood').isServed, open('home').isServed]).toEqual([false, true])
})

test('held connections are few, leave room for other addresses, and are cut after 10 s', () => {
  const { time, debts, open, exhaust } = lateNode(8)
  const flood = [exhaust('flood'), ...Array.from({ length: 9 }, () => open('flood'))]
  const other = exhaust('other')
  debts.charge('client connections flood', 1e6)
  expect([flood.filter((it) => !it.destroyed).length, other.destroyed]).toEqual([5, false])
  time.advance(10_000)
  expect([flood.every((it) => it.destroyed), other.isServed, other.destroyed]).toEqual([
    true,
    true,
    false,
  ])
  expect(Array.from({ length: 5 }, () => open('flood').destroyed)).not.toContain(true)
  expect(debts.waitingOf('client connections flood')).toBe(1)
})

test('when nobody waits any more, held connections begin, one in each turn and the newest first', () => {
  const { time, pressure, debts, open, exhaust, pass } = lateNode()
  const held = [exhaust('flood'), open('flood'), open('flood')]
  debts.charge('client connections flood', 1e6)
  pressure.all = { isLate: false, isWaitedFor: false }
  const turns: (() => void)[] = []
  time.advance(0)
  time.soon = (task) => void turns.push(task)
  pass(300)
  held.push(open('flood'))
  expect(held.map((it) => it.isServed)).toEqual([false, false, true, true])
  turns.shift()!()
  expect(held.map((it) => it.isServed)).toEqual([false, true, true, true])
})

test('a held connection may fail, and one that was served leaves the line only once', () => {
  const { time, open, exhaust } = lateNode()
  const [failed, waiting, served] = [exhaust('flood'), open('flood'), open('flood')]
  served.on('served', () => served.destroy())
  failed.emit('error', new Error('reset'))
  failed.destroyed = true // `close` comes later
  time.advance(1_000)
  expect([waiting, failed, served].map((it) => it.isServed)).toEqual([true, false, true])
})

test('held connections end with their server; one that was reset is not served', () => {
  const { server, open, exhaust } = lateNode()
  const held = exhaust('flood')
  server.close()
  expect([held.destroyed, open(undefined).isServed]).toEqual([true, false])
})

describe('at the client address', () => {
  const heldOf = (edge: TestEdge): number => edge.counts.get('work_connections_held_total') ?? 0

  test('P10: a connection waits for the client that its PROXY header names, and loses no byte', async () => {
    await using edge = await TestEdge.open({ trustedProxies: ['127.0.0.1'], proxyProtocol: true })
    await edge.topics.indebt('client connections 2001:db8:0:0')
    await edge.topics.indebt('client connections 127.0.0.1')
    const ask = async (header: string): Promise<RawClient> => {
      const client = await RawClient.open(edge.port)
      client.socket.write(`PROXY ${header}\r\n${upgradeRequest().slice(0, -2)}`)
      return client
    }
    const held = await ask('TCP6 2001:db8::7 ::1 1 2')
    await eventually(() => heldOf(edge) === 1)
    held.socket.write('\r\n')
    for (const header of ['TCP6 2001:db9::7 ::1 1 2', 'UNKNOWN']) {
      const other = await ask(header)
      other.socket.write('\r\n')
      expect(await other.status()).toBe(101)
    }
    expect(held.received).toHaveLength(0)
    edge.topics.pressure.all = { isLate: false, isWaitedFor: false }
    expect(await held.status()).toBe(101)
  })

  test('logins, polls of users and requests with a token take over; those of strangers do not', async () => {
    const path = '/who'
    await using edge = await TestEdge.open({}, [
      {
        path,
        methods: ['GET'],
        needsKey: false,
        handle: async (call) => void call.response.end(typeof (await call.who())),
      },
    ])
    using paid = vi.spyOn(NewConnections.prototype, 'paidBy')
    const [ann, ben, cat] = [await edge.user('ann'), await edge.user('ben'), await edge.user('cat')]
    const ask = async (target: string, more = '', body = ''): Promise<string> => {
      const socket = connect(edge.port, '127.0.0.1')
      const head = `${body === '' ? 'GET' : 'POST'} ${target} HTTP/1.1\r\nhost: x\r\n${more}`
      socket.write(`${head}content-length: ${body.length}\r\n\r\n${body}`)
      const [answer] = await once(socket, 'data')
      socket.destroy()
      return String(answer)
    }
    await edge.client(ann)
    for (const token of ['AAAA', edge.token(ben)])
      await ask(path, `authorization: Token ${token}\r\n`)
    const opening = `/v0/channels/lp?apikey=${stockKey}`
    const polled = `${opening}&sid=${/"sid":"(.*?)"/.exec(await ask(opening))![1]}`
    for (const said of [
      { hi: { ver: '0.22' } },
      { login: { scheme: 'token', secret: edge.token(cat) } },
    ]) {
      await ask(polled, '', JSON.stringify(said))
      await eventually(() => 'hi' in said || paid.mock.calls.length === 3)
      await ask(polled)
    }
    expect(paid.mock.calls).toEqual([ann, ben, cat, cat].map((uid) => [uid, '127.0.0.1']))
  })
})
