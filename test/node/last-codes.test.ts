import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { startNode } from '../../src/node/start-node.ts'
import { RawClient } from '../e2e/raw-client.ts'

test('a node that stops sends the codes that it has promised', async () => {
  let taken = 0
  // A slow gateway. The node sends four codes at a time, so the fifth waits.
  const gateway = createServer((_request, response) => {
    taken++
    void client.closed.then(() => setTimeout(() => response.end(), 300))
  })
  await new Promise<void>((resolve) => gateway.listen(0, '127.0.0.1', resolve))
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-codes-'))
  const webhook = `http://127.0.0.1:${(gateway.address() as AddressInfo).port}`
  const file = join(folder, 'codes.json')
  writeFileSync(file, JSON.stringify({ tel: { webhook } }), { mode: 0o600 })
  const node = await startNode({ options: { 'code-delivery': file } })
  onTestFinished(async () => {
    await node.close()
    gateway.close()
    rmSync(folder, { recursive: true })
  })
  const client = await RawClient.signUp(node.client, 'anna')
  await client.must({ sub: { topic: 'me' } })
  for (let n = 0; n < 5; n++)
    await client.must({ set: { topic: 'me', cred: { meth: 'tel', val: `+493012345${n}` } } })
  await node.close()
  expect(taken).toBe(5)
})
