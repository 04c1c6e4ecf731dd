import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo, LookupFunction } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { adminCall } from '../../src/admin/admin-call.ts'
import { sharing } from '../../src/tcp/name-lookups.ts'

test('a name has one lookup at a time, all hear its answer, and none is remembered', () => {
  const open: Parameters<LookupFunction>[] = []
  const lookUp = sharing((...lookup) => void open.push(lookup))
  const heard: unknown[] = []
  const ask = (name: string) => lookUp(name, {}, (_error, address) => heard.push([name, address]))
  for (const name of ['a', 'b', 'a']) ask(name)
  open.shift()?.[2](null, '10.0.0.1')
  ask('a')
  expect(heard).toEqual([
    ['a', '10.0.0.1'],
    ['a', '10.0.0.1'],
  ])
  expect(open.map(([name]) => name)).toEqual(['b', 'a'])
})

test('the time for a call of an admin address begins after the lookup', async () => {
  const server = createServer((_request, response) => response.end('{}')).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const { port } = server.address() as AddressInfo
  const reply = adminCall(`localhost:${port}`, { method: 'GET', path: '/', timeoutMs: 2_000 })
  await new Promise((resolve) => process.nextTick(resolve)) // the request has its socket
  vi.advanceTimersByTime(5_000)
  expect((await reply).code).toBe(200)
})
