import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { FlotillaClient } from '../../src/client/client.ts'
import { Publisher } from '../../src/client/publisher.ts'
import { stockApiKey } from './stock-client.ts'
import { TestCluster } from './cluster.ts'

test('a collector of spans that does not answer does not make a stop fail', async () => {
  const collector = createServer(() => {})
  await new Promise<void>((listening) => collector.listen(0, '127.0.0.1', listening))
  onTestFinished(() => collector.close().closeAllConnections())
  await using cluster = await TestCluster.start(1, {
    'trace-collectors': [`http://127.0.0.1:${(collector.address() as AddressInfo).port}/`],
    'trace-every': 1,
  })
  const { client: address, logFile } = cluster.nodes[0]!
  const client = new FlotillaClient({ addresses: [address], apiKey: stockApiKey })
  onTestFinished(() => client.close())
  await client.connect()
  await client.createAccount({ login: 'anna', password: 'correct horse' })
  const { subscription } = await client.createGroup({ fn: 'Lunch' }, { data: () => {} })
  await new Publisher(client).publish(subscription!.topic, 'Who is hungry?')
  client.close()
  expect(await cluster.stop(0, 'SIGTERM')).toBe(0)
  expect(readFileSync(logFile, 'utf8')).toContain('the last spans are lost')
})
