import { once } from 'node:events'
import { Agent, createServer } from 'node:http'
import { connect } from 'node:net'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { HttpSender } from '../../src/hooks/http-sender.ts'

test.for([
  [500, 400, 0, 400, '201'],
  [500, 400, 0, 600, 'no answer'],
  [500, 600, 0, 0, 'no answer'],
  [3_000, 2_900, 0, 2_000, '201'],
  [3_000, 2_900, 0, 2_200, 'no answer'],
  // TLS 1.2 takes two round trips.
  [500, 300, 600, 300, '201'],
  [500, 300, 300, 600, 'no answer'],
  // The kernel accepts the connections of a program that hangs.
  [500, 1, 600, 0, 'no answer'],
] as const)(
  'within %i ms, TCP takes %i, TLS %i and the answer %i: %s',
  async ([withinMs, connectMs, handshakeMs, answerMs, outcome]) => {
    const server = createServer((_, response) => {
      vi.advanceTimersByTime(answerMs)
      response.writeHead(201).end()
    })
    const sender = new HttpSender({ allowsPrivate: true, perHost: 1, inAll: 1 })
    // A request that was given up may still arrive, so the clock stays until the server has ended.
    onTestFinished(async () => {
      sender.close()
      await once(server.close(), 'close')
      vi.useRealTimers()
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const { port } = server.address() as AddressInfo
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
    using far = vi.spyOn(Agent.prototype, 'createConnection')
    far.mockImplementation(() => {
      const socket = connect(port, '127.0.0.1')
      const shakeHands = (): void => {
        vi.advanceTimersByTime(handshakeMs)
        socket.emit('secureConnect')
      }
      socket.once('connect', () => {
        vi.advanceTimersByTime(connectMs)
        if (handshakeMs > 0) process.nextTick(shakeHands)
      })
      return handshakeMs > 0 ? Object.assign(socket, { encrypted: true }) : socket
    })
    const posted = sender.post(`http://127.0.0.1:${port}/`, { headers: {}, body: '{}', withinMs })
    expect(await posted.then(({ status }) => String(status), String)).toContain(outcome)
  },
)
