import { expect, onTestFinished, test } from 'vitest'
import { goimProtocol } from '../../src/goim/goim-protocol.ts'
import { grpcProtocol } from '../../src/grpc/grpc-protocol.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { kimProtocol } from '../../src/kim/kim-protocol.ts'
import { RawClient } from '../e2e/raw-client.ts'
import { StockGoimClient } from '../goim/stock-client.ts'
import { definition, noFiles, StockGrpcClient } from '../grpc/stock-client.ts'
import { kimSecret, StockKimClient } from '../kim/stock-client.ts'
import { eventually, stockKey } from './edge-fixture.ts'
import { LiveWorld } from './live-world.ts'

const maxMessageBytes = 32 * 1024

/** Logs in by long polling. The result polls once, and gives the status. */
async function polling(address: string, token: string): Promise<() => Promise<number>> {
  const base = `http://${address}/v0/channels/lp?apikey=${stockKey}`
  const { ctrl } = (await (await fetch(base, { method: 'POST' })).json()) as any
  const post = (body = '') => fetch(`${base}&sid=${ctrl.params.sid}`, { method: 'POST', body })
  for (const message of [{ hi: { ver: '0.25' } }, { login: { scheme: 'token', secret: token } }]) {
    await post(JSON.stringify(message))
    expect(await (await post()).json()).toMatchObject({ ctrl: { code: 200 } })
  }
  return async () => (await post()).status
}

const order = (request: object) => (live: LiveWorld, uid: UserId) =>
  live.world.node(2).hub.order(uid, { admin: 'test', ...request } as never)

test.for([
  ['a suspension', order({ kind: 'set-state', state: 'susp' })],
  ['a deletion', order({ kind: 'close' })],
  ['a log-out', order({ kind: 'revoke', by: '' })],
  ['another level', order({ kind: 'set-level', level: 'root' })],
  ['a new secret', (live: LiveWorld) => live.edges[0]!.secretChanged(0)],
] as const)('%s closes the connections of every protocol', async ([, happen]) => {
  const live = await LiveWorld.open(3, {}, () => [
    goimProtocol({ listen: ['tcp://127.0.0.1:0', 'ws://127.0.0.1:0'], trustsMids: false }),
    kimProtocol({ listen: ['ws://127.0.0.1:0'], tokens: { secret: kimSecret }, maxMessageBytes }),
    grpcProtocol({ listen: ['127.0.0.1:0'], definition, maxMessageBytes, files: noFiles }),
  ])
  onTestFinished(() => live.close())
  const [edge, address] = [live.edges[0]!, live.addresses[0]!]
  const [tcpPort, webPort, kimPort, grpcPort] = edge.otherPorts
  const own = await RawClient.signUp(address, 'ann')
  const { token } = own
  const poll = await polling(address, token)
  const goims = [await StockGoimClient.tcp(tcpPort!), await StockGoimClient.webSocket(webPort!)]
  for (const goim of goims) await goim.ask(7, JSON.stringify({ token }))
  const kim = await StockKimClient.login(kimPort!, 'ann')
  const grpc = new StockGrpcClient(`127.0.0.1:${grpcPort}`)
  onTestFinished(() => grpc.close())
  await grpc.ask('hi', { ver: '0.25' })
  const login = { scheme: 'token', secret: Buffer.from(token, 'base64') }
  expect((await grpc.ask('login', login)).code).toBe(200)
  expect(edge.sessions).toBe(6)

  await happen(live, own.uid as UserId)
  await eventually(() => edge.sessions === 0)
  await Promise.all([own.closed, grpc.ended()])
  await eventually(() => [...goims, kim].every(({ isClosed }) => isClosed))
  expect([await poll(), await poll()]).toEqual([200, 403]) // ctrl 205 comes first
})
