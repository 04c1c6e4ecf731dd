import { expect, test } from 'vitest'
import { eventually, stockKey, TestEdge } from './edge-fixture.ts'
import { maskedFrame, RawClient, upgradeRequest } from './raw-client.ts'

const hoarder = '192.0.2.1'
const slow = '192.0.2.2'
const bytes = 100_000

/** A server with room for ten unfinished messages. Its clients say where they are. */
const openEdge = (): Promise<TestEdge> =>
  TestEdge.open({ allRequestsBytes: 10 * bytes, trustedProxies: ['127.0.0.1'] })

const held = (edge: TestEdge): number => edge.counts.get('session_unfinished_bytes') ?? 0

async function upgradedFrom(edge: TestEdge, address: string): Promise<RawClient> {
  const client = await RawClient.open(edge.port)
  client.socket.write(upgradeRequest({ 'X-Forwarded-For': address }))
  expect(await client.status()).toBe(101)
  return client
}

test('who begins many messages and ends none loses connections, and others do not', async () => {
  await using edge = await openEdge()
  const hi = maskedFrame(
    0x81,
    JSON.stringify({ hi: { id: 'slow', ver: '0.25', ua: 'x'.repeat(bytes) } }),
  )
  const patient = await upgradedFrom(edge, slow)
  patient.socket.write(hi.subarray(0, bytes / 2))
  await eventually(() => held(edge) >= bytes / 2 - 100)
  const hoarders: RawClient[] = []
  for (let n = 0; n < 15; n++) {
    const client = await upgradedFrom(edge, hoarder)
    client.socket.write(hi.subarray(0, bytes))
    hoarders.push(client)
  }
  await eventually(() => hoarders.filter(({ socket }) => socket.closed).length >= 5)
  expect(held(edge)).toBeLessThan(10 * bytes)
  patient.socket.write(hi.subarray(bytes / 2))
  await patient.until(() => patient.received.indexOf('"id":"slow","code":201'))
  for (const client of [patient, ...hoarders]) client.close()
  await eventually(() => held(edge) === 0)
})

test('the same for clients that poll', async () => {
  await using edge = await openEdge()
  const path = `/v0/channels/lp?apikey=${stockKey}`
  const head = (sid: number): string =>
    `POST ${path}&sid=0-${sid} HTTP/1.1\r\nhost: x\r\ncontent-length: ${bytes}\r\n\r\n`
  const hoarders: RawClient[] = []
  for (let n = 0; n < 15; n++) {
    const client = await RawClient.open(edge.port)
    client.socket.write(head(n) + 'x'.repeat(bytes - 1))
    hoarders.push(client)
  }
  await eventually(() => hoarders.filter(({ socket }) => socket.closed).length >= 5)
  expect(held(edge)).toBeLessThan(10 * bytes)
  for (const client of hoarders) client.close()
  await eventually(() => held(edge) === 0)
})

test('a small fragment counts with the read in which it came, because it may keep that', async () => {
  await using edge = await openEdge()
  const client = await upgradedFrom(edge, hoarder)
  const pongs = Buffer.concat(Array(400).fill(maskedFrame(0x8a, 'x'.repeat(125))))
  const reads = Array.from({ length: 100 }, (_, n) => [maskedFrame(n === 0 ? 1 : 0, 'x'), pongs])
  client.socket.write(Buffer.concat(reads.flat()))
  await eventually(() => client.socket.closed)
})
