import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startNode } from '../../src/node/start-node.ts'
import { CodePost } from '../../src/validators/code-post.ts'
import { until } from '../e2e/cluster.ts'
import { RawClient } from '../e2e/raw-client.ts'

/** A node that has promised so many codes, which go to this gateway. */
async function promising(codes: number, answer: RequestListener) {
  const gateway = createServer(answer)
  await new Promise<void>((resolve) => gateway.listen(0, '127.0.0.1', resolve))
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-codes-'))
  const webhook = `http://127.0.0.1:${(gateway.address() as AddressInfo).port}`
  const file = join(folder, 'codes.json')
  writeFileSync(file, JSON.stringify({ tel: { webhook } }), { mode: 0o600 })
  const node = await startNode({ options: { 'code-delivery': file, 'log-level': 'error' } })
  const open = vi.spyOn(CodePost.prototype, 'open', 'get')
  onTestFinished(async () => {
    await node.close()
    open.mockRestore()
    gateway.close()
    rmSync(folder, { recursive: true })
  })
  const client = await RawClient.signUp(node.client, 'anna')
  await client.must({ sub: { topic: 'me' } })
  for (let n = 0; n < codes; n++)
    await client.must({ set: { topic: 'me', cred: { meth: 'tel', val: `+493012345${n}` } } })
  return { node, open }
}

test('a node that stops sends the codes that it has promised', async () => {
  let taken = 0
  // The node sends four codes at a time, so the fifth waits. The gateway answers when the stop has looked more than once.
  const { node, open } = await promising(5, (_request, response) => {
    taken++
    void until('a stop that waits', () => open.mock.calls.length > 2).then(() => response.end())
  })
  await node.close()
  expect(taken).toBe(5)
  expect(open).toHaveLastReturnedWith(0)
})

test('a code that the gateway refuses does not hold up the stop', async () => {
  const { node, open } = await promising(1, (_request, response) => response.writeHead(400).end())
  await node.close()
  expect(open).toHaveLastReturnedWith(0)
})
