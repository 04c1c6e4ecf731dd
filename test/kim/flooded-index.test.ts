import { expect, test } from 'vitest'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { KimHistory } from '../../src/kim/history.ts'
import { limits } from '../../src/limits.ts'
import type { ProtocolServices } from '../../src/session/client-protocol.ts'
import type { TranslatedClient } from '../../src/session/translated-client.ts'

const friends = 'grpFriendsAAAA'
const now = 1.7e12

/**
 * Some short messages of friends wait, and 2,000 later ones of so many characters in each of so many groups of a stranger.
 * `streamed` are messages of each chat that its stream brings while a page is read.
 */
function flooded(groups: number, { chars = 200, ofFriends = 3, streamed = [] as number[] } = {}) {
  const floods = Array.from({ length: groups }, (_, n) => `grpFlood${100 + n}AAA`)
  const seen = { messages: 0, chars: 0 }
  const message = (topic: string, seq: number) => {
    const ts = new Date(now - 1e6 + (floods.indexOf(topic) + 1) * 2_000 + seq).toISOString()
    return { topic, seq, ts, content: `m${seq}` }
  }
  type Query = { since: number; before: number; limit: number; ranges?: { low: number }[] }
  const client = {
    paysForQuestions: async () => {},
    request(
      verb: string,
      { topic, data }: { topic: string; data: Query },
      answered: (ctrl: object) => void,
      extra?: { onePage?: boolean },
    ) {
      if (verb !== 'get') return answered({ code: 200, params: { seq: 2_000 } })
      const each = topic === friends ? 200 : chars
      const fit = extra?.onePage ? Math.ceil(limits.historyPageBytes / each) : Infinity
      const length = Math.min(data.limit, fit)
      const page = Array.from({ length }, (_, n) => data.before - 1 - n)
      const seqs = data.ranges?.map(({ low }) => low) ?? page.filter((seq) => seq >= data.since)
      seen.messages += seqs.length
      seen.chars += seqs.length * each
      for (const seq of [...streamed, ...seqs]) history.takes(message(topic, seq), each, each)
      answered({ code: 208, params: { count: seqs.length } })
    },
  } as unknown as TranslatedClient
  const ask = async (topic: string, { kind }: { kind: string }) =>
    kind === 'list'
      ? floods.toSpliced(1, 0, friends)
      : { touched: now, seq: topic === friends ? ofFriends : 2_000, missedAfter: 0 }
  const services = { clock: { now: () => now }, topics: { ask, order: ask } }
  const uid = userIdFromHalves(1, 1)
  const history = new KimHistory(client, services as unknown as ProtocolServices, uid)
  return { history, seen }
}

test.for([10, 60])('P10: %i busy groups push no quiet chat out of an index', async (groups) => {
  const { history, seen } = flooded(groups)
  const index = (await history.later(0n))!
  expect(index).toHaveLength(20_000)
  const ids = index.filter(({ topic }) => topic === friends).map(({ id }) => id)
  const contents = await history.contents(ids)
  expect(contents?.map(({ body }) => body)).toEqual(['m1', 'm2', 'm3'])
  expect(index.every(({ id }) => history.knows(id))).toBe(true)
  expect(seen.messages).toBeLessThan(100_000)
})

test('P10: an index reads only some of very many large messages, and all of a chat that has less', async () => {
  const { history, seen } = flooded(10, { chars: 100_000, ofFriends: 2_000 })
  const index = (await history.later(0n))!
  expect(seen.chars).toBeLessThan(40e6)
  const counts = [...Map.groupBy(index, ({ topic }) => topic).values()].map((it) => it.length)
  expect(counts[0]).toBe(2_000)
  expect(Math.min(...counts)).toBeGreaterThan(30)
})

test('an index has no gap if a stream brings older messages during a short page', async () => {
  const { history } = flooded(1, { chars: 10_000, ofFriends: 0, streamed: [1] })
  expect(await history.later(0n)).toHaveLength(2_000)
})
