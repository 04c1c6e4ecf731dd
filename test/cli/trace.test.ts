import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { program } from '../../src/cli/program.ts'

/** What `trace` prints if a node refuses to describe the group, and has traced one message of it. */
async function trace(status: number, error: string): Promise<string> {
  const node = createServer(({ url }, response) => {
    if (url === '/healthz') return void response.end('{"alive":true}')
    const isTrace = url?.startsWith('/v1/trace') === true
    const body = isTrace ? { messages: [{ seq: 7, hops: [] }] } : { error, says: error }
    response.writeHead(isTrace ? 200 : status, { 'content-type': 'application/json' })
    response.end(JSON.stringify(body))
  }).listen(0, '127.0.0.1')
  onTestFinished(() => {
    vi.restoreAllMocks()
    node.close()
  })
  await once(node, 'listening')
  let out = ''
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => ((out += String(text)), true))
  vi.spyOn(process.stderr, 'write').mockImplementation(() => true)
  const admin = `127.0.0.1:${(node.address() as AddressInfo).port}`
  await program(['trace', 'grpAAAAAAAAAAE', '--count', '1', '--admin', admin]).parseAsync()
  return out
}

test('a group that has no owner is traced', async () => {
  expect(await trace(503, 'no-owner')).toContain('message 7')
})

test('one that does not exist is not', async () => {
  await expect(trace(404, 'no-such-topic')).rejects.toMatchObject({ exit: 'refused' })
})
