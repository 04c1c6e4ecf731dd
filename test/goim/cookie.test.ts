import { once } from 'node:events'
import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { goimProtocol } from '../../src/goim/goim-protocol.ts'
import { liveHeap } from '../session/heap.ts'
import { LiveWorld } from '../session/live-world.ts'
import { frame } from './stock-client.ts'

test('P10: a client that has logged in does not keep its cookies in memory', async () => {
  const live = await LiveWorld.open(1, { upgradesPerAddress: 0 }, () => [
    goimProtocol({ listen: ['ws://127.0.0.1:0'], trustsMids: true }),
  ])
  const sockets: WebSocket[] = []
  /** The memory that each of so many further clients takes. */
  const bytesEach = async (count: number, cookie: string): Promise<number> => {
    const before = liveHeap()
    for (let n = 0; n < count; n++) {
      const url = `ws://127.0.0.1:${live.edges[0]!.otherPorts[0]}/sub`
      const socket = new WebSocket(url, { headers: { cookie } })
      sockets.push(socket)
      await once(socket, 'open')
      socket.send(frame(7, 1, '{"mid":5}'))
      await once(socket, 'message')
    }
    return (liveHeap() - before) / count
  }
  await bytesEach(30, 'a=b') // compiles the code
  // What earlier tests of this worker have left may come or go in one round.
  const more: number[] = []
  for (let round = 0; round < 3; round++)
    more.push((await bytesEach(20, 'a='.padEnd(15_000, 'b'))) - (await bytesEach(20, 'a=b')))
  for (const socket of sockets) socket.terminate()
  await live.close()
  expect(more.toSorted((a, b) => a - b)[1]).toBeLessThan(7_500)
})
