import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { HttpSender } from '../../src/hooks/http-sender.ts'

const created = 'HTTP/1.1 201 Created\r\ncontent-length: 0\r\n\r\n'

/** The address of a server that says this to each request, and never ends a connection. */
async function saying(answer: string): Promise<string> {
  const server = createServer((socket) => {
    socket.on('data', () => socket.write(answer))
    socket.on('error', () => socket.destroy())
  })
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  onTestFinished(() => void server.close())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
}

/** Sends with one connection for all. */
function poster() {
  const sender = new HttpSender({ allowsPrivate: true, perHost: 1, inAll: 1 })
  onTestFinished(() => sender.close())
  return (url: string, withinMs = 3_000) => sender.post(url, { headers: {}, body: '{}', withinMs })
}

test('a server that changes the protocol has not answered', async () => {
  const url = await saying('HTTP/1.1 101 Switching\r\nconnection: upgrade\r\nupgrade: x\r\n\r\n')
  await expect(poster()(url, 50)).rejects.toThrow('no answer within 50 ms')
})

test('the time of a request runs while it waits for a connection', async () => {
  const post = poster()
  const url = await saying('')
  post(url, 600_000).catch(() => 'broken off when the test ends')
  await expect(post(url, 50)).rejects.toThrow('no answer within 50 ms')
})

test('idle connections give way to requests for other servers', async () => {
  const post = poster()
  const [one, other] = [await saying(created), await saying(created)]
  expect((await post(one)).status).toBe(201)
  expect((await post(other)).status).toBe(201)
  const both = await Promise.all([post(other), post(one)])
  expect(both.map(({ status }) => status)).toEqual([201, 201])
})

test('a long answer is cut off, and its status counts', async () => {
  const post = poster()
  const url = await saying(`HTTP/1.1 200 OK\r\ncontent-length: 70000\r\n\r\n${'x'.repeat(70_000)}`)
  for (const { status, body } of [await post(url), await post(url)]) {
    expect([status, body.length]).toEqual([200, 64 * 1024])
  }
})
