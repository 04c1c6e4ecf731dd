import { constants, createContext, Script } from 'node:vm'
import { onTestFinished } from 'vitest'
import type { AnySocket } from '../../src/client/client-deps.ts'
import type { Random, Timers, Clock } from '../../src/ports.ts'
import { storage } from './page-sdk.ts'
import { IDBKeyRange, VirtualStore } from './virtual-store.ts'

/** Any element: it has each property, and does nothing. */
export const nothing: any = new Proxy(function () {}, {
  get: (_, name) => {
    if (name === Symbol.toPrimitive) return () => 0
    if (name === 'then') return undefined
    return name === Symbol.iterator ? () => [].values() : nothing
  },
  set: () => true,
  apply: () => nothing,
  construct: () => nothing,
})

/** An element that one of our scripts makes. It keeps its `parts`, its listeners and what is set. */
function newElement(): any {
  const own: any = {
    parts: [],
    listeners: {},
    append: (...parts: unknown[]) => own.parts.push(...parts),
    replaceChildren: (...parts: unknown[]) => (own.parts = parts),
    addEventListener: (type: string, hear: unknown) => (own.listeners[type] = hear),
  }
  return new Proxy(own, { get: (_, name) => own[name] ?? nothing })
}

/** What the tabs of a browser share. */
export class Browser {
  readonly store = new VirtualStore()
  readonly localStorage = storage()
  readonly channels: { name: string; hear: (data: unknown) => void }[] = []
}

/** What a tab keeps when its page is loaded again. */
export class Place {
  readonly browser: Browser
  readonly sessionStorage = storage()
  hash = ''

  constructor(browser: Browser) {
    this.browser = browser
  }
}

/** The address of each file that is uploaded. */
export const uploaded = '/v0/file/s/file'

const runTask = new Script('task()')
/** Dates, chance and copies of the page's own. */
const prelude = new Script(`
  Date.now = now
  Date = new Proxy(Date, { construct: (D, args) => (args.length > 0 ? new D(...args) : new D(now())) })
  Math.random = random
  globalThis.window = globalThis.self = globalThis
  globalThis.copy = (it) => {
    if (typeof it !== 'object' || it === null) return it
    if (it.getTime) return new Date(it.getTime())
    if (Array.isArray(it)) return Array.from(it, copy)
    return Object.fromEntries(Object.entries(it).map(([name, value]) => [name, copy(value)]))
  }`)

/** A browser only logs a promise that nobody catches, and the app has many. Those of this realm stay errors. */
function passOverRejections(reason: unknown, promise: unknown): void {
  if (promise instanceof Promise) throw reason
}

/** A window without elements, in virtual time. As in a browser, all promises go as far as they can after each task. */
export class VirtualTab {
  readonly window: any = createContext(constants.DONT_CONTEXTIFY, {
    microtaskMode: 'afterEvaluate',
  })
  /** The elements that scripts have made. */
  readonly elements: any[] = []
  readonly #time: Timers
  readonly #tasks: (() => void)[] = []
  readonly #listeners: [string, (event: object) => void][] = []
  readonly #timers = new Map<number, () => void>()
  #socket: AnySocket | null = null
  #isRunning = false
  #isClosed = false

  constructor(place: Place, time: Timers & Clock, dice: Random, connect: () => AnySocket) {
    const { sessionStorage, browser } = place
    const { localStorage, store } = browser
    const listen = (type: string, hear: () => void) => this.#listeners.push([type, hear])
    const task = (run: () => void) => this.run(run)
    const createElement = () => this.elements[this.elements.push(newElement()) - 1]
    this.#time = time
    Object.assign(this.window, this.#address(place), this.#clocks(), {
      now: () => time.now(),
      random: () => dice.below(2 ** 30) / 2 ** 30,
      crypto: { getRandomValues: () => [dice.below(2 ** 32)] },
      WebSocket: this.#socketsBy(connect),
      XMLHttpRequest: this.#uploadsBy(dice),
      BroadcastChannel: this.#channelsIn(browser),
      indexedDB: store.open(task, (value) => this.window.copy(value)),
      document: new Proxy<any>(
        { hidden: false, currentScript: { src: 'http://page.test/' }, createElement },
        { get: (own, name) => own[name] ?? nothing },
      ),
      navigator: { userAgent: 'test', languages: ['en'], onLine: true },
      performance: { getEntriesByType: () => [{ type: 'reload' }] },
      addEventListener: listen,
      innerWidth: 1_200,
      console: nothing,

      localStorage,
      sessionStorage,
      IDBKeyRange,
      URL,
      URLSearchParams,
      TextDecoder,
      btoa,
      atob,
    })
    for (const name of [
      'Audio',
      'matchMedia',
      'MutationObserver',
      'IntersectionObserver',
      'FormData',
    ])
      this.window[name] = nothing
    prelude.runInContext(this.window)
    if (process.listeners('unhandledRejection').includes(passOverRejections)) return
    process.on('unhandledRejection', passOverRejections)
    onTestFinished(async () => {
      await new Promise(setImmediate)
      process.off('unhandledRejection', passOverRejections)
    })
  }

  /** At once, or behind the task that runs. */
  run(task: () => void): void {
    if (this.#isClosed) return
    this.#tasks.push(task)
    if (this.#isRunning) return
    this.#isRunning = true
    while (!this.#isClosed && (this.window.task = this.#tasks.shift()))
      runTask.runInContext(this.window)
    this.#isRunning = false
  }

  close(): void {
    this.#isClosed = true
    this.#socket?.close()
    for (const cancel of this.#timers.values()) cancel()
  }

  #clocks(): object {
    let last = 0
    const timer =
      (repeats: boolean) =>
      (then: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) => {
        const id = ++last
        const fire = (): void => {
          if (!this.#timers.delete(id)) return
          if (repeats) arm()
          then(...args)
        }
        const arm = () =>
          this.#timers.set(
            id,
            this.#time.after(Math.ceil(ms), () => this.run(fire)),
          )
        arm()
        return id
      }
    const clear = (id: number): void => {
      this.#timers.get(id)?.()
      this.#timers.delete(id)
    }
    return {
      setTimeout: timer(false),
      setInterval: timer(true),
      clearTimeout: clear,
      clearInterval: clear,
    }
  }

  #address(place: Place): object {
    const tell = (type: string, event: object): void => {
      for (const [wanted, hear] of this.#listeners) if (wanted === type) hear(event)
    }
    const hashOf = (address: string) => address.replace(/^#?/, '#').replace(/^#$/, '')
    const go = (address: string): void => {
      if (hashOf(address) === place.hash) return
      const oldURL = `http://page.test/${place.hash}`
      place.hash = hashOf(address)
      const newURL = `http://page.test/${place.hash}`
      tell('popstate', { state: null })
      this.run(() => tell('hashchange', { oldURL, newURL }))
    }
    const location = { protocol: 'http:', host: 'page.test', hostname: 'page.test', replace: go }
    Object.defineProperty(location, 'hash', { get: () => place.hash, set: go })
    const replaceState = (_state: unknown, _title: string, address = place.hash) =>
      (place.hash = hashOf(address))
    return { location, history: { replaceState } }
  }

  #channelsIn({ channels }: Browser): unknown {
    const open = (_: unknown, [name]: string[]): object => {
      const channel: any = { addEventListener: () => {} }
      const own = {
        name: name!,
        hear: (data: unknown) =>
          this.#time.after(0, () => this.run(() => channel.onmessage?.({ data }))),
      }
      channels.push(own)
      channel.postMessage = (data: unknown): void => {
        for (const other of channels) if (other !== own && other.name === name) other.hear(data)
      }
      return channel
    }
    return new Proxy(Object, { construct: open })
  }

  /** They take their time, and some break. No node gets the file. */
  #uploadsBy(dice: Random): unknown {
    const response = JSON.stringify({ ctrl: { params: { url: uploaded } } })
    const open = (): object => {
      const request: any = { open: nothing, setRequestHeader: nothing, abort: nothing, upload: {} }
      const end = () => (dice.below(4) === 0 ? request.onerror({}) : request.onload())
      const send = () => this.window.setTimeout(end, dice.below(2_000))
      return Object.assign(request, { send, response, status: 200 })
    }
    return new Proxy(Object, { construct: open })
  }

  #socketsBy(connect: () => AnySocket): unknown {
    const open = (): object => {
      const line = (this.#socket = connect())
      const socket: any = { OPEN: 1, readyState: 0, send: (text: string) => line.send(text) }
      const begin = () =>
        socket.readyState === 0 && Object.assign(socket, { readyState: 1 }).onopen()
      const end = (): void => {
        if (socket.readyState === 3) return
        socket.readyState = 3
        socket.onclose?.()
      }
      socket.close = (): void => {
        line.close()
        this.run(end)
      }
      Object.assign(line, {
        onopen: () => this.window.setTimeout(begin), // no line is faster than React
        onmessage: (event: object) => this.run(() => socket.onmessage?.(event)),
        onclose: () => this.run(end),
      })
      return socket
    }
    return new Proxy(Object, { construct: open })
  }
}
