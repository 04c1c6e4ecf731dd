import { once } from 'node:events'
import { connect } from 'node:http2'
import type { ClientHttp2Stream, OutgoingHttpHeaders } from 'node:http2'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ServerMessage } from '../../src/edge/server-message.ts'
import { grpcProtocol } from '../../src/grpc/grpc-protocol.ts'
import type { SessionOptions } from '../../src/session/session-options.ts'
import { eventually } from '../session/edge-fixture.ts'
import { liveBuffers, liveHeap } from '../session/heap.ts'
import { LiveWorld } from '../session/live-world.ts'
import { definition, noFiles } from './stock-client.ts'

/** A node, and a connection of a proxy to it whose calls take no data. */
async function deafClient(options: Partial<SessionOptions> = {}) {
  const live = await LiveWorld.open(1, { trustedProxies: ['127.0.0.1'], ...options }, () => [
    grpcProtocol({ listen: ['127.0.0.1:0'], definition, maxMessageBytes: 1_024, files: noFiles }),
  ])
  const edge = live.edges[0]!
  const settings = { initialWindowSize: 0 }
  const connection = connect(`http://127.0.0.1:${edge.otherPorts[0]}`, { settings })
  onTestFinished(() => (connection.destroy(), live.close()))
  await once(connection, 'localSettings')
  const call = (headers: OutgoingHttpHeaders = {}): ClientHttp2Stream =>
    connection
      .request({
        ':method': 'POST',
        ':path': '/pbx.Node/MessageLoop',
        'content-type': 'application/grpc',
        ...headers,
      })
      .on('error', () => {})
  return { edge, call }
}

const answerOf = async (stream: ClientHttp2Stream) => (await once(stream, 'response'))[0]

test('P10: a call keeps nothing of headers that nobody reads', async () => {
  const { edge, call } = await deafClient()
  const before = liveHeap()
  for (let n = 0; n < 10; n++) call({ 'many-bin': 'AA,'.repeat(10_000) })
  await eventually(() => edge.sessions === 10)
  expect(liveHeap() - before).toBeLessThan(3_000_000)
})

test.for([':authority', 'x-forwarded-for', 'forwarded'])(
  'P10: those that it keeps are short: %s',
  async (name) => {
    const { edge, call } = await deafClient()
    const long = call({ [name]: 'a'.repeat(5_000) }).end()
    expect((await answerOf(long))[':status']).toBe(431)
    call({ [name]: 'a'.repeat(3_000) })
    await eventually(() => edge.sessions === 1)
  },
)

test('an odd letter in a header neither hides the client, nor is written to the log', async () => {
  const logged = vi.spyOn(console, 'error')
  onTestFinished(() => logged.mockRestore())
  const { edge, call } = await deafClient()
  call({ 'x-forwarded-for': 'é, 10.7.7.7', other: 'é' })
  await eventually(() => edge.sessions === 1)
  expect([edge.table.all()[0]!.address, logged.mock.calls]).toEqual(['10.7.7.7', []])
})

test('P10: a message that waits for many calls is in memory once, as it is counted', async () => {
  const { edge, call } = await deafClient()
  const calls = Array.from({ length: 50 }, () => call())
  await eventually(() => edge.sessions === calls.length)
  const content = 'x'.repeat(100_000)
  const message = new ServerMessage(JSON.stringify({ data: { topic: 'grpA', seq: 1, content } }))
  const before = liveBuffers()
  for (const session of edge.table.all()) session.deliver(message)
  await Promise.all(calls.map(answerOf))
  expect(liveBuffers() - before).toBeLessThan(10 * content.length)
})

test('P10: calls whose end is not read count for their address, and leave places to others', async () => {
  const { edge, call } = await deafClient({ maxConnections: 10 })
  const hi = Buffer.from([0, 0, 0, 0, 2, 0x0a, 0])
  const isTaken = async (from: string): Promise<boolean> => {
    const answer = await answerOf(call({ 'x-forwarded-for': from }).end(hi))
    await eventually(() => edge.sessions === 0)
    return answer['grpc-status'] === undefined
  }
  let taken = 0
  while (taken < 10 && (await isTaken('10.0.0.1'))) taken++
  expect(taken).toBe(6)
  expect(await isTaken('10.0.0.2')).toBe(true)
})
