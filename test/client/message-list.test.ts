import { build } from 'esbuild'
import { expect, test } from 'vitest'
import { FlotillaClient, MessageList } from '../../src/client/client.ts'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { hasBrowser, openBrowser } from '../e2e/browser.ts'
import { until } from '../e2e/cluster.ts'
import { root } from '../tidy-scan.ts'

/** Somebody with a group, logged in. */
async function owner(node: EmbeddedNode) {
  const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
  await client.connect()
  await client.createAccount({ login: 'ann', password: 'correct horse' })
  const made = await client.createGroup({ fn: 'Lunch' })
  const { topic } = made.subscription!
  const say = (content: string) => client.publish(topic, content)
  return { client, topic, say, [Symbol.dispose]: () => client.close() }
}

test('a list of messages grows, forgets what is deleted, and goes on where it was', async () => {
  const node = await startNode()
  try {
    using ann = await owner(node)
    const ben = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
    await ben.connect()
    await ben.createAccount({ login: 'ben', password: 'correct horse' })
    const list = new MessageList(ben, ann.topic, { keep: 3 })
    const texts = () => list.current().messages.map(({ content }) => content)
    const shows = async (...expected: string[]) => {
      const isSo = () => texts().join() === expected.join() || undefined
      await until(`${expected.join()}, not ${texts().join()}`, isSo)
    }
    await ann.say('one')
    await ann.say('two')
    // React in its strict mode does so.
    list.subscribe(() => {})()
    let changes = 0
    const end = list.subscribe(() => changes++)
    await shows('one', 'two')
    await ann.client.del(ann.topic, 'msg', { delseq: [{ low: 1 }], hard: true })
    await shows('two')
    const before = list.current()
    expect(list.current()).toBe(before)

    end()
    expect(changes).toBeGreaterThan(1)
    await ann.client.del(ann.topic, 'msg', { delseq: [{ low: 2 }], hard: true })
    for (const text of ['three', 'four', 'five', 'six']) await ann.say(text)
    const seen = changes
    list.subscribe(() => {})
    await shows('four', 'five', 'six')
    expect(changes).toBe(seen)

    await ann.client.del(ann.topic, 'sub', { user: ben.user })
    await until('the end', () => list.current().ended ?? undefined)
    const none = new MessageList(ben, 'grpAbcDefGhiJk')
    none.subscribe(() => {})
    const ended = await until('a refusal', () => none.current().ended ?? undefined)
    expect(ended).toMatchObject({ kind: 'fail', code: 404 })
    ben.close()
  } finally {
    await node.close()
  }
}, 60_000)

test('a list forgets what was deleted while its user might not read', async () => {
  const node = await startNode()
  const ben = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
  try {
    using ann = await owner(node)
    await ben.connect()
    await ben.createAccount({ login: 'ben', password: 'correct horse' })
    const list = new MessageList(ben, ann.topic)
    const texts = () => list.current().messages.map(({ content }) => content)
    for (const text of ['one', 'two']) await ann.say(text)
    list.subscribe(() => {})
    await expect.poll(texts, { timeout: 10_000 }).toEqual(['one', 'two'])
    await ann.client.set(ann.topic, { sub: { user: ben.user, mode: 'JWP' } })
    await ann.client.del(ann.topic, 'msg', { delseq: [{ low: 1 }], hard: true })
    await ann.say('three')
    await ann.client.set(ann.topic, { sub: { user: ben.user, mode: 'JRWP' } })
    await expect.poll(texts, { timeout: 10_000 }).toEqual(['two', 'three'])
  } finally {
    ben.close()
    await node.close()
  }
}, 60_000)

test('several lists show the same topic, each from its own place, and one may go', async () => {
  const node = await startNode()
  try {
    using ann = await owner(node)
    const more = Array.from({ length: 5 }, (_, i) => `m${i + 1}`)
    for (const text of more) await ann.say(text)
    const latest = new MessageList(ann.client, ann.topic, { keep: 1, since: 5 })
    const all = new MessageList(ann.client, ann.topic)
    const late = new MessageList(ann.client, ann.topic, { since: 3 })
    const shown = (list: MessageList) => list.current().messages.map(({ content }) => content)
    const shows = (list: MessageList, expected: string[]) =>
      until(expected.join(), () => shown(list).join() === expected.join() || undefined)
    const ends = [latest, all].map((list) => list.subscribe(() => {}))
    await shows(latest, ['m5'])
    await shows(all, more)
    late.subscribe(() => {})
    await shows(late, more.slice(2))
    await ann.say('m6')
    await shows(latest, ['m6'])
    await shows(all, [...more, 'm6'])
    ends.forEach((end) => end())
    ann.client.reconnect()
    await ann.say('m7')
    await shows(late, [...more.slice(2), 'm6', 'm7'])
    expect(shown(all)).toEqual([...more, 'm6'])
  } finally {
    await node.close()
  }
}, 60_000)

test('a list begins with the last messages that there are, and does not read all others', async () => {
  const node = await startNode()
  try {
    using ann = await owner(node)
    const { client, topic } = ann
    for (let n = 1; n <= 400; n++) await ann.say(`m${n}`)
    await client.request('del', { topic, what: 'msg', delseq: [{ low: 251, hi: 401 }], hard: true })
    const list = new MessageList(client, topic, { keep: 120 })
    const seqs = () => list.current().messages.map(({ seq }) => seq)
    const firsts: unknown[] = []
    list.subscribe(() => firsts.push(seqs()[0]))
    await until('all of them', () => seqs().length === 120 || undefined)
    await ann.say('new')
    await until('a new one', () => seqs().includes(401) || undefined)
    expect(seqs()).toEqual([...Array.from({ length: 119 }, (_, n) => 132 + n), 401])
    expect(firsts).toEqual([151, 131, 132])
  } finally {
    await node.close()
  }
}, 60_000)

test.for([
  ['no failure', undefined],
  ['a refusal for the moment', { kind: 'fail', code: 503 }],
  ['a lost answer', { kind: 'unknown', code: 0 }],
] as const)(
  'a list asks for deletions until it has heard of all, after %s',
  async ([, failure]) => {
    const failures = [undefined, failure]
    let handlers: Parameters<FlotillaClient['subscribe']>[1]
    const client = {
      subscribe(_topic: string, given: typeof handlers) {
        handlers = given
        return Promise.resolve({ outcome: { kind: 'ok' }, subscription: null })
      },
      // Each answer has one of three transactions, which deleted the message of the same number.
      get(topic: string, { del }: { del?: { since: number } }) {
        const outcome = failures.shift() ?? { kind: 'ok' }
        if (outcome.kind !== 'ok') return Promise.resolve({ outcome, metas: [] })
        const clear = Math.max(del?.since ?? 0, 1)
        const metas = clear > 3 ? [] : [{ topic, del: { clear, delseq: [{ low: clear }] } }]
        for (const meta of metas) handlers?.meta?.(meta as never)
        return Promise.resolve({ outcome, metas })
      },
    }
    const deps = { timers: { after: (_ms: number, go: () => void) => setImmediate(go) } } as never
    const options = { since: 1, deps }
    const list = new MessageList(client as unknown as FlotillaClient, 'grpAbcDefGhiJk', options)
    list.subscribe(() => {})
    for (const seq of [1, 2, 3, 4]) handlers?.data?.({ seq } as never)
    handlers?.attached?.({} as never)
    await expect.poll(() => list.current().messages).toEqual([{ seq: 4 }])
  },
)

test.runIf(hasBrowser)('in React', { retry: 2, timeout: 60_000 }, async () => {
  const node = await startNode()
  const browser = await openBrowser()
  try {
    using ann = await owner(node)
    await ann.say('hello')
    const contents = `
      import { StrictMode, useSyncExternalStore } from 'react'
      import { createRoot } from 'react-dom/client'
      import { FlotillaClient, MessageList } from './src/client/client.ts'
      const client = new FlotillaClient({ addresses: ['${node.client}'], apiKey: '${node.apiKey}' })
      await client.connect()
      await client.createAccount({ login: 'ben', password: 'correct horse' })
      const list = new MessageList(client, '${ann.topic}')
      function Chat() {
        const { messages } = useSyncExternalStore(list.subscribe, list.current)
        return <ul>{messages.map(({ seq, content }) => <li key={seq}>{content}</li>)}</ul>
      }
      createRoot(document.body).render(<StrictMode><Chat /><Chat /></StrictMode>)`
    const { outputFiles } = await build({
      stdin: { contents, loader: 'jsx', resolveDir: root },
      jsx: 'automatic',
      bundle: true,
      format: 'esm',
      platform: 'browser',
      write: false,
    })
    const page = await browser.newPage()
    await page.setContent(`<body><script type="module">${outputFiles[0]!.text}</script></body>`)
    const shown = async () => (await page.locator('li').allTextContents()).join() || undefined
    expect(await until('a message', shown)).toBe('hello,hello')
    await ann.say('again')
    await until('both', async () => (await shown()) === 'hello,again,hello,again' || undefined)
  } finally {
    await browser.close()
    await node.close()
  }
})
