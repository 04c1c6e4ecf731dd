import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { UserId } from '../../src/ids/user-id.ts'
import { HttpDebts } from '../../src/session/http-debts.ts'
import type { HttpRoute } from '../../src/session/http-route.ts'
import { ReadMeter } from '../../src/session/read-meter.ts'
import { eventually, TestEdge } from './edge-fixture.ts'

const [ann, ben] = ['usrAnn', 'usrBen'] as [UserId, UserId]

/** One address, whose debt is never paid. */
function office(isInDebt: boolean) {
  const seen = { now: 0, chargedMs: 0, ahead: 0, asked: 0 }
  const debts = new HttpDebts({
    clock: { monotonic: () => seen.now },
    wentAhead: { add: () => void seen.ahead++ },
    debts: {
      charge: (_payer, ms) => void (seen.chargedMs += ms),
      isInDebt: () => isInDebt,
      paid: () => (isInDebt ? new Promise(() => {}) : undefined),
    },
  })
  const bill = (uid: UserId | null, address = 'office') =>
    debts.bill(address, () => (seen.asked++, uid))
  /** How many requests of `ms` go on at once, of 1,000. */
  const passed = (uid: UserId | null, ms: number, address?: string): number =>
    Array.from({ length: 1_000 }, () => bill(uid, address).pays(ms)).filter((it) => !it).length
  return { seen, bill, passed }
}

test('P10: each user has a little that goes ahead of the debt of the address, and strangers have nothing', () => {
  const { passed } = office(true)
  expect([passed(ann, 10), passed(ben, 10), passed(null, 10)]).toEqual([10, 10, 0])
})

test('P10: few requests go ahead, however cheap they are', () => {
  const { seen, passed } = office(true)
  expect(passed(ann, 0.2)).toBe(50)
  seen.now += 1_000
  expect(passed(ann, 0.2)).toBe(3)
})

test('P10: many accounts bring an address no more than a few, and take nothing from other addresses', () => {
  const { seen, passed } = office(true)
  const crowd = (): number =>
    Array.from({ length: 50 }, (_, n) => passed(`usr${n}` as UserId, 10)).reduce((a, b) => a + b)
  expect(crowd()).toBe(40)
  seen.now += 1_000
  expect(crowd()).toBe(3)
  expect([passed(ann, 10), passed(ann, 10, 'home')]).toEqual([0, 10])
})

test('a user who asks faster than the advance comes back still gets all of it', () => {
  const { seen, bill, passed } = office(true)
  passed(ann, 2)
  seen.ahead = 0
  for (; seen.now <= 10_100; seen.now += 50) void bill(ann).pays(2)
  expect(seen.ahead).toBe(30)
})

test('a large file that has had to wait leaves what comes back to small ones', () => {
  const { seen, bill, passed } = office(true)
  const large = bill(ann)
  while (large.goesAhead(10));
  seen.now += 5_000
  expect([large.goesAhead(10), seen.asked, passed(ann, 10)]).toEqual([false, 1, 3])
})

test('what goes ahead does not add to the debt', () => {
  const { seen, passed } = office(true)
  passed(ann, 10)
  expect(seen).toMatchObject({ ahead: 10, chargedMs: 9_900 })
})

test('P10: an address without a debt pays for all, so accounts bring it no free work', () => {
  const { seen, passed } = office(false)
  passed(ann, 10)
  expect(seen).toMatchObject({ ahead: 0, asked: 0, chargedMs: 10_000 })
})

const file: HttpRoute = {
  path: '/file',
  methods: ['GET'],
  needsKey: false,
  holdsFile: true,
  handle: async (call) => {
    await call.pays(1)
    call.response.end()
  },
}

test('P10: only a token of this cluster lets a request go ahead, and only for a file', async () => {
  const edge = await TestEdge.open({}, [file, { ...file, path: '/other', holdsFile: false }])
  onTestFinished(() => edge.edge.close())
  const { debts, pressure } = edge.topics
  const uid = await edge.user('ann')
  const token = edge.token(uid)
  const get = async (path: string, claim?: string): Promise<number> => {
    const headers = claim === undefined ? {} : { 'x-tinode-auth': claim }
    return (await fetch(`http://127.0.0.1:${edge.port}${path}`, { headers })).status
  }
  await edge.topics.indebt('http 127.0.0.1')
  const waiting = [
    get('/file'),
    get('/file', `Token ${token.slice(0, -8)}AAAAAAAA`),
    get('/file', `Token ${edge.token(uid, { expires: 1 })}`),
    get('/file', `Basic ${token}`),
    get('/other', `Token ${token}`),
  ]
  await eventually(() => debts.waitingOf('http 127.0.0.1') === waiting.length)
  expect(await get('/file', `Token ${token}`)).toBe(200)
  expect(await get(`/file?auth=token&secret=${encodeURIComponent(token)}`)).toBe(200)
  expect(await get('/file', `Token ${btoa(token)}`)).toBe(200)
  pressure.all = { isLate: false, isWaitedFor: false }
  expect(await Promise.all(waiting)).toEqual(waiting.map(() => 200))
})

test('P10: when too many requests of an address wait, those that need not are still served', async () => {
  await using edge = await TestEdge.open({}, [file])
  const token = edge.token(await edge.user('ann'))
  await edge.topics.indebt('http 127.0.0.1')
  for (let n = 0; n < 1_024; n++) edge.topics.debts.whenPaid('http 127.0.0.1', () => {})
  const get = async (query: string): Promise<number> =>
    (await fetch(`http://127.0.0.1:${edge.port}/file${query}`)).status
  expect(await get('')).toBe(429)
  expect(await get(`?auth=token&secret=${encodeURIComponent(token)}`)).toBe(200)
})

test("the reads of a user's file go ahead, too, and those of the connection's next request do not", async () => {
  await using edge = await TestEdge.open({}, [file])
  const listen = vi.spyOn(ReadMeter.prototype, 'listen')
  const { debts } = edge.topics
  const token = edge.token(await edge.user('ann'))
  await edge.topics.indebt('http 127.0.0.1')
  const socket = connect(edge.port, '127.0.0.1')
  onTestFinished(() => {
    socket.destroy()
    listen.mockRestore()
  })
  const charge = vi.spyOn(debts, 'charge')
  const bill = (): void => (listen.mock.contexts[0] as ReadMeter).add(6)
  for (let n = 0; n < 2; n++) {
    socket.write(`GET /file HTTP/1.1\r\nhost: x\r\nx-tinode-auth: Token ${token}\r\n\r\n`)
    await once(socket, 'data')
    bill()
  }
  expect(charge).not.toHaveBeenCalledWith('http 127.0.0.1', expect.any(Number), false)
  socket.write('GET /file HTTP/1.1\r\nhost: x\r\n\r\n')
  await eventually(() => debts.waitingOf('http 127.0.0.1') === 1)
  bill()
  await eventually(() => debts.waitingOf('http 127.0.0.1') === 2)
})
