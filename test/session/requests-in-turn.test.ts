import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { expect, test } from 'vitest'
import type { HttpCall, HttpRoute } from '../../src/session/http-route.ts'
import { eventually, TestEdge } from './edge-fixture.ts'

const request = (path: string): string => `GET ${path} HTTP/1.1\r\nhost: here\r\n\r\n`

/** Sends before it has the answers. */
function pipeline(
  port: number,
  requests: readonly string[],
): { socket: Socket; text: () => string } {
  const socket = connect(port, '127.0.0.1')
  let text = ''
  socket.on('data', (bytes) => (text += bytes.toString()))
  socket.on('error', () => {}) // it is cut
  socket.write(requests.join(''))
  return { socket, text: () => text }
}

test('a connection that sends requests without waiting for answers has one under way', async () => {
  const begun: HttpCall[] = []
  const route: HttpRoute = {
    path: '/slow/',
    methods: ['GET'],
    needsKey: false,
    handle: (call) => void begun.push(call),
  }
  await using edge = await TestEdge.open({}, [route])
  const names = Array.from({ length: 16 }, (_, n) => `/slow/${n}`)
  const { socket, text } = pipeline(edge.port, names.map(request))
  for (let n = 0; n < names.length; n++) {
    await eventually(() => begun.length > n)
    expect(begun.length).toBe(n + 1)
    begun[n]?.response.end(`<${begun[n]?.path}>`)
  }
  await eventually(() => text().includes('</slow/15>'))
  expect(text().match(/<.*?>/g)).toEqual(names.map((name) => `<${name}>`))
  socket.destroy()
})

test('a connection on which too many requests wait is cut, and begins no more', async () => {
  let begun = 0
  const route: HttpRoute = {
    path: '/slow',
    methods: ['GET'],
    needsKey: false,
    handle: () => void begun++,
  }
  await using edge = await TestEdge.open({}, [route])
  const { socket } = pipeline(edge.port, Array<string>(5_000).fill(request('/slow')))
  await eventually(() => socket.destroyed)
  expect(begun).toBe(1)
  expect(edge.counts.get('session_crowded_connections_total')).toBe(1)
  expect((await fetch(`http://127.0.0.1:${edge.port}/none`)).status).toBe(404)
})

test.for([
  ['of ours', 'PUT /slow HTTP/1.1\r\nhost: here\r\n\r\n'],
  ['of Node', 'GET /slow HTTP/1.1\r\n\r\n'],
] as const)('no request begins behind a refusal %s that ends the connection', async ([, first]) => {
  let begun = 0
  const route: HttpRoute = {
    path: '/slow',
    methods: ['GET'],
    needsKey: false,
    handle: () => void begun++,
  }
  await using edge = await TestEdge.open({}, [route])
  const { socket } = pipeline(edge.port, [first, request('/slow')])
  await eventually(() => socket.destroyed)
  expect(begun).toBe(0)
})
