import { expect, test } from 'vitest'
import { KimHistory } from '../../src/kim/history.ts'
import { messageIdOf } from '../../src/kim/message-id.ts'
import { Unanswered } from '../../src/edge/topics.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { ProtocolServices } from '../../src/session/client-protocol.ts'
import { parsedMessage } from '../../src/session/translated-client.ts'
import type { TranslatedClient } from '../../src/session/translated-client.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { liveHeap } from '../session/heap.ts'

/** The owners know no row, so streams begin where they are asked to. */
/** A user's list of topics, and the answers of these for the user's row. */
function topicsWith(list: readonly string[], rowOf: (topic: string) => unknown) {
  const ask = async (name: string, { kind }: { kind: string }) =>
    kind === 'list' ? list : rowOf(name)
  return { ask, order: ask }
}

const noRows = { topics: { ask: async () => null } } as unknown as ProtocolServices
const turn = (): Promise<void> => new Promise((go) => setImmediate(go))

/** A session whose answers the test gives. `cursors`: where its streams were asked to begin. */
function session() {
  const cursors: number[] = []
  const answers: ((seq: number) => void)[] = []
  const client = {
    paysForQuestions: async () => {},
    request: (
      _verb: string,
      _body: object,
      answered: (ctrl: object) => void,
      { cursor }: { cursor: number },
    ) => {
      cursors.push(cursor)
      answers.push((seq) => answered({ code: 200, params: { seq } }))
    },
  } as unknown as TranslatedClient
  const history = new KimHistory(client, noRows, 'usrAAAAAAAAAAB' as UserId)
  const answer = async (seq: number): Promise<void> => {
    await turn()
    answers.shift()?.(seq)
  }
  return { history, cursors, answer }
}

test('a message that comes while the session attaches is fetched, later ones are in the stream', async () => {
  const { history, cursors, answer } = session()
  const entered = history.attach('grpAbcDefGhiJk')
  const missed = [3, 4, 5].map((seq) => history.missed('grpAbcDefGhiJk', seq))
  await answer(4) // 3 and 4 were stored before
  expect(await entered).toBe(200)
  await expect.poll(() => cursors).toEqual([Number.MAX_SAFE_INTEGER, 2])
  await answer(5)
  await Promise.all(missed)
  expect(cursors).toHaveLength(2)
})

test('news of a topic that the session does not read begins its stream', async () => {
  const { history, cursors, answer } = session()
  const missed = history.missed('grpAbcDefGhiJk', 7)
  await answer(9)
  await missed
  await history.missed('grpAbcDefGhiJk', 8)
  expect(cursors).toEqual([6])
})

test('a message whose topic does not answer is asked for again, once for all, and later ones do not overtake it', async () => {
  const time = new VirtualTime()
  const cursors: number[] = []
  const codes = [503, 504, 200]
  const client = {
    paysForQuestions: async () => {},
    isOpen: true,
    request: (_verb: string, _body: object, answered: (ctrl: object) => void, extra: object) => {
      cursors.push((extra as { cursor: number }).cursor)
      answered({ code: codes.shift(), params: { seq: 9 } })
    },
  } as unknown as TranslatedClient
  const services = { ...noRows, timers: time } as unknown as ProtocolServices
  const history = new KimHistory(client, services, 'usrAAAAAAAAAAB' as UserId)
  await history.missed('grpAbcDefGhiJk', 7)
  for (let seq = 8; seq < 100; seq++) await history.missed('grpAbcDefGhiJk', seq)
  for (let second = 0; second < 3; second++) {
    time.advance(1_000)
    await new Promise((resolve) => setImmediate(resolve))
  }
  expect(cursors).toEqual([6, 6, 6])
})

test('an index asks for what is there, and not for a million messages that were deleted', async () => {
  let asked = 0
  const client = {
    paysForQuestions: async () => {},
    request: (verb: string, _body: object, answered: (ctrl: object) => void) => {
      if (verb === 'get') asked++
      answered({ code: 200, params: { seq: 1_000_000 } })
    },
  } as unknown as TranslatedClient
  const row = { touched: 1e15, seq: 1_000_000, recv: 0 }
  const services = {
    clock: { now: () => 1e14 },
    topics: topicsWith(['grpAbcDefGhiJk'], () => row),
  } as unknown as ProtocolServices
  const history = new KimHistory(client, services, 'usrAAAAAAAAAAB' as UserId)
  expect(await history.later(0n)).toEqual([])
  expect(asked).toBe(1)
})

test.for([
  [200, 0],
  [403, 0],
  [503, undefined],
  [504, undefined],
] as const)(
  'an index whose messages are answered with %i has %s entries',
  async ([code, length]) => {
    const client = {
      paysForQuestions: async () => {},
      request: (verb: string, _body: object, answered: (ctrl: object) => void) =>
        answered({ code: verb === 'get' ? code : 200, params: { seq: 2 } }),
    } as unknown as TranslatedClient
    const row = { touched: 1e15, seq: 2, recv: 0 }
    const services = {
      clock: { now: () => 1e14 },
      topics: topicsWith(['grpAbcDefGhiJk'], () => row),
    } as unknown as ProtocolServices
    const history = new KimHistory(client, services, 'usrAAAAAAAAAAB' as UserId)
    expect((await history.later(0n))?.length).toBe(length)
    expect((await history.contents([5n]))?.length).toBe(length === undefined ? undefined : 1)
  },
)

/** A chat of 250 messages. `before` may say how a request ends; then no messages come. */
function longChat(before: (verb: string, count: number) => number | undefined): KimHistory {
  const [topic, ts] = ['grpAbcDefGhiJk', new Date(1.8e12).toISOString()]
  let count = 0
  const client = {
    paysForQuestions: async () => {},
    request(verb: string, { data }: any, answered: (ctrl: object) => void) {
      const code = before(verb, ++count)
      if (verb === 'get' && code === undefined) {
        const low = Math.max(data.before - 100, 1)
        for (let seq = data.before - 1; seq >= low; seq--)
          history.takes({ topic, seq, ts } as never)
      }
      answered({ code: code ?? 208, params: { seq: 250 } })
    },
  } as unknown as TranslatedClient
  const services = {
    clock: { now: () => 1.8e12 },
    topics: topicsWith([topic], () => ({ touched: 1.8e12, seq: 250, recv: 0 })),
  } as unknown as ProtocolServices
  const history = new KimHistory(client, services, 'usrAAAAAAAAAAB' as UserId)
  return history
}

test('an index goes on behind a page that was deleted on its way', async () => {
  const history = longChat((_verb, count) => (count === 3 ? 208 : undefined))
  expect(await history.later(0n)).toHaveLength(250)
})

test('contents are not empty, as of deleted messages, because their topic does not let the session in now', async () => {
  const history = longChat((verb) => (verb === 'sub' ? 503 : 403))
  const id = history.note({ topic: 'grpAbcDefGhiJk', seq: 1, ts: new Date(1.8e12).toISOString() })
  expect(await history.contents([id])).toBeUndefined()
})

test('each acknowledgement marks its message, also when more have come than are remembered', () => {
  const marks: number[] = []
  const client = {
    paysForQuestions: async () => {},
    request: (_verb: string, { seq }: { seq: number }) => marks.push(seq),
  } as unknown as TranslatedClient
  const history = new KimHistory(client, {} as ProtocolServices, 'usrAAAAAAAAAAB' as UserId)
  const seqs = Array.from({ length: 21_000 }, (_, n) => n + 1)
  const ids = seqs.map((seq) =>
    history.note({ topic: 'grpAbcDefGhiJk', seq, ts: new Date(1.7e12 + seq).toISOString() }),
  )
  for (const id of ids.slice(-4_000)) history.received(id)
  expect(marks).toEqual(seqs.slice(-4_000))
})

test('a message that comes while the session fails to attach is fetched', async () => {
  const cursors: number[] = []
  const codes = [503, 200]
  const client = {
    paysForQuestions: async () => {},
    request: (_verb: string, _body: object, answered: (ctrl: object) => void, extra: object) => {
      cursors.push((extra as { cursor: number }).cursor)
      answered({ code: codes.shift() })
    },
  } as unknown as TranslatedClient
  const history = new KimHistory(client, noRows, 'usrAAAAAAAAAAB' as UserId)
  await Promise.all([history.attach('grpAbcDefGhiJk'), history.missed('grpAbcDefGhiJk', 7)])
  expect(cursors).toEqual([Number.MAX_SAFE_INTEGER, 6])
})

test.for(['sub', 'get'])("an index waits if a {%s} is above the user's rate", async (limited) => {
  let refusals = 1
  const client = {
    paysForQuestions: async () => {},
    isOpen: true,
    request: (verb: string, _body: object, answered: (ctrl: object) => void) => {
      if (verb === limited && refusals-- > 0) return answered({ code: 429 })
      if (verb === 'get')
        history.takes({ topic: 'grpAbcDefGhiJk', seq: 1, ts: '2026-01-01T00:00:00Z', content: '' })
      answered({ code: 200, params: { seq: 1 } })
    },
  } as unknown as TranslatedClient
  const services = {
    clock: { now: () => 1e12 },
    timers: { after: (_ms: number, task: () => void) => setImmediate(task) },
    topics: topicsWith(['grpAbcDefGhiJk'], () => ({ touched: 1e15, seq: 1, recv: 0 })),
  } as unknown as ProtocolServices
  const history = new KimHistory(client, services, 'usrAAAAAAAAAAB' as UserId)
  expect(await history.later(0n)).toHaveLength(1)
})

test('contents are converted once each, and some at a time', async () => {
  let [looks, atFirstPause] = [0, Infinity]
  const messages = Array.from({ length: 50 }, (_, n) => ({
    topic: 'grpAbcDefGhiJk',
    seq: n + 1,
    ts: '2026-01-01T00:00:00Z',
    content: {
      txt: String(n),
      get fmt() {
        looks++
        return []
      },
    },
  }))
  const client = {
    paysForQuestions: async () => {},
    request: (_verb: string, _body: object, answered: (ctrl: object) => void) => {
      for (const data of messages) history.takes(data)
      answered({ code: 200 })
    },
  } as unknown as TranslatedClient
  const soon = (task: () => void): void => {
    atFirstPause = Math.min(atFirstPause, looks)
    setImmediate(task)
  }
  const services = { ...noRows, timers: { soon } } as unknown as ProtocolServices
  const history = new KimHistory(client, services, 'usrAAAAAAAAAAB' as UserId)
  const ids = messages.map((data) => history.note(data))
  const contents = await history.contents([...ids, ...ids])
  const texts = messages.map(({ content }) => content.txt)
  expect(contents?.map(({ body }) => body)).toEqual([...texts, ...texts])
  expect(looks).toBe(50)
  expect(atFirstPause).toBeLessThanOrEqual(16)
})

test.for(['an index', 'contents'])(
  'P10: large messages take little memory while they are read for %s',
  async (what) => {
    const [topic, ts] = ['grpAbcDefGhiJk', '2026-01-01T00:00:00Z']
    const content = { txt: 'x'.repeat(100_000), more: Array(2_000).fill({}) }
    const seqs = Array.from({ length: 100 }, (_, n) => n + 1)
    let held = Infinity
    const client = {
      paysForQuestions: async () => {},
      request(verb: string, _body: object, answered: (ctrl: object) => void) {
        if (verb !== 'get') return answered({ code: 200 })
        const before = liveHeap()
        for (const seq of seqs) {
          const json = JSON.stringify({ data: { topic, ts, seq, content } })
          const { value, weight } = parsedMessage(json)
          history.takes(value.data!, weight)
        }
        held = liveHeap() - before
        answered({ code: 200 })
      },
    } as unknown as TranslatedClient
    const topics = topicsWith([topic], () => ({ seq: 100, recv: 0, touched: 0 }))
    const timers = { soon: setImmediate }
    const services = { topics, timers, clock: { now: () => 0 } } as unknown as ProtocolServices
    const history = new KimHistory(client, services, 'usrAAAAAAAAAAB' as UserId)
    if (what === 'an index') expect(await history.later(0n)).toHaveLength(100)
    else {
      const contents = await history.contents(seqs.map((seq) => history.note({ topic, ts, seq })))
      expect(contents?.[99]).toMatchObject({ type: 1, body: `${'x'.repeat(9_999)}…` })
    }
    expect(held).toBeLessThan(5_000_000)
  },
)

/** A group of 300 unread messages, one in each ms. The last came after the login. `reading` runs while a page is read. */
function busyGroup(subs: number[], reading: () => void = () => {}) {
  const topic = 'grpAbcDefGhiJk'
  const at = (seq: number): number => 1.7e12 + seq
  const message = (seq: number) => ({
    topic,
    seq,
    ts: new Date(at(seq)).toISOString(),
    content: `m${seq}`,
  })
  let isAttached = false
  type Query = { since: number; before: number; ranges?: { low: number }[] }
  const client = {
    paysForQuestions: async () => {},
    request: (verb: string, { data }: { data: Query }, answered: (ctrl: object) => void) => {
      if (verb === 'sub') {
        const code = subs.shift() ?? 200
        isAttached = code === 200
        return void setImmediate(() => answered({ code, params: { seq: 300 } }))
      }
      if (!isAttached) return answered({ code: 403 })
      reading()
      const page = Array.from({ length: 100 }, (_, n) => data.before - 1 - n)
      const seqs = data.ranges?.map(({ low }) => low) ?? page.filter((seq) => seq >= data.since)
      for (const seq of seqs) history.takes(message(seq))
      answered({ code: 208 })
    },
  } as unknown as TranslatedClient
  const row = { touched: at(300), seq: 300, missedAfter: 0 }
  const services = {
    clock: { now: () => at(300) },
    timers: new VirtualTime(),
    topics: topicsWith([topic], () => row),
  } as unknown as ProtocolServices
  const history = new KimHistory(client, services, 'usrAAAAAAAAAAB' as UserId, at(300))
  return { history, topic, message }
}

test('an index is whole while the stream brings older messages', async () => {
  const { history, topic, message } = busyGroup([], () => history.takes(message(1)))
  await history.missed(topic, 300)
  expect(await history.later(0n)).toHaveLength(300)
})

test('an index leaves no chat out to which the session fails to attach just then', async () => {
  const { history, topic } = busyGroup([503])
  void history.missed(topic, 300)
  expect(await history.later(0n)).toBeUndefined()
})

test('a search for contents of an earlier connection takes no message that is still to be pushed', async () => {
  const taken: boolean[] = []
  const { history, topic, message } = busyGroup([], () => {
    if (taken.length === 0) taken.push(history.takes(message(300)))
  })
  await history.missed(topic, 300)
  for (let seq = 1; seq < 300; seq++) history.takes(message(seq))
  const idOf = (seq: number): bigint => messageIdOf(topic, seq, Date.parse(message(seq).ts))
  expect(await history.contents([idOf(7)])).toMatchObject([{ body: 'm7' }])
  expect([taken, history.knows(idOf(300))]).toEqual([[false], false])
})

test.for([
  ['internal', 1],
  ['no-owner', undefined],
] as const)(
  'an index of two groups, of which one answers %s, has %s entries',
  async ([why, length]) => {
    const [good, bad] = ['grpAbcDefGhiJk', 'grpAbcDefGhiJg']
    const client = {
      paysForQuestions: async () => {},
      request(verb: string, _body: object, answered: (ctrl: object) => void) {
        const ts = '2026-01-01T00:00:00Z'
        if (verb === 'get') history.takes({ topic: good, seq: 1, ts, content: '' })
        answered({ code: 200, params: { seq: 1 } })
      },
    } as unknown as TranslatedClient
    const row = { touched: 1e15, seq: 1, recv: 0 }
    const topics = topicsWith([bad, good], (topic) => (topic === bad ? new Unanswered(why) : row))
    const services = { clock: { now: () => 1e12 }, topics } as unknown as ProtocolServices
    const history = new KimHistory(client, services, 'usrAAAAAAAAAAB' as UserId)
    expect((await history.later(0n))?.length).toBe(length)
  },
)
