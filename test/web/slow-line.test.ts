import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { pageClient, pageSdk } from './page-sdk.ts'

interface Tinode {
  onConnect?: () => void
  onAutoreconnectIteration?: (ms: number, next?: Promise<void>) => void
  connect(): Promise<void>
}
interface Sdk {
  readonly Tinode: {
    new (config: object): Tinode
    setNetworkProviders(socket: unknown, request: unknown): void
  }
}

/** A line on which each answer takes so long, ms. */
const roundTripMs = 20_000

/** Connects over a line, and lets so much time go by. `Socket`: the browser's, of that line. */
async function connect(Socket: unknown, ms: number): Promise<() => void> {
  const { Date, setInterval, clearInterval, setTimeout, clearTimeout } = globalThis
  const timers = { Date, setInterval, clearInterval, setTimeout, clearTimeout }
  const { Tinode } = pageSdk<Sdk>({
    ...timers,
    URL,
    console,
    flotilla: { explain: ({ text }: { text: string }) => text, inShape: (it: unknown) => it },
    indexedDB: { deleteDatabase: () => ({}) },
  })
  Tinode.setNetworkProviders(Socket, class {})
  const tinode = new Tinode({ appName: 'test', host: 'h', apiKey: 'k', transport: 'ws' })
  const connected = vi.fn()
  tinode.onConnect = connected
  tinode.onAutoreconnectIteration = (_ms, next) => void next?.catch(() => {})
  tinode.connect().catch(() => {})
  await vi.advanceTimersByTimeAsync(ms)
  return connected
}

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

test('the page connects, however long the way to the server is', async () => {
  let begun = 0
  class Socket {
    readonly readyState = 1
    readonly OPEN = 1
    onopen = () => {}
    onmessage = (_event: { data: string }) => {}
    constructor() {
      begun++
      setTimeout(() => this.onopen(), 2 * roundTripMs)
    }
    send(text: string) {
      const ctrl = { id: JSON.parse(text).hi.id, code: 201, text: 'created' }
      setTimeout(() => this.onmessage({ data: JSON.stringify({ ctrl }) }), roundTripMs)
    }
    close() {}
  }
  expect(await connect(Socket, 4 * roundTripMs)).toHaveBeenCalledOnce()
  expect(begun).toBe(1)
})

test('after an hour without a server the page still asks twice in a minute and a half', async () => {
  let begun = 0
  class Socket {
    onerror = (_error: Error) => {}
    onclose = () => {}
    constructor() {
      begun++
      setTimeout(() => {
        this.onerror(new Error('there is no line'))
        this.onclose()
      }, 10)
    }
  }
  await connect(Socket, 3_600_000)
  const before = begun
  await vi.advanceTimersByTimeAsync(90_000)
  expect(begun).toBeGreaterThanOrEqual(before + 2)
})

test.for([
  ['opened', 0, 0],
  ['closed', 2, 1],
] as const)('a connection that is replaced while it is being %s ends no other', (row) => {
  const [, readyState, losses] = row
  const sockets: any[] = []
  class Socket {
    readyState = readyState
    readonly OPEN = 1
    constructor() {
      sockets.push(this)
    }
    close() {}
  }
  const tinode = pageClient()
  tinode.constructor.setNetworkProviders(Socket, class {})
  const lost = (tinode.onDisconnect = vi.fn())
  tinode.reconnect()
  tinode.reconnect()
  const [old, next] = sockets
  next.readyState = 1
  old.onclose?.()
  expect([tinode.isConnected(), lost.mock.calls.length]).toEqual([true, losses])
})
