import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { FlotillaClient, Publisher } from '../../src/client/client.ts'

/** A line of 5 kB/s each way and 2 s of round trip, in virtual time, to a node that agrees to everything. */
const line = vi.hoisted(() => {
  class Socket {
    onopen = (): void => {}
    onmessage = (_event: { data: string }): void => {}
    readonly #freeAt = { up: 0, down: 0 }
    #isCut = false

    constructor() {
      setTimeout(() => this.onopen(), 4_000)
    }

    send(text: string): void {
      this.#carry('up', text, () => {
        for (const data of answersTo(text))
          this.#carry('down', data, () => this.onmessage({ data }))
      })
    }

    terminate(): void {
      this.#isCut = true
    }

    #carry(way: 'up' | 'down', text: string, arrived: () => void): void {
      this.#freeAt[way] = Math.max(this.#freeAt[way], Date.now()) + Buffer.byteLength(text) / 5
      setTimeout(() => this.#isCut || arrived(), this.#freeAt[way] + 1_000 - Date.now())
    }
  }

  function answersTo(text: string): string[] {
    if (text === '1') return ['0']
    const { hi, pub, get, sub } = JSON.parse(text) as Record<string, { id: string } | undefined>
    if ((pub ?? sub) !== undefined) state.copies++
    const code = sub === undefined ? 200 : state.subCode
    const ctrl = { id: (hi ?? pub ?? get ?? sub)?.id, code, text: 'ok', params: { seq: 1 } }
    const data = { topic: 'slf', seq: 1, content: 'x'.repeat(131_000) }
    return [...(get === undefined ? [] : [{ data }]), { ctrl }].map((it) => JSON.stringify(it))
  }

  const state = { Socket, copies: 0, subCode: 200 }
  return state
})
vi.mock('ws', () => ({ default: line.Socket }))

beforeEach(() => {
  line.copies = 0
  line.subCode = 200
  vi.useFakeTimers()
})
afterEach(() => void vi.useRealTimers())

async function published(content: string): Promise<string> {
  const client = new FlotillaClient({ addresses: ['node:1'] })
  onTestFinished(() => client.close())
  const outcome = client.connect().then(() => new Publisher(client).publish('slf', content))
  await vi.advanceTimersByTimeAsync(120_000)
  return (await outcome).kind
}

test('a picture that needs longer than an answer may is sent once, and known to be stored', async () => {
  expect([await published('x'.repeat(40_000)), line.copies]).toEqual(['ok', 1])
})

test('so is a text whose letters have three bytes each', async () => {
  expect([await published('語'.repeat(13_000)), line.copies]).toEqual(['ok', 1])
})

test('the largest message gets out', async () => {
  expect(await published('x'.repeat(131_000))).toBe('ok')
})

test('the largest message comes in, if each new connection asks for it', async () => {
  let isThere = false
  const client: FlotillaClient = new FlotillaClient({
    addresses: ['node:1'],
    events: {
      ready: () => void client.request('get', { topic: 'slf', what: 'data' }),
      data: () => (isThere = true),
    },
  })
  onTestFinished(() => client.close())
  void client.connect()
  await vi.advanceTimersByTimeAsync(120_000)
  expect(isThere).toBe(true)
})

/** A client that reads so many topics loses its connection. Returns how many of them it has attached again. */
async function attachedAgain(topics: number, subCode: number): Promise<number> {
  const client = new FlotillaClient({ addresses: ['node:1'] })
  onTestFinished(() => client.close())
  void client.connect()
  await vi.advanceTimersByTimeAsync(10_000)
  let attached = 0
  for (let n = 0; n < topics; n++) {
    void client.subscribe(`grp${n}`, { since: 1, attached: () => attached++ })
    await vi.advanceTimersByTimeAsync(100)
  }
  await vi.advanceTimersByTimeAsync(5_000)
  attached = 0
  Object.assign(line, { copies: 0, subCode })
  client.reconnect()
  await vi.advanceTimersByTimeAsync(120_000)
  return attached
}

test('topics whose attaching takes longer than one request may are all attached again, each by one request', async () => {
  expect([await attachedAgain(500, 200), line.copies]).toEqual([500, 500])
})

test('a node that refuses to attach again is asked less and less often', async () => {
  await attachedAgain(1, 503)
  expect(line.copies).toBeGreaterThan(20)
  expect(line.copies).toBeLessThan(30)
})
