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
    const { hi, pub, get } = JSON.parse(text) as Record<string, { id: string } | undefined>
    if (pub !== undefined) state.copies++
    const ctrl = { id: (hi ?? pub ?? get)?.id, code: 200, text: 'ok', params: { seq: 1 } }
    const data = { topic: 'slf', seq: 1, content: 'x'.repeat(131_000) }
    return [...(get === undefined ? [] : [{ data }]), { ctrl }].map((it) => JSON.stringify(it))
  }

  const state = { Socket, copies: 0 }
  return state
})
vi.mock('ws', () => ({ default: line.Socket }))

beforeEach(() => {
  line.copies = 0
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
