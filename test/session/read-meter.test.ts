import { once } from 'node:events'
import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { ReadMeter } from '../../src/session/read-meter.ts'
import { holdReading } from '../../src/tcp/hold-reading.ts'
import { readChunks } from '../../src/tcp/read-chunks.ts'
import { pair } from '../tcp/socket-pair.ts'
import { eventually } from './edge-fixture.ts'

/** A connection whose reads take as long as the test says. Whoever is charged is in debt until `pay`. */
async function metered(sender: { payer: string; address?: string } = { payer: 'ann' }) {
  const { client, accepted } = await pair()
  const bills: number[] = []
  const waiting: (() => void)[] = []
  let now = 0
  let heard = ''
  const debts = {
    chargedMs: 0,
    charge: (_payer: string, ms: number) => void bills.push(ms),
    whenPaid: (_payer: string, then: () => void) => void waiting.push(then),
  }
  const timers = { soon: (task: () => void) => task() }
  const first: number[] = []
  const firstReads = (_: unknown, ms: number): void => void first.push(ms)
  const deps = { debts, timers, firstReads, clock: { monotonic: () => now } }
  const meter = new ReadMeter(accepted, sender, deps)
  const read = (bytes: number, tookMs: number, requestsMs = 0): void => {
    meter.begin()
    now += tookMs
    debts.chargedMs += requestsMs
    meter.end(bytes)
  }
  /** All that was heard, after `text` had the time to come. */
  const heardAfter = async (text: string): Promise<string> => {
    await new Promise((sent) => client.write(text, sent))
    await turn()
    await turn()
    return heard
  }
  const hear = (bytes: Buffer): void => void (heard += bytes.toString())
  const pay = (): void => waiting.splice(0).forEach((then) => then())
  return { accepted, first, bills, waiting, read, hear, heardAfter, pay, heard: () => heard }
}

test.for([
  ['the time that it took', [60_000, 20], [20]],
  ['less what its requests were charged', [60_000, 20, 12], [8]],
  ['nothing if they were charged more', [60_000, 20, 30], []],
  ['little if it was small, however long the node stood still', [6, 9_000], []],
  ['100 ms at most', [60_000, 9_000], [100]],
] as const)('a read costs %s', async ([, [bytes, tookMs, requestsMs], bills]) => {
  const it = await metered()
  it.read(bytes, tookMs, requestsMs)
  expect(it.bills).toEqual(bills)
})

test('cheap reads add up, and requests buy no credit for them', async () => {
  const { read, bills, waiting } = await metered()
  read(1_000, 1, 500)
  for (let n = 0; n < 4; n++) read(1_000, 1)
  expect([bills, waiting]).toEqual([[], []])
  for (let n = 0; n < 6; n++) read(1_000, 1)
  expect([bills, waiting.length]).toEqual([[5, 5], 1])
})

test.for([
  ['a stranger', 'here', [2, 2, 2]],
  ['no user', 'ann', []],
] as const)(
  'P10: reads up to the first bill count for the opening of %s',
  async ([, payer, ms]) => {
    const { read, first } = await metered({ payer, address: 'here' })
    for (let n = 0; n < 9; n++) read(1_000, 2)
    expect(first).toEqual(ms)
  },
)

test.for(['a stream', 'the shared buffer'])(
  'who has not paid is not read by %s, whoever resumes, and a pause outlasts the debt',
  async (way) => {
    const { accepted, read, hear, heard, heardAfter, pay } = await metered()
    if (way === 'a stream') accepted.on('data', hear)
    else readChunks(accepted, hear)
    await heardAfter('a')
    await eventually(() => heard() === 'a')
    read(60_000, 20)
    accepted.pause().resume()
    expect(await heardAfter('b')).toBe('a')
    pay()
    await eventually(() => heard() === 'ab')
    read(60_000, 20)
    accepted.pause()
    pay()
    expect(await heardAfter('c')).toBe('ab')
    accepted.resume()
    await eventually(() => heard() === 'abc')
  },
)

test('a connection may be gone when its debt is paid', async () => {
  const { accepted, read, pay, waiting } = await metered()
  read(60_000, 20)
  await once(accepted.destroy(), 'close')
  pay()
  read(60_000, 20)
  expect(waiting).toEqual([])
})

test.for([
  [0, 'a'],
  [32 * 1024 * 1024, ''],
] as const)(
  'HTTP/2 is read again after a hold, unless a write waits: %i bytes',
  async ([bytes, heard]) => {
    const it = await metered()
    it.accepted.on('data', it.hear).write(Buffer.alloc(bytes))
    holdReading(it.accepted, true)?.()
    await it.heardAfter('a')
    await eventually(() => it.heard().length >= heard.length)
    expect(it.heard()).toBe(heard)
  },
)
