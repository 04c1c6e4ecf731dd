import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { expect, onTestFinished, test } from 'vitest'
import { ApiCalls } from '../../src/import/api-calls.ts'

test('a file is closed when its node breaks off', async () => {
  const opened: Readable[] = []
  const server = createServer((request, response) => {
    if (opened.length < 3) request.socket.destroy()
    else request.resume().on('end', () => response.end('"kept"'))
  })
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  const { port } = server.address() as AddressInfo
  const calls = new ApiCalls({ addresses: [`127.0.0.1:${port}`], key: '' })
  onTestFinished(() => {
    calls.close()
    server.close()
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
