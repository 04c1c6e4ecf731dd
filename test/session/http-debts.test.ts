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
  const seen = { now: 0, chargedMs: 0, ahead: 0 }
  const debts = new HttpDebts({
    clock: { monotonic: () => seen.now },
    wentAhead: { add: () => void seen.ahead++ },
    debts: {
      charge: (_payer, ms) => void (seen.chargedMs += ms),
      isInDebt: () => isInDebt,
      paid: () => (isInDebt ? new Promise(() => {}) : undefined),
    },
  })
  /** How many pieces of `ms` go on at once, of 1,000. */
  const passed = (uid: UserId | null, ms: number): number =>
    Array.from({ length: 1_000 }, () => debts.pays('office', ms, uid)).filter((it) => !it).length
  return { seen, passed }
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

test('what goes ahead does not add to the debt', () => {
  const { seen, passed } = office(true)
  passed(ann, 10)
  expect(seen).toMatchObject({ ahead: 10, chargedMs: 9_900 })
})

test('P10: an address without a debt pays for all, so accounts bring it no free work', () => {
  const { seen, passed } = office(false)
  passed(ann, 10)
  expect(seen).toMatchObject({ ahead: 0, chargedMs: 10_000 })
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
  pressure.all = { isLate: false, isWaitedFor: false }
  expect(await Promise.all(waiting)).toEqual(waiting.map(() => 200))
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
