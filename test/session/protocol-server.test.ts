import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { ClientProtocol } from '../../src/session/client-protocol.ts'
import type { SessionOptions } from '../../src/session/session-options.ts'
import { TestEdge } from './edge-fixture.ts'
import { RawClient, upgradeRequest } from './raw-client.ts'

/** A server with one more protocol. */
async function open(options: Partial<SessionOptions>): Promise<TestEdge> {
  const protocol: ClientProtocol = {
    name: 'other',
    listen: ['ws://127.0.0.1:0'],
    path: '/sub',
    maxMessageBytes: 1_000,
    loginMs: 60_000,
    idleMs: 60_000,
    translator: () => ({ heard() {}, said() {} }),
  }
  const edge = new TestEdge(options, { protocols: [protocol] })
  edge.port = (await edge.edge.listen('127.0.0.1', 0)).port
  return edge
}

const portOf = ({ edge }: TestEdge): number => edge.otherPorts[0]!

test('a refused upgrade gives its place back, whatever the client sends after it', async () => {
  const edge = await open({ maxConnections: 4, spareConnections: 0 })
  for (let n = 0; n < 3; n++) {
    const socket = connect({ port: portOf(edge), host: '127.0.0.1', allowHalfOpen: true })
    socket.on('error', () => {})
    socket.write(upgradeRequest({}, 'GET /elsewhere HTTP/1.1'))
    await once(socket.resume(), 'end')
    await once(socket.end('more'), 'close')
  }
  await pause(50)
  const client = await RawClient.upgraded(edge.port)
  client.close()
  await edge.edge.close()
})

test('half a request does not keep the server from closing', async () => {
  const edge = await open({})
  const client = await RawClient.open(portOf(edge))
  client.socket.write('GET /su')
  await pause(50)
  expect(await Promise.race([edge.edge.close(), pause(2_000, 'open')])).toBeUndefined()
})
