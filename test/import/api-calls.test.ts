import { createServer } from 'node:http'
import type { RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ApiCalls, ApiUnanswered } from '../../src/import/api-calls.ts'

async function callsTo(answer: RequestListener): Promise<ApiCalls> {
  const server = createServer(answer)
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  const { port } = server.address() as AddressInfo
  const calls = new ApiCalls({ addresses: [`127.0.0.1:${port}`], key: '' })
  onTestFinished(() => {
    calls.close()
    server.close()
  })
  return calls
}

test('a file is closed when its node breaks off', async () => {
  const opened: Readable[] = []
  const calls = await callsTo((request, response) => {
    if (opened.length < 3) request.socket.destroy()
    else request.resume().on('end', () => response.end('"kept"'))
  })
  const open = async (): Promise<Readable> => {
    const file = new Readable({ read: () => {} })
    file.push('a')
    if (opened.push(file) === 3) file.push(null)
    return file
  }
  expect(await calls.call('POST', '/', { file: { type: 'text/plain', open } })).toBe('kept')
  expect(opened.map((file) => file.destroyed)).toEqual([true, true, true])
})

test('an upload that breaks off after ten minutes is tried again, but not for ever', async () => {
  let tries = 0
  const now = performance.now.bind(performance)
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + tries * 600_000)
  onTestFinished(() => clock.mockRestore())
  const calls = await callsTo((request) => {
    tries++
    request.socket.destroy()
  })
  const called = calls.call('POST', '/')
  await expect(called).rejects.toThrow('no node could do POST /')
  await expect(called).rejects.toBeInstanceOf(ApiUnanswered)
  expect(tries).toBe(2)
})

test('what a proxy says while the node behind it restarts does not end the import', async () => {
  const answers = [
    [502, '<html>Bad Gateway</html>'],
    [503, ''],
    [504, '{"message":"upstream timed out"}'],
    [200, '"done"'],
  ] as const
  let tries = 0
  const calls = await callsTo((_, response) => {
    const [status, body] = answers[tries++]!
    response.writeHead(status).end(body)
  })
  expect(await calls.call('GET', '/')).toBe('done')
})

test.for([
  [200, '<html>Welcome</html>'],
  [404, 'Not Found'],
  [403, '{"message":"blocked by a firewall"}'],
  [413, ''],
] as const)("an answer %i that is not the API's says so", async ([status, body]) => {
  const calls = await callsTo((_, response) => response.writeHead(status).end(body))
  await expect(calls.call('GET', '/')).rejects.toThrow(`with ${status}, but not as the API does`)
})

test('a server that switches to another protocol is not the API', async () => {
  const headers = { connection: 'upgrade', upgrade: 'websocket' }
  const calls = await callsTo((_, response) => response.writeHead(101, headers).end())
  await expect(calls.call('GET', '/')).rejects.toThrow('with 101, but not as the API does')
})
