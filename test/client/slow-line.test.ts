import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { FlotillaClient, MessageList, Publisher } from '../../src/client/client.ts'

/** A line of 5 kB/s each way and 2 s of round trip, in virtual time, to a node that agrees to everything. */
const line = vi.hoisted(() => {
  class Socket {
    onopen = (): void => {}
    onmessage = (_event: { data: string }): void => {}
    readonly #freeAt = { up: 0, down: 0 }
    #isCut = false

    constructor() {
      setTimeout(() => this.#isCut || this.onopen(), state.openMs)
    }

    send(text: string): void {
      this.#carry('up', text, () => {
        const answer = (): void => {
          for (const data of answersTo(text))
            this.#carry('down', data, () => this.onmessage({ data }))
        }
        if (state.thinkMs > 0 && text.startsWith('{"get"')) setTimeout(answer, state.thinkMs)
        else answer()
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

  type Body = { id: string; what?: string; data?: { before?: number } }

  function answersTo(text: string): string[] {
    if (text === '1') return ['0']
    const { hi, pub, get, sub } = JSON.parse(text) as Record<string, Body | undefined>
    if ((pub ?? sub) !== undefined) state.copies++
    if (get?.what === 'tags') return [] // as if the answer were lost
    const code = sub === undefined ? 200 : state.subCode
    const ctrl = {
      id: (hi ?? pub ?? get ?? sub)?.id,
      code,
      text: 'ok',
      params: { seq: state.page.count, found: [] },
    }
    const { count, bytes } = state.page
    const isPage = get?.what === 'data' && (get.data?.before ?? Infinity) > 1
    if (isPage) state.pages++
    const page = Array.from({ length: isPage ? count : 0 }, (_, i) => ({
      data: { topic: 'slf', seq: count - i, content: 'x'.repeat(bytes) },
    }))
    return [...page, { ctrl }].map((it) => JSON.stringify(it))
  }

  const usual = {
    copies: 0,
    pages: 0,
    subCode: 200,
    openMs: 4_000,
    thinkMs: 0,
    page: { count: 1, bytes: 131_000 },
  }
  const state = { Socket, usual, ...usual }
  return state
})
vi.mock('ws', () => ({ default: line.Socket }))

beforeEach(() => {
  Object.assign(line, line.usual)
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

test.each([131_000, 250_000])(
  'a message of %i bytes gets out over the next connection',
  async (bytes) => {
    expect(await published('x'.repeat(bytes))).toBe('ok')
  },
)

test('a large message does not delay the end of a connection that is dead', async () => {
  const client = await connected()
  const outcome = client.publish('slf', 'x'.repeat(1_000_000)).then(() => Date.now())
  const began = Date.now()
  await vi.advanceTimersByTimeAsync(300_000)
  expect((await outcome) - began).toBeLessThanOrEqual(20_000)
})

test('a client connects although TLS takes three round trips', async () => {
  line.openMs = 6_000
  const client = new FlotillaClient({ addresses: ['node:1'] })
  onTestFinished(() => client.close())
  const outcome = client.connect()
  await vi.advanceTimersByTimeAsync(20_000)
  expect((await outcome).kind).toBe('ok')
})

test('a search may be silent for much longer than other requests', async () => {
  line.thinkMs = 8_000
  const client = new FlotillaClient({ addresses: ['node:1'] })
  onTestFinished(() => client.close())
  void client.connect()
  await vi.advanceTimersByTimeAsync(10_000)
  line.page = { count: 0, bytes: 0 }
  const asked = [
    client.searchAll('lunch'),
    client.search('slf', 'lunch'),
    client.history('slf', {}),
  ]
  await vi.advanceTimersByTimeAsync(20_000)
  const kinds = (await Promise.all(asked)).map(({ outcome }) => outcome.kind)
  expect(kinds).toEqual(['ok', 'ok', 'unknown'])
})

async function connected(): Promise<FlotillaClient> {
  const client = new FlotillaClient({ addresses: ['node:1'] })
  onTestFinished(() => client.close())
  void client.connect()
  await vi.advanceTimersByTimeAsync(10_000)
  return client
}

test.each([
  { count: 100, bytes: 300 },
  { count: 100, bytes: 5_000 },
  { count: 5, bytes: 50_000 },
])('a list asks once for a page of $count messages of $bytes bytes', async (page) => {
  line.page = page
  const list = new MessageList(await connected(), 'slf')
  list.subscribe(() => {})
  await vi.advanceTimersByTimeAsync(150_000)
  expect([list.current().messages.length, line.pages]).toEqual([page.count, 1])
})

test('a request waits for what comes before its answer, unless its caller is in a hurry', async () => {
  line.page = { count: 100, bytes: 1_000 }
  const client = await connected()
  const page = client.history('slf', { limit: 100 })
  const publishes = [{}, { timeoutMs: 3_000 }].map((it) => client.publish('slf', 'hello', it))
  await vi.advanceTimersByTimeAsync(60_000)
  expect((await page).messages).toHaveLength(100)
  expect(await Promise.all(publishes)).toMatchObject([{ kind: 'ok' }, { kind: 'unknown' }])
})

test('and for requests that go out before it', async () => {
  const client = await connected()
  const publishes = [40_000, 40_000, 5].map((bytes) => client.publish('slf', 'x'.repeat(bytes)))
  await vi.advanceTimersByTimeAsync(60_000)
  expect((await Promise.all(publishes)).map(({ kind }) => kind)).toEqual(['ok', 'ok', 'ok'])
})

test.each([
  [0, 5],
  [1_000, 65],
])('with %i kB coming in, one whose answer is lost ends after %i s', async (count, seconds) => {
  line.page = { count, bytes: 1_000 }
  const client = await connected()
  void client.history('slf', {})
  let endedAt = 0
  const began = Date.now()
  void client.get('slf', { what: 'tags' }).then(() => (endedAt = Date.now()))
  await vi.advanceTimersByTimeAsync(120_000)
  expect(Math.floor((endedAt - began) / 1_000)).toBe(seconds)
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
  const client = await connected()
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
