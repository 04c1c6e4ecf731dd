import { expect, onTestFinished, test } from 'vitest'
import { openAdminHttp } from '../../src/admin/admin-http.ts'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import { splitAddress } from '../../src/config/address.ts'
import { eventually } from '../session/edge-fixture.ts'
import { RawClient } from '../session/raw-client.ts'
import { SlowReads } from '../session/slow-reads.ts'

const get = (path: string, host = 'x', more = ''): string =>
  `GET ${path} HTTP/1.1\r\nhost: ${host}\r\n${more}\r\n`

/** Asks so often over one new connection, each time after the answer before. */
async function ask(port: number, text: string, times: number): Promise<void> {
  const client = await RawClient.open(port)
  for (let n = 1; n <= times; n++) {
    client.socket.write(text)
    await eventually(() => client.received.toString().split('HTTP/1.1 ').length > n)
  }
}

test.for([
  ['a scrape of a stranger', get('/metrics'), 1, true],
  ['probes of a stranger', get('/healthz'), 8, true],
  ['empty lines before a request', '\r\n'.repeat(600) + get('/'), 1, true],
  ['not this machine', get('/metrics', 'localhost'), 12, false],
  ['not who has the token', get('/metrics', 'x', 'authorization: Bearer t\r\n'), 12, false],
] as const)('P10: who pays at the admin address: %s', async ([, text, times, pays]) => {
  const reads = new SlowReads()
  reads.owe()
  const admin = await openAdminHttp({
    listen: '127.0.0.1:0',
    token: () => 't',
    clusterName: 'c',
    facts: () => undefined,
    administration: () => undefined,
    people: () => undefined,
    backups: () => undefined,
    metrics: new MetricRegistry({}),
    metering: reads,
  })
  onTestFinished(() => admin.close())
  const { port } = splitAddress(admin.address)
  await ask(port, text, times)
  await ask(port, get('/healthz'), 1) // a new connection does not wait for the debts of requests
  expect(reads.waiting).toHaveLength(pays ? 1 : 0)
  reads.debtors.add('admin connections 127.0.0.1')
  const held = ask(port, get('/healthz'), 1)
  await eventually(() => reads.waiting.length === (pays ? 2 : 1))
  reads.pay()
  await held
})
