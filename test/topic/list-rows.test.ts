import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Json } from '../../src/chat/command.ts'
import { Answering } from '../../src/edge/answering.ts'
import { Cards } from '../../src/edge/cards.ts'
import { KeptPages } from '../../src/edge/kept-pages.ts'
import { ListRows, maxRowsUnderWay, maxSingleRows } from '../../src/edge/list-rows.ts'
import { Searches } from '../../src/edge/search.ts'
import type { ServerMessage } from '../../src/edge/server-message.ts'
import { MemoryShare } from '../../src/limits.ts'
import { noMetrics } from '../../src/ports.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { near } from './near.ts'

const large = 'x'.repeat(100_000)
const kinds = ['members', 'chats', 'hits'] as const
/** Lists of chats wait for their turn before their rows do. */
const unqueued = ['members', 'hits'] as const
/** Users whose first 16 rows are more than twice as many as may be under way. */
const crowd = maxRowsUnderWay / 8 + 8
type Row = { readonly [key: string]: Json }

/** Lists whose questions for rows are open until the test answers them. `room`: for rows that wait, bytes. */
function bench(room = Infinity) {
  const time = new VirtualTime()
  const open: { readonly payer: string; readonly until?: number; answer(card: string): void }[] = []
  const ask = async (entity: string, { kind }: Row, until?: number, payer = '') => {
    if (kind === 'tag-find') return names('usr', payer)
    if (kind === 'row-times') return { touched: 1 }
    const card = await new Promise((answer) =>
      open.push({ payer, answer, ...(until && { until }) }),
    )
    return { public: card, updated: 1, mode: 0, acs: { want: 0, given: 0 }, entity }
  }
  const own = [{ kind: 'meta', part: 'sub', value: [{ private: `now ${large}` }] }]
  const calls = {
    lacksOwner: false,
    begin: (_: number, caller: { answered(m: unknown): void }) =>
      caller.answered([topicKinds.answer, 0, 0, own]),
  }
  const memory = new MemoryShare(room, { set() {} })
  const debts = { charge() {}, stopwatch() {}, chargeTime() {}, paid() {} }
  const base = { ask, askIfReadable: ask, calls, debts, pages: new KeptPages(memory) }
  const more = {
    clock: time,
    timers: time,
    metrics: noMetrics,
    proxies: new Map(),
    distance: near,
  }
  const deps = { ...base, ...more, rows: new ListRows({ ...base, ...more } as never) }
  const answering = new Answering({ ...deps, cards: new Cards(ask as never) } as never)
  const searches = new Searches(deps as never)

  /** Returns what the user gets. */
  const list = (kind: (typeof kinds)[number], uid: string, first: Row = {}) => {
    const got: { readonly more?: true; readonly sub: Row[] }[] = []
    const deliver = ({ json }: ServerMessage) => {
      const { meta } = JSON.parse(json)
      if (meta !== undefined) got.push(meta)
    }
    const subscriber = { uid, sid: uid, deliver }
    const value = names('usr', uid).map((user, at) => ({ user, ...(at === 0 && first) }))
    const topics = names('grp', uid).map((topic) => ({ topic }))
    const part =
      kind === 'members'
        ? { kind: 'meta', part: 'sub', cards: true, value }
        : { kind: 'list', topics, limit: Infinity }
    const answer = {
      reader: { subscriber },
      to: { topic: 'it' },
      ts: 0,
      until: time.monotonic() + 9_000,
    }
    if (kind !== 'hits') void answering.writeRest(answer as never, [part as never], null as never)
    else
      for (const command of [
        { kind: 'set', desc: { public: 'word' } },
        { kind: 'get', query: { what: ['sub'] } },
      ])
        searches.request(subscriber as never, { command } as never, () => {})
    return got
  }
  /** Answers what is open now. Returns who had asked. */
  const answerAll = async (card: string): Promise<string[]> => {
    await turn()
    const asked = open.splice(0)
    for (const it of asked) it.answer(card)
    await turn()
    return asked.map(({ payer }) => payer)
  }
  const finish = async (card: string): Promise<void> => {
    while ((await answerAll(card)).length > 0);
  }
  return { time, calls, memory, open, list, answerAll, finish }
}

function names(prefix: string, of: string): string[] {
  return Array.from({ length: 20 }, (_, n) => `${prefix}${of}${n + 10}`)
}

test.each(unqueued)(
  'P10: only so many rows of %s are under way, and users take turns',
  async (kind) => {
    const { list, answerAll } = bench()
    for (let n = 0; n < crowd; n++) list(kind, `user${n}`)
    expect(await answerAll('small')).toHaveLength(maxRowsUnderWay)
    expect(new Set(await answerAll('small')).size).toBeGreaterThan(maxRowsUnderWay / 16)
  },
)

test.each(kinds)('P10: who has got large rows of %s gets two at a time', async (kind) => {
  const { list, answerAll } = bench(0)
  list(kind, 'anna')
  expect(await answerAll(large)).toHaveLength(16)
  for (const [n, uid] of ['anna', 'anna', 'anna', 'ben'].entries())
    list(kind, uid, { user: `usr${n}` }) // questions for the same card would be shared
  expect((await answerAll('small')).sort()).toEqual(['anna', 'anna', ...Array(16).fill('ben')])
})

test('P10: few single rows are under way, and after 16 small ones they come together again', async () => {
  const { list, answerAll, finish } = bench()
  const users = names('user', '')
  for (const uid of users) list('members', uid)
  let asked: string[] = []
  for (let n = 0; n < 3; n++) asked = await answerAll(large)
  expect(asked).toHaveLength(maxSingleRows)
  await finish('small') // fewer than 16 were left of each list
  list('members', 'user29')
  expect(await answerAll('small')).toHaveLength(1)
  await finish('small')
  list('members', 'user29')
  expect(await answerAll('small')).toHaveLength(16)
})

test.each([0, 250_000, Infinity])(
  'with room for %d bytes all large rows come once and in order, and the list ends',
  async (room) => {
    const { list, finish, memory } = bench(room)
    const [members, chats] = [list('members', 'anna'), list('chats', 'ben')]
    await finish(large)
    const shown = (got: typeof members, key: string) =>
      got.flatMap(({ sub }) => sub.map((row) => row['public'] === large && row[key]))
    expect(shown(members, 'user')).toEqual(names('usr', 'anna'))
    expect(shown(chats, 'topic')).toEqual(names('grp', 'ben'))
    for (const got of [members, chats])
      expect(got.findIndex(({ more }) => more !== true)).toBe(got.length - 1)
    expect(memory.bytes).toBe(0)
  },
)

test('P10: an open list holds no large row', async () => {
  const { list, answerAll } = bench()
  const got = list('members', 'anna')
  await answerAll(large)
  expect(got).toHaveLength(16)
})

test('P10: a large `private` does not wait with a list of members, but is read in its turn', async () => {
  const { list, finish } = bench()
  const got = list('members', 'anna', { private: `before ${large}` })
  await finish('small')
  expect(got[0]?.sub[0]?.['private'] === `now ${large}`).toBe(true)
})

test.each([
  [0, 1],
  [Infinity, 2],
])('P10: with room for %d bytes a search has %d large hits', async (room, hits) => {
  const { list, finish, memory } = bench(room)
  const got = list('hits', 'anna')
  await finish(large)
  const whole = got.map(({ sub }) => sub.filter((row) => row['public'] === large).length)
  expect([whole, memory.bytes]).toEqual([[hits], 0])
})

test.each(unqueued)('P10: a row of %s that has waited gets a whole deadline', async (kind) => {
  const { list, answerAll, open } = bench()
  for (let n = 0; n < crowd; n++) list(kind, `user${n}`)
  await answerAll('small')
  expect(open.map(({ until }) => until)).toEqual(Array(maxRowsUnderWay).fill(undefined))
})

test('rows that wait for an owner that hangs, or is lost, stop no others', async () => {
  const { time, calls, open, list } = bench()
  for (let n = 0; n < crowd; n++) list('members', `user${n}`)
  await turn()
  time.advance(2_000)
  await turn()
  expect(open).toHaveLength(2 * maxRowsUnderWay)
  calls.lacksOwner = true
  time.advance(2_000)
  await turn()
  expect(open).toHaveLength(crowd * 16)
})
