import { expect, test } from 'vitest'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { KimHistory } from '../../src/kim/history.ts'
import type { ProtocolServices } from '../../src/session/client-protocol.ts'
import type { TranslatedClient } from '../../src/session/translated-client.ts'

const friends = 'grpFriendsAAAA'
const now = 1.7e12

/** Three messages of friends wait, and 2,000 later ones in each of so many groups of a stranger. */
function flooded(groups: number) {
  const floods = Array.from({ length: groups }, (_, n) => `grpFlood${100 + n}AAA`)
  const seen = { messages: 0 }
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
    ) {
      if (verb === 'get') {
        const page = Array.from({ length: data.limit }, (_, n) => data.before - 1 - n)
        const seqs = data.ranges?.map(({ low }) => low) ?? page.filter((seq) => seq >= data.since)
        seen.messages += seqs.length
        for (const seq of seqs) history.takes(message(topic, seq))
      }
      answered({ code: 200, params: { seq: 2_000 } })
    },
  } as unknown as TranslatedClient
  const ask = async (topic: string, { kind }: { kind: string }) =>
    kind === 'list'
      ? [friends, ...floods]
      : { touched: now, seq: topic === friends ? 3 : 2_000, missedAfter: 0 }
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
