import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { program } from '../../src/cli/program.ts'

/** What `trace` prints if a node refuses to describe the group, and has one old and one new message of it. Three publishes fail meanwhile. */
async function trace(status: number, error: string): Promise<string> {
  const [old, fresh] = [6, 7].map((seq) => ({ seq, hops: [] }))
  const reports = [{ messages: [old], failed: 2 }]
  const next = () => reports.shift() ?? { messages: [old, fresh], failed: 5 }
  const node = createServer(({ url }, response) => {
    if (url === '/healthz') return void response.end('{"alive":true}')
    const isTrace = url?.startsWith('/v1/trace') === true
    const body = isTrace ? next() : { error, says: error }
    response.writeHead(isTrace ? 200 : status, { 'content-type': 'application/json' })
    response.end(JSON.stringify(body))
  }).listen(0, '127.0.0.1')
  onTestFinished(() => {
    vi.restoreAllMocks()
    node.close()
  })
  await once(node, 'listening')
  let out = ''
  for (const stream of [process.stdout, process.stderr])
    vi.spyOn(stream, 'write').mockImplementation((text) => ((out += String(text)), true))
  const admin = `127.0.0.1:${(node.address() as AddressInfo).port}`
  await program(['trace', 'grpAAAAAAAAAAE', '--count', '1', '--admin', admin]).parseAsync()
  return out
}

test('a group that has no owner is traced, without what an earlier trace has left', async () => {
  const shown = await trace(503, 'no-owner')
  expect(shown).toContain('message 7')
  expect(shown).not.toContain('message 6')
  expect(shown.match(/got an error.*/g)).toEqual(['got an error: 3'])
})

test('one that does not exist is not', async () => {
  await expect(trace(404, 'no-such-topic')).rejects.toMatchObject({ exit: 'refused' })
})
