import { Agent, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { HttpRoute } from '../../src/session/http-route.ts'
import { ReadMeter } from '../../src/session/read-meter.ts'
import { eventually, TestEdge } from './edge-fixture.ts'

/** Everybody here has the same address, as in an office. */
const file: HttpRoute = {
  path: '/file',
  methods: ['GET'],
  needsKey: false,
  holdsFile: true,
  handle: async (call) => {
    await call.who()
    const ms = call.query.get('ms')
    if (ms !== null) await call.pays(Number(ms))
    call.response.end('served')
  },
}

async function office() {
  const edge = await TestEdge.open({}, [file, { ...file, path: '/other', holdsFile: false }])
  const agent = new Agent({ keepAlive: true })
  onTestFinished(async () => {
    agent.destroy()
    await edge.edge.close()
  })
  const get = (path: string, token?: string): Promise<string> =>
    new Promise((resolve, reject) => {
      const headers = token === undefined ? {} : { 'x-tinode-auth': `Token ${token}` }
      request({ port: edge.port, host: '127.0.0.1', path, headers, agent })
        .on('response', (answer) => resolve(text(answer)))
        .on('error', reject)
        .end()
    })
  const [ann, ben] = [await edge.user('ann'), await edge.user('ben')]
  return { edge, get, ann, ben, debts: edge.topics.debts, pressure: edge.topics.pressure }
}

/** More than the node does while a test lasts. */
const large = '/file?ms=1e6'

test("P10: a user's large file holds up their own files, but no neighbour and none of their messages", async () => {
  const { edge, get, ann, ben, debts, pressure } = await office()
  await edge.topics.indebt('somebody')
  const first = get(large, edge.token(ann))
  await eventually(() => debts.waitingOf(`http ${ann}`) === 1)
  const next = get('/file', edge.token(ann))
  await eventually(() => debts.waitingOf(`http ${ann}`) === 2)
  expect(await get('/file?ms=1', edge.token(ben))).toBe('served')
  expect(await get('/file?ms=1')).toBe('served')
  expect(debts.isInDebt(ann)).toBe(false)
  pressure.all = { isLate: false, isWaitedFor: false }
  expect(await Promise.all([first, next])).toEqual(['served', 'served'])
})

test('P10: the address pays for strangers, for tokens that count no more, and for routes without files', async () => {
  const { edge, get, ann, debts } = await office()
  const charge = vi.spyOn(debts, 'charge')
  await get('/file?ms=7')
  await get('/file?ms=7', edge.token(ann, { serial: 6 }))
  await get('/other?ms=7', edge.token(ann))
  const payers = charge.mock.calls.filter(([, ms]) => ms === 7).map(([payer]) => payer)
  expect(payers).toEqual(['http 127.0.0.1', 'http 127.0.0.1', 'http 127.0.0.1'])
})

test('a user who asks for a file counts as somebody who waits, and their address does not', async () => {
  const { edge, get, ann, pressure } = await office()
  const light = vi.spyOn(pressure, 'light')
  await get('/file', edge.token(ann))
  expect(light.mock.calls.map(([payer]) => payer)).toEqual([`http ${ann}`])
})

test('P10: the reads of a connection are paid by the user of its latest request', async () => {
  const { edge, get, ann, debts } = await office()
  const listen = vi.spyOn(ReadMeter.prototype, 'listen')
  onTestFinished(() => listen.mockRestore())
  const charge = vi.spyOn(debts, 'charge')
  const payerOfReads = (): string | undefined => {
    ;(listen.mock.contexts[0] as ReadMeter).add(6)
    return charge.mock.lastCall?.[0]
  }
  await get('/file', edge.token(ann))
  expect(payerOfReads()).toBe(`http ${ann}`)
  await get('/file')
  expect([payerOfReads(), listen.mock.calls.length]).toEqual(['http 127.0.0.1', 1])
})
