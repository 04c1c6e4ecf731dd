import { once } from 'node:events'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { goimProtocol } from '../../src/goim/goim-protocol.ts'
import { bodies, encodeBody } from '../../src/kim/bodies.ts'
import { kimProtocol } from '../../src/kim/kim-protocol.ts'
import { writePacket } from '../../src/kim/packets.ts'
import { frame } from '../goim/stock-client.ts'
import { kimSecret } from '../kim/stock-client.ts'
import { eventually } from './edge-fixture.ts'
import { liveHeap } from './heap.ts'
import { LiveWorld } from './live-world.ts'

/** Strangers who send thousands of tiny requests behind their login, all in one read of the socket. */
const strangers = 10
const readBytes = 64 * 1024
let live: LiveWorld
let sockets: Socket[]

beforeEach(async () => {
  sockets = []
  const tokens = { secret: kimSecret }
  live = await LiveWorld.open(1, { upgradesPerAddress: 0 }, () => [
    goimProtocol({ listen: ['tcp://127.0.0.1:0'], trustsMids: false }),
    kimProtocol({ listen: ['ws://127.0.0.1:0'], tokens, maxMessageBytes: readBytes }),
  ])
})

afterEach(async () => {
  for (const socket of sockets) socket.destroy()
  await live.close()
})

/** The heap that each stranger takes. The first one compiles the code. */
async function bytesEach(come: () => Promise<void>): Promise<number> {
  await come()
  const before = liveHeap()
  for (let n = 0; n < strangers; n++) await come()
  return (liveHeap() - before) / strangers
}

test('P10: a refused client of goim takes no more memory than it has sent', async () => {
  const burst = Buffer.concat([frame(7, 1, '{}'), ...Array<Buffer>(4_000).fill(frame(2, 2))])
  const port = live.edges[0]!.otherPorts[0]!
  const bytes = await bytesEach(async () => {
    const socket = connect({ host: '127.0.0.1', port, allowHalfOpen: true })
    sockets.push(socket)
    socket.resume().write(burst)
    await once(socket, 'end')
  })
  expect(bytes).toBeLessThan(readBytes)
})

test('P10: nor does a client of KIM whose login waits for the debts of its address', async () => {
  const waiting: (() => void)[] = []
  const { debts } = live.world.node(1).hub
  vi.spyOn(debts, 'paid').mockImplementation(() => new Promise((paid) => waiting.push(paid)))
  const login = writePacket({ command: 'login.signin' }, encodeBody(bodies.login, { token: 'x' }))
  const request = writePacket({}, Buffer.alloc(0))
  /** A binary message of a WebSocket, with a mask of zeros. */
  const message = (bytes: Buffer) => Buffer.from([0x82, 0x80 + bytes.length, 0, 0, 0, 0, ...bytes])
  const burst = Buffer.concat([message(login), ...Array<Buffer>(3_500).fill(message(request))])
  const bytes = await bytesEach(async () => {
    const client = new WebSocket(`ws://127.0.0.1:${live.edges[0]!.otherPorts[1]}/`)
    client.on('error', () => {})
    const [{ socket }] = await once(client, 'upgrade')
    sockets.push(socket)
    socket.write(burst)
    await eventually(() => waiting.length === sockets.length)
  })
  expect(bytes).toBeLessThan(2 * readBytes)
})
