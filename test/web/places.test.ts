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
  seq = 0
  readonly _tinode = { isMe: () => false }
  readonly _messages = {
    buffer: [] as Message[],
    put(...some: Message[]) {
      const others = this.buffer.filter(({ seq }) => !some.some((one) => one.seq === seq))
      this.buffer = [...others, ...some].toSorted((a, b) => a.seq - b.seq)
    },
    find: () => 0,
    filter(isKept: (one: Message) => boolean) {
      this.buffer = this.buffer.filter(isKept)
    },
  }
  isSubscribed = () => true
  pins: number[] = []
  /** Edits that change their messages. */
  readonly edits: number[] = []
  aux = () => this.pins
  findMessage = (seq: number) => this._messages.buffer.find((one) => one.seq === seq)
  latestMessage = () => this._messages.buffer.at(-1)
  _maybeUpdateMessageVersionsCache = ({ seq, head }: Message) => head && this.edits.push(seq)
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
  const topic = Object.assign(new Topic(), { seq: stored.at(-1)!.seq })
  for (const one of [...markers, ...stored.slice(-24)]) topic._messages.put(one)
  Object.assign(topic, {
    startMetaQuery: () => ({ withData: (...range: number[]) => ({ build: () => range }) }),
    async getMeta([since = 0, before = 0, limit = 0]) {
      const there = stored.filter(({ seq }) => seq >= since && seq < before)
      topic._messages.put(...there.slice(-limit))
    },
  })
  let drawn: number[] = []
  const flashed: number[] = []
  const scroller = {
    scrollHeight: 1_000,
    scrollTop: 900,
    offsetHeight: 100,
    clientHeight: 100,
    getBoundingClientRect: () => undefined,
  }
  const chat = {
    state: { topic: 'grpA', fetchingMessages: false },
    props: { tinode: { getTopic: () => topic } },
    setState: () => undefined,
    getVisibleMessageRange: () => ({ min: 0, max: 0 }),
    messagesScroller: scroller,
    getOrCreateMessageRef: (seq: number) => ({
      current: drawn.includes(seq) ? { scrollIntoView: () => undefined } : null,
    }),
    handleQuoteClick: (seq: number) => void flashed.push(seq),
    goToLatestMessage: (_event?: object) => undefined,
    forceUpdate(done?: () => void) {
      drawn = []
      topic.messages(({ seq }) => void drawn.push(seq))
      done?.()
    },
  }
  const flotilla = {
    chat,
    app: { tinode: { getTopic: () => topic, _connection: connectionTo(stored) } },
    say: (text: string) => text,
  } as {
    showMessage?: (name: string, seq: number, version: number) => Promise<void>
    fillChat?: (chat: object) => void
  }
  let scroll = (_event: object): void => undefined
  const page = {
    window: {
      flotilla,
      tinode: { Tinode: { isServerAssignedSeq: () => true } },
      addEventListener: () => undefined,
    },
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
    show: (seq: number, version = seq) => flotilla.showMessage!('grpA', seq, version),
    fill: () => flotilla.fillChat!(chat),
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

test('a message that is gone leaves the chat at its last messages', async () => {
  const { drawn, show } = openChat(restored)
  await expect(show(400)).rejects.toThrow('no longer there')
  expect(drawn()).toEqual(between(30_000_577, 30_000_600))
  await expect(show(40_000_000)).rejects.toThrow('no longer there')
  expect(drawn().at(-1)).toBe(30_000_600)
})

/** Message 2 is edited by the one with this number. */
const editedAt = (edit: number, last: number) =>
  numbers(1, last + 1).map((one) => (one.seq === edit ? { ...one, head: { replace: ':2' } } : one))

test('a pinned message gets its edit, and the chat no other messages', async () => {
  const { topic, fill } = openChat(editedAt(50, 400), [{ seq: 2 }])
  topic.pins = [2]
  fill()
  await expect.poll(() => topic.edits).toEqual([50])
  expect(topic._messages.buffer).toHaveLength(25)
})

test('a message that was found gets its edit, also if the app has drawn it already', async () => {
  const { chat, topic, show } = openChat(editedAt(50, 5_000), [{ seq: 2 }])
  chat.forceUpdate()
  await show(2, 50)
  expect(topic.edits).toEqual([50])
})

test.for([
  [200, 200],
  [5_000, 2_024],
])('a chat of %i that leaves room in its panel loads %i', ([count, loaded]) => {
  const { chat, topic, fill } = openChat(numbers(1, count! + 1))
  fill()
  expect(topic._messages.buffer).toHaveLength(24)
  chat.messagesScroller.scrollHeight = 100
  for (let draws = 0; draws < 100; draws++) fill()
  expect(topic._messages.buffer).toHaveLength(loaded!)
})
