import { expect, test } from 'vitest'
import { work } from '../../src/edge/work-debts.ts'
import type { TurnFlusher } from '../../src/session/turn-flusher.ts'
import { TranslatedClient } from '../../src/session/translated-client.ts'
import type { Carrier, ClientAnswer } from '../../src/session/translated-client.ts'

/** A client whose requests are answered when the test wants. `reads`: whether its socket is read. */
function client(heard = (_bytes: Buffer): void => {}) {
  const state = { reads: true, sent: 0, ms: 0, bytes: 0 }
  const outlet = { writableLength: 0, write: () => true, cork() {}, uncork() {}, once() {} }
  const carrier = {
    outlet,
    isWebSocket: false,
    pause: () => (state.reads = false),
    resume: () => (state.reads = true),
    close() {},
  } as unknown as Carrier
  const bounds = { frames: 1e6, bytes: 1e9 }
  const flusher = {
    bounds,
    high: bounds,
    low: bounds,
    memory: { add: () => true, take: () => true, bytes: 0, maxBytes: 1e9 },
    plan: () => void state.sent++,
  } as unknown as TurnFlusher
  const debts = {
    charge: (_payer: string, ms: number) => void (state.ms += ms),
    paid: () => undefined,
  }
  const memory = { add: (bytes: number) => void (state.bytes += bytes), isFull: () => false }
  const it = new TranslatedClient(carrier, flusher, () => ({ heard, said() {} }), debts, memory)
  return { it, state, outlet }
}

test.for([
  ['many small ones', 1_024, 10],
  ['some large ones', 4, 128 * 1024],
] as const)(
  'requests that wait, %s: no more are read until half are answered',
  ([, most, bytes]) => {
    const { it, state } = client()
    const answers: ClientAnswer[] = []
    for (let n = 1; n < most; n++) answers.push(it.owe(bytes))
    expect(state.reads).toBe(true)
    answers.push(it.owe(bytes))
    expect(state.reads).toBe(false)
    // In the order of the requests: the last answers free nothing.
    for (const answer of answers.splice(most / 2)) answer(null)
    expect(state.reads).toBe(false)
    for (const answer of answers.splice(0)) answer(null)
    expect(state.reads).toBe(true)
  },
)

test('P10: what comes during a pause counts, and is heard in its order before the socket is read again', async () => {
  const heard: string[] = []
  const { it, state } = client((bytes) => {
    heard.push(String(bytes))
    it.pause()
  })
  for (const text of ['a', 'bb', 'ccc']) it.heard(Buffer.from(text))
  const after = async (): Promise<unknown[]> => {
    it.resume()
    await Promise.resolve()
    return [heard.join(), state.bytes, state.reads]
  }
  expect([heard, state.bytes]).toEqual([['a'], 5])
  expect(await after()).toEqual(['a,bb', 3, false])
  expect(await after()).toEqual(['a,bb,ccc', 0, false])
  expect(await after()).toEqual(['a,bb,ccc', 0, true])
})

test('P10: empty requests count for their address, until they are answered or the client has gone', () => {
  const { it, state } = client()
  const answer = it.owe(0)
  it.owe(0)
  it.pause()
  it.heard(Buffer.from('late'))
  expect(state.bytes).toBe(2_052)
  answer(null)
  expect(state.bytes).toBe(1_028)
  it.gone(1006)
  expect(state.bytes).toBe(0)
})

test('what does not fit into the queue is the end, also if the session sends nothing more', async () => {
  const { it, outlet } = client()
  outlet.writableLength = 1e9
  it.send(Buffer.from('lost'))
  outlet.writableLength = 0
  it.send(Buffer.from('behind the gap'))
  expect(it.waiting).toBe(0)
  await Promise.resolve()
  expect(it.isOpen).toBe(false)
})

test('P10: large answers do not pile up behind one that is late', () => {
  const { it } = client()
  it.owe(100)
  let held = 0
  for (; it.isOpen && held < 100; held++) it.owe(100)(Buffer.alloc(1024 * 1024))
  expect(held).toBe(4)
})

test('P10: a large answer to a small request is charged', () => {
  const { it, state } = client()
  it.owe(100)(Buffer.alloc(1_000_000))
  expect(state.ms).toBe(1_000_000 * work.byteOut)
})
