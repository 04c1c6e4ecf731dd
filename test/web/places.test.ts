import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'

interface Message {
  readonly seq: number
  readonly head?: object
  readonly _deleted?: boolean
}

interface Get {
  readonly get: { id: string; data: { since: number; before: number; limit: number } }
  readonly extra?: { time: string }
}

/** As much of a chat of the SDK as the script needs. */
class Topic {
  readonly name = 'grpA'
  readonly _tinode = { isMe: () => false }
  readonly _messages = {
    buffer: [] as Message[],
    put(one: Message) {
      this.buffer = [...this.buffer, one].toSorted((a, b) => a.seq - b.seq)
    },
    filter(isKept: (one: Message) => boolean) {
      this.buffer = this.buffer.filter(isKept)
    },
  }
  isSubscribed = () => true
  aux = () => undefined
  latestMessage = () => this._messages.buffer.at(-1)
  _maybeUpdateMessageVersionsCache = () => undefined
  messages(each: (one: Message) => void, since = 0, before = Infinity): void {
    for (const one of this._messages.buffer)
      if (one.seq >= since && one.seq < before && !one._deleted) each(one)
  }
}

function numbers(since: number, before: number): Message[] {
  return Array.from({ length: before - since }, (_, i) => ({ seq: since + i }))
}

/** A connection to a server that has these messages. */
function connectionTo(stored: readonly Message[]) {
  const connection = {
    onMessage: (_text: string): void => undefined,
    sendText(text: string) {
      const { get, extra } = JSON.parse(text) as Get
      const { since, before, limit } = get.data
      const there = stored.filter(({ seq }) => seq >= since && seq < before)
      const sent = extra === undefined ? there.toReversed().slice(0, Math.min(limit, 100)) : []
      for (const { seq, head } of sent)
        connection.onMessage(JSON.stringify({ data: { topic: 'grpA', seq, head } }))
      const params = extra === undefined ? {} : { seq: there[0]?.seq }
      const ctrl = { id: get.id, code: there.length === 0 ? 204 : 200, params }
      connection.onMessage(JSON.stringify({ ctrl }))
    },
  }
  return connection
}

/** A page with an open chat. The app has the last 24 of its messages, and `markers` of deleted ones. */
function openChat(stored: readonly Message[], markers: readonly Message[] = []) {
  const topic = new Topic()
  for (const one of [...markers, ...stored.slice(-24)]) topic._messages.put(one)
  let drawn: number[] = []
  const flashed: number[] = []
  const scroller = { scrollHeight: 1_000, scrollTop: 900, offsetHeight: 100 }
  const chat = {
    state: { topic: 'grpA', fetchingMessages: false },
    messagesScroller: scroller,
    getOrCreateMessageRef: (seq: number) => ({
      current: drawn.includes(seq) ? { scrollIntoView: () => undefined } : null,
    }),
    handleQuoteClick: (seq: number) => void flashed.push(seq),
    goToLatestMessage: (_event?: object) => undefined,
    forceUpdate(done: () => void) {
      drawn = []
      topic.messages(({ seq }) => void drawn.push(seq))
      done()
    },
  }
  const flotilla = {
    chat,
    app: { tinode: { getTopic: () => topic, _connection: connectionTo(stored) } },
    say: (text: string) => text,
  } as { showMessage?: (name: string, seq: number, version: number) => Promise<void> }
  let scroll = (_event: object): void => undefined
  const page = {
    window: { flotilla, addEventListener: () => undefined },
    document: { addEventListener: (_: string, heard: typeof scroll) => void (scroll = heard) },
    location: { hash: '#/grpA' },
    setTimeout,
  }
  for (const script of ['web/shapes.js', 'web/messages.js', 'web/places.js'])
    runInNewContext(readFileSync(join(root, script), 'utf8'), page)
  return {
    chat,
    topic,
    flashed,
    drawn: () => drawn,
    show: (seq: number) => flotilla.showMessage!('grpA', seq, seq),
    scrollDown: () => scroll({ target: scroller }),
    scrollUp: () => (topic as { getMessagesPage?: () => Promise<void> }).getMessagesPage!(),
  }
}

test('a message far back is shown among its neighbours, and people read on from there or go to the end', async () => {
  const { chat, flashed, drawn, show, scrollDown } = openChat(numbers(1, 5_001))
  await show(10)
  expect([drawn()[0], drawn().at(-1), drawn().length, flashed]).toEqual([1, 109, 109, [10]])
  scrollDown()
  await expect.poll(() => drawn().length).toBe(209)
  expect(drawn().at(-1)).toBe(209)
  chat.goToLatestMessage({})
  await expect.poll(() => drawn()[0]).toBe(4_977)
  expect(drawn()).toHaveLength(24)
})

/** A chat that was restored from a backup after 300 messages. */
const restored = [...numbers(1, 301), ...numbers(30_000_301, 30_000_601)]
const between = (first: number, last: number) =>
  restored.map(({ seq }) => seq).filter((seq) => seq >= first && seq <= last)

test.for([
  ['has not heard of it', []],
  ['has a marker for it', [{ seq: 301, _deleted: true }]],
] as const)('people read on behind a gap, if the app %s', async ([, markers]) => {
  const { drawn, show, scrollDown } = openChat(restored, markers)
  await show(200)
  expect(drawn()).toEqual(between(150, 299))
  for (const last of [30_000_400, 30_000_500, 30_000_600]) {
    scrollDown()
    await expect.poll(drawn).toEqual(between(150, last))
  }
})

test('people read back over a gap', async () => {
  const { drawn, show, scrollUp } = openChat(restored)
  await show(30_000_360)
  await scrollUp()
  expect(drawn()).toEqual(between(210, 30_000_459))
})

test('a message at a gap has neighbours on both sides, so that people can scroll', async () => {
  const { drawn, show } = openChat(restored)
  await show(300)
  expect(drawn()).toEqual(between(250, 30_000_400))
  await show(30_000_500)
  await show(30_000_301)
  expect(drawn()).toEqual(between(251, 30_000_400))
})

test('messages far back are put in shape', async () => {
  const { topic, show } = openChat([{ seq: 1, head: { mime: 7, own: 7 } }, ...numbers(2, 500)])
  await show(1)
  expect(topic._messages.buffer[0]?.head).toEqual({ own: 7 })
})
