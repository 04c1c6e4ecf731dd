import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'
import { pageClient } from './page-sdk.ts'

/**
 * The page's script in a page at `href`. `went`: where the app's requests have gone. `best`: what nodes answer when
 * they are asked for the best ones.
 */
function page(
  href: string,
  nodes: readonly string[],
  best: readonly string[] = [],
  isKept = false,
) {
  const went: string[] = []
  const asked: string[] = []
  const sockets: WebSocket[] = []
  const timers = new Set<() => void>()
  let now = 0
  class WebSocket {
    readyState = 1
    readonly sent: string[] = []
    readonly #listeners: [string, () => void][] = []
    constructor(url: string | URL) {
      went.push(String(url))
      sockets.push(this)
    }
    addEventListener(name: string, listener: () => void): void {
      this.#listeners.push([name, listener])
    }
    hear(event: string): void {
      for (const [name, listener] of this.#listeners) if (name === event) listener()
    }
    send(text: string): void {
      this.sent.push(text)
    }
    /** The browser tells the page when the other side has answered. */
    close(): void {
      this.readyState = 2
    }
    dispatchEvent({ type }: { type: string }): void {
      this.hear(type)
    }
    breaks(): void {
      this.readyState = 3
      this.hear('close')
    }
  }
  class XMLHttpRequest extends EventTarget {
    readonly upload = new EventTarget()
    open(_method: string, url: string | URL): void {
      went.push(String(url))
    }
    abort(): void {
      for (const type of ['abort', 'loadend']) this.dispatchEvent(new Event(type))
    }
  }
  class Shown {
    setAttribute(_name: string, value: string): void {
      went.push(value)
    }
  }
  const shown = () =>
    class extends Shown {
      set src(value: string) {
        went.push(value)
      }
    }
  const elements = [shown(), shown()] as const
  const [HTMLImageElement, HTMLMediaElement] = elements
  class Audio {
    constructor(url: string) {
      went.push(url)
    }
  }
  const load = async (url: string): Promise<object> => {
    asked.push(url)
    return { ok: best.length > 0, json: async () => ({ addresses: best }) }
  }
  const window = {
    flotilla: { apiKey: 'k', nodes, isKept },
    WebSocket,
    Audio,
    fetch: load,
    addEventListener: () => undefined,
  }
  const script = readFileSync(join(root, 'web/connect.js'), 'utf8')
  runInNewContext(script, {
    window,
    location: new URL(href),
    URL,
    XMLHttpRequest,
    HTMLImageElement,
    HTMLMediaElement,
    fetch: load,
    ProgressEvent: Event,
    Date: { now: () => now },
    CloseEvent: class {
      type: string
      constructor(type: string) {
        this.type = type
      }
    },
    setInterval: (look: () => void) => (timers.add(look), look),
    clearInterval: (look: () => void) => timers.delete(look),
  })
  return {
    went,
    asked,
    flotilla: window.flotilla,
    /** The connection breaks. */
    close: () => sockets.pop()?.breaks(),
    /** The device sleeps, ms. */
    sleep: (ms: number) => void (now += ms),
    /** The page looks after its connection so many times. */
    look: (times: number) => {
      for (let n = 0; n < times; n++) {
        now += 5_000
        for (const timer of timers) timer()
      }
    },
    /** The node has answered. */
    answered: () => new Promise((go) => setImmediate(go)),
    connect: (host = 'a:1'): WebSocket => new window.WebSocket(`ws://${host}/v0/channels?apikey=k`),
    fetch: (url: string): EventTarget & { upload: EventTarget } => {
      const request = new XMLHttpRequest()
      request.open('GET', url)
      return request
    },
    /** As React does it, with a picture and a sound. */
    show: (url: string) => {
      for (const Element of elements) {
        const element = new Element()
        element.setAttribute('src', url)
        element.src = url
      }
      new window.Audio(url)
      expect(new Set(went.splice(-4)).size).toBe(1)
    },
    /** The app fetches some pictures to send them again. */
    load: (url: string) => window.fetch(url),
  }
}

test('when the node of the page is gone, connections, files and pictures come from the next', () => {
  const { went, asked, connect, close, fetch, show, load } = page('http://a:1/', ['a:1', 'b:2'])
  connect()
  show('/v0/file/s/x')
  close()
  connect()
  fetch('/v0/file/s/x')
  show('/v0/file/s/x?apikey=k')
  show('data:image/png;base64,AAAA')
  show('img/logo.png')
  expect(went).toEqual([
    'ws://a:1/v0/channels?apikey=k',
    'http://a:1/v0/file/s/x',
    'ws://b:2/v0/channels?apikey=k',
    'http://b:2/v0/file/s/x',
    'http://b:2/v0/file/s/x?apikey=k',
    'data:image/png;base64,AAAA',
    'http://b:2/img/logo.png',
  ])
  void load('/v0/file/s/y')
  expect(String(asked.at(-1))).toBe('http://b:2/v0/file/s/y')
})

test('a page that the browser has kept begins at another node than its own', () => {
  const { went, connect, close } = page('http://localhost:1/', ['127.0.0.1:1', 'b:2'], [], true)
  for (let n = 0; n < 2; n++) {
    connect('localhost:1')
    close()
  }
  expect(went.map((url) => new URL(url).host)).toEqual(['b:2', '127.0.0.1:1'])
})

test('the page goes where the cluster wants it, and asks again when that node is gone', async () => {
  const best = ['new:9', 'd:4', 'a:1']
  const { went, asked, connect, close, answered } = page('http://a:1/', ['b:2', 'a:1', 'd:4'], best)
  connect()
  close()
  await answered()
  connect() // `new:9` was not there when the page was loaded, so the browser would not let it connect
  close()
  connect() // before the answer: the next in the order that is known
  await answered()
  close()
  expect(went.map((url) => new URL(url).host)).toEqual(['b:2', 'd:4', 'a:1'])
  expect(asked).toEqual(['http://a:1/route', 'http://a:1/route', 'http://b:2/route'])
})

test.for(['http://a:1/team/chat/', 'http://a:1/team/chat/index.html#login'])(
  'a page at %s finds the nodes below its path',
  (href) => {
    const { went, connect, close, fetch, show } = page(href, [])
    connect()
    close()
    fetch('/v0/file/u/')
    show('/v0/file/s/x')
    expect(went).toEqual([
      'ws://a:1/team/chat/v0/channels?apikey=k',
      'http://a:1/team/chat/v0/file/u/',
      'http://a:1/team/chat/v0/file/s/x',
    ])
  },
)

test('a connection over which nothing comes is asked for a sign of life, and given up without one', () => {
  const { went, connect, look } = page('http://a:1/', ['a:1', 'b:2'])
  const socket = connect()
  for (let asked = 1; asked <= 3; asked++) {
    look(14)
    expect(socket.sent).toEqual(Array(asked).fill('1'))
    socket.hear('message')
  }
  look(14)
  expect(socket.readyState).toBe(1)
  look(1)
  expect(socket.readyState).not.toBe(1)
  look(20) // nobody looks after it any more
  expect(socket.sent.length).toBe(4)
  connect()
  expect(went.at(-1)).toMatch('ws://b:2/')
})

test('a connection that a node does not open is given up, and the next goes to another', () => {
  const { went, connect, look } = page('http://a:1/', ['a:1', 'b:2'])
  const socket = Object.assign(connect(), { readyState: 0 })
  look(5)
  expect(socket.readyState).toBe(0)
  look(1)
  expect([socket.readyState, socket.sent]).toEqual([2, []])
  connect()
  expect(went.at(-1)).toMatch('ws://b:2/')
})

test('an upload fails with the connection that is given up, so that it can go to another node', () => {
  const { connect, fetch, look } = page('http://a:1/', ['a:1', 'b:2'])
  connect()
  const heard: string[] = []
  const [ended, upload] = [fetch('/v0/file/u/'), fetch('/v0/file/u/')]
  for (const request of [ended, upload])
    for (const type of ['error', 'abort']) request.addEventListener(type, () => heard.push(type))
  ended.dispatchEvent(new Event('loadend'))
  look(14)
  expect(heard).toEqual([])
  look(1)
  expect(heard).toEqual(['error', 'abort'])
})

test.for(['upload', 'download'])('each %s that moves outlasts its connection', (kind) => {
  const { connect, fetch, look } = page('http://a:1/', ['a:1', 'b:2'])
  connect()
  const request = fetch('/v0/file/u/')
  let failures = 0
  request.addEventListener('error', () => failures++)
  for (let i = 0; i < 10; i++) {
    look(5)
    ;(kind === 'upload' ? request.upload : request).dispatchEvent(new Event('progress'))
  }
  expect(failures).toBe(0)
  look(20)
  expect(failures).toBe(1)
})

test('the line may be slow, so the next connection has longer to open', () => {
  const { connect, look } = page('http://a:1/', ['a:1', 'b:2'])
  Object.assign(connect(), { readyState: 0 })
  look(6)
  const next = Object.assign(connect(), { readyState: 0 })
  look(14)
  expect(next.readyState).toBe(0)
  look(1)
  expect(next.readyState).toBe(2)
})

test('a laptop that has slept connects again at once', () => {
  const { went, connect, look, sleep } = page('http://a:1/', ['a:1', 'b:2'])
  connect()
  sleep(60_000) // the tab was hidden, and its timers were slow
  look(1)
  const socket = connect()
  sleep(3_600_000)
  look(1)
  expect(socket.readyState).not.toBe(1)
  expect(went.length).toBe(2)
  connect()
  expect(went.at(-1)).toMatch('ws://b:2/')
})

test('what is no address is left to the browser', () => {
  const { went, asked, fetch, show, load } = page('http://a:1/', ['b:2'])
  show('http://')
  fetch('http://')
  void load('http://')
  expect([...went, ...asked]).toEqual(Array(3).fill('http://'))
})

/** The SDK of somebody who is logged in at `href`. `opened`: what it has begun to download. */
function loggedIn(href: string) {
  const opened: string[] = []
  class Request {
    open = (_method: string, url: string) => void opened.push(url)
    setRequestHeader = () => undefined
    send = () => undefined
  }
  const { flotilla } = page(href, [])
  const window = { location: new URL(href) }
  const tinode = pageClient({ flotilla, URL, window, XMLHttpRequest: Request }, Request)
  tinode.setAuthToken({ token: 't', expires: new Date(Date.now() + 3_600_000) })
  return { tinode, opened }
}

test.for([
  ['http://a:1/', '/v0/file/s/x.png'],
  ['http://a:1/chat/', '/v0/file/s/x.png'],
  ['http://a:1/chat/', '/chat/v0/file/s/x.png'],
] as const)('at %s the login token goes to the file %s', ([href, address]) => {
  const { tinode, opened } = loggedIn(href)
  expect(tinode.authorizeURL(address)).toBe(`${href}v0/file/s/x.png?apikey=k&auth=token&secret=t`)
  void tinode.getLargeFileHelper().download(address)
  expect(opened).toEqual([`${href}v0/file/s/x.png?asatt=1`])
})

test.for(['img/logo.png', '/v0/file/u/', '/wiki/v0/file/s/x', 'http://b:2/v0/file/s/x'])(
  'the login token does not go to %s',
  async (address) => {
    const { tinode, opened } = loggedIn('http://a:1/chat/')
    expect(tinode.authorizeURL(address)).toBe(address)
    await expect(tinode.getLargeFileHelper().download(address)).rejects.toThrow('this server')
    expect(opened).toEqual([])
  },
)
