import { expect, test } from 'vitest'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { Groups } from '../../src/kim/groups.ts'
import type { KimHistory } from '../../src/kim/history.ts'
import { readPacket } from '../../src/kim/packets.ts'
import type { KimClientDeps } from '../../src/kim/results.ts'
import type { TranslatedClient } from '../../src/session/translated-client.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const topic = 'grpAbcDefGhiJk'

/** The first answers to each step, before the good one. */
interface Answers {
  row?: unknown[]
  attach?: number[]
  topic?: unknown[]
}

/** What a client is told within five seconds, if news of a group come with each of the first `news`. */
async function toldAfter(answers: Answers, news = 1): Promise<unknown[]> {
  const time = new VirtualTime()
  const told: unknown[] = []
  const good = { row: { acs: { want: 7, given: 7 } }, topic: { members: [] } }
  const next = (step: keyof Answers, otherwise: unknown) =>
    answers[step]?.length ? answers[step].shift() : otherwise
  const client = {
    isOpen: true,
    paysForQuestions: async () => {},
    send: (bytes: Buffer) => told.push(readPacket(bytes)),
  } as unknown as TranslatedClient
  const deps = {
    timers: time,
    topics: {
      ask: async (_: string, { kind }: { kind: 'row' | 'topic' }) => next(kind, good[kind]),
    },
    accounts: { namesOf: async () => new Map() },
  } as unknown as KimClientDeps
  const history = { isAttached: () => false, attach: async () => next('attach', 200) }
  const groups = new Groups(client, deps, history as unknown as KimHistory, userIdFromHalves(1, 1))
  for (let second = 0; second < 5; second++) {
    if (second < news) await groups.welcome(topic, Promise.resolve())
    time.advance(1_000)
    await new Promise((go) => setImmediate(go))
  }
  return told
}

const welcome = { header: { command: 'chat.group.create', dest: topic } }

test.for<[string, Answers]>([
  ['says who is a member', { row: [undefined, undefined] }],
  ['lets the session in', { attach: [503, 504, 429] }],
  ['names the members', { topic: [undefined] }],
])('a client hears of its new group when the owner %s at last', async ([, answers]) => {
  expect(await toldAfter(answers)).toMatchObject([welcome])
})

test('it hears once, however many news come meanwhile', async () => {
  expect(await toldAfter({ attach: [503, 503, 503] }, 3)).toMatchObject([welcome])
})

test.for<Answers>([{ row: [null] }, { attach: [403] }, { topic: [null] }])(
  'a refusal ends that: %j',
  async (answers) => expect(await toldAfter(answers)).toEqual([]),
)
