import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { startNode } from '../../src/node/start-node.ts'
import { RawClient } from '../e2e/raw-client.ts'

test('a node that stops keeps the receipt of a client that has just left', async () => {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-receipts-'))
  let node = await startNode({ data })
  onTestFinished(() => node.close().finally(() => rmSync(data, { recursive: true })))
  const writer = await RawClient.signUp(node.client, 'writer')
  let reader = await RawClient.signUp(node.client, 'reader')
  const topic = await writer.newGroup()
  await reader.must({ sub: { topic } })
  const stops = 5
  for (let n = 0; n < stops; n++) await writer.must({ pub: { topic, content: 'hello' } })
  writer.close()

  for (let seq = 1; seq <= stops; seq++) {
    void reader.ask({ note: { topic, what: 'read', seq } })
    await reader.ask({ hi: {} }) // answered without a word to any partition
    reader.close()
    await reader.closed
    await node.close()
    node = await startNode({ data })
    reader = await RawClient.logIn(node.client, reader.token)
    await reader.must({ sub: { topic } })
    expect((await reader.must({ get: { topic, what: 'desc' } })).desc.read).toBe(seq)
  }
  reader.close()
})
