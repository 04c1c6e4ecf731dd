import { expect, onTestFinished, test, vi } from 'vitest'
import { BacklogMemory } from '../../src/kim/backlog.ts'
import { bodies, decodeBody, encodeBody } from '../../src/kim/bodies.ts'
import { KimHistory } from '../../src/kim/history.ts'
import { KimClient } from '../../src/kim/kim-client.ts'
import { readPacket, statuses, writePacket } from '../../src/kim/packets.ts'
import type { KimClientDeps } from '../../src/kim/results.ts'
import type { ParsedMessage } from '../../src/session/client-protocol.ts'
import { parsedMessage, TranslatedClient } from '../../src/session/translated-client.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { eventually } from '../session/edge-fixture.ts'
import { liveHeap } from '../session/heap.ts'
import { kimSecret, kimToken } from './stock-client.ts'

const turn = (): Promise<void> => new Promise((go) => setImmediate(go))
const never = (): Promise<never> => new Promise(() => {})

/** A client that has logged in. It answers to the test, not to a session. */
async function loggedIn(
  time = new VirtualTime(),
  nameOf = async () => 'tina',
  backlogs = new BacklogMemory(Infinity),
) {
  const [sent, closed] = [[] as Buffer[], [] as number[]]
  const answers: Buffer[] = []
  const lease = { isSure: true }
  const client = {
    paysForRequest: async () => {},
    paysForQuestions: async () => {},
    sid: 's1',
    isOpen: true,
    owe: () => (bytes: Buffer, done?: () => void) => {
      answers.push(bytes)
      done?.()
    },
    request: () => {},
    ask: async () => ({ code: 200, params: { user: 'usrAAAAAAAAAAE' } }),
    refuse: (_reason: string, code: number) => closed.push(code),
    send: (bytes: Buffer) => sent.push(bytes),
    write: (bytes: Buffer) => sent.push(bytes),
    sendShared: (...all: Parameters<TranslatedClient['sendShared']>): void =>
      TranslatedClient.prototype.sendShared.apply(client, all),
  } as unknown as TranslatedClient
  const kim = new KimClient(client, {
    timers: time,
    clock: { now: () => Date.now(), monotonic: () => 0 },
    tokens: { secret: kimSecret },
    maxPacketBytes: 1_024,
    backlogs,
    vouching: { forLogin: async () => ({ token: 'T' }) },
    topics: {
      ask: (_name: string, { kind }: { kind: string }) =>
        kind === 'list' ? never() : kind === 'replaces',
      isSure: () => lease.isSure,
    },
    accounts: { nameOf, namesOf: async () => new Map() },
  } as unknown as KimClientDeps)
  const token = kimToken('ann')
  kim.heard(writePacket({ command: 'login.signin' }, encodeBody(bodies.login, { token })))
  await eventually(() => answers.length === 1)
  return { kim, sent, closed, answers, lease }
}

function messageOf(seq: number, content: unknown): ParsedMessage {
  const [topic, from, ts] = ['grpAbcDefGhiJk', 'usrAAAAAAAAAAI', '2026-01-01T00:00:00Z']
  return parsedMessage(JSON.stringify({ data: { topic, from, ts, seq, content } }))
}

const long = 'x'.repeat(127_000)

test.for(['its index', 'a name'])(
  'long messages do not pile up while a client waits for %s',
  async (what) => {
    const { kim, closed } = await loggedIn(undefined, what === 'a name' ? never : undefined)
    if (what === 'its index')
      kim.heard(writePacket({ command: 'chat.offline.index' }, Buffer.alloc(0)))
    for (let seq = 1; seq <= 66; seq++) {
      await turn()
      expect(closed).toEqual([])
      kim.said(messageOf(seq, long))
    }
    expect(closed).toEqual([1013])
  },
)

test('short ones with many values wait as text, so a burst of them closes nobody', async () => {
  const time = new VirtualTime()
  const members = [await loggedIn(time), await loggedIn(time)]
  const content = Array(8_000).fill({})
  const before = liveHeap()
  for (let seq = 1; seq <= 30; seq++) {
    const message = messageOf(seq, content)
    for (const { kim } of members) kim.said(message)
  }
  expect(liveHeap() - before).toBeLessThan(4_000_000)
  expect(members.flatMap(({ closed }) => closed)).toEqual([])
  await eventually(() => (time.advance(0), members.every(({ sent }) => sent.length === 30)))
  expect(members[0]!.sent[29]!.includes(JSON.stringify(content))).toBe(true)
  expect(members[1]!.sent[29]).toBe(members[0]!.sent[29])
})

test('nor do those of many clients together: who holds most is closed', async () => {
  const backlogs = new BacklogMemory(10 * long.length)
  const clients = await Promise.all([0, 1, 2, 3].map(() => loggedIn(undefined, never, backlogs)))
  const tell = async (count: number, ...who: number[]): Promise<number[][]> => {
    for (let seq = 1; seq <= count; seq++) {
      const message = messageOf(++last, long)
      for (const n of who) clients[n]!.kim.said(message)
    }
    await turn()
    return clients.map(({ closed }) => closed)
  }
  let last = 0
  await tell(9, 3)
  clients[3]!.kim.closed()
  expect(await tell(4, 0, 1, 2)).toEqual([[], [], [], []])
  expect(await tell(5, 1)).toEqual([[], [], [], []])
  expect(await tell(1, 2)).toEqual([[], [1013], [], []])
})

test('the node keeps no client for which nothing waits: one that gets no session is never closed', async () => {
  const backlogs = new BacklogMemory(Infinity)
  const { kim, sent } = await loggedIn(undefined, undefined, backlogs)
  expect(backlogs.backlogs.size).toBe(0)
  kim.said(messageOf(1, 'hello'))
  expect(backlogs.backlogs.size).toBe(1)
  await eventually(() => sent.length === 1)
  expect(backlogs.backlogs.size).toBe(0)
})

test('messages that have left do not count', async () => {
  const { kim, sent, closed } = await loggedIn()
  for (let seq = 1; seq <= 70; seq++) {
    kim.said(messageOf(seq, long))
    await turn()
  }
  expect([sent.length, closed]).toEqual([70, []])
})

test('the members of a group share one packet', async () => {
  const members = [await loggedIn(), await loggedIn()]
  const message = messageOf(1, { txt: 'bold', fmt: [{ len: 4, tp: 'ST' }] })
  for (const { kim } of members) kim.said(message)
  await turn()
  expect(members[0]!.sent[0]!.includes('bold')).toBe(true)
  expect(members[1]!.sent[0]).toBe(members[0]!.sent[0])
})

test('many formatted messages are pushed some at a time, in their order', async () => {
  const time = new VirtualTime()
  const { kim, sent } = await loggedIn(time)
  const texts = Array.from({ length: 40 }, (_, n) => `<${n}>`)
  for (const [n, txt] of texts.entries()) kim.said(messageOf(n + 1, n % 10 === 9 ? txt : { txt }))
  await turn()
  expect(sent.length).toBeLessThan(20)
  await eventually(() => (time.advance(0), sent.length === 40))
  expect(sent.map((bytes, n) => bytes.includes(texts[n]!))).not.toContain(false)
})

test('nothing is looked up for a client whose lease is over', async () => {
  const { kim, answers, closed, lease } = await loggedIn()
  lease.isSure = false
  kim.heard(writePacket({ command: 'chat.offline.index' }, Buffer.alloc(0)))
  await eventually(() => answers.length === 2)
  expect(readPacket(answers[1]!)).toMatchObject({ header: { status: statuses.failed } })
  expect(closed).toEqual([1013])
})

test.for([true, false])(
  'live messages wait for an index, but not for ever (paged: %s)',
  async (pages) => {
    const time = new VirtualTime()
    const { kim, answers, sent, closed } = await loggedIn(time)
    const found = {
      id: 7n,
      seq: 1,
      topic: 'grpAbcDefGhiJk',
      from: 'usrAAAAAAAAAAI',
      ts: '2026-01-01T00:00:00Z',
    }
    const later = vi.spyOn(KimHistory.prototype, 'later').mockResolvedValue([found])
    onTestFinished(() => later.mockRestore())
    const index = (messageId: bigint): void =>
      kim.heard(
        writePacket({ command: 'chat.offline.index' }, encodeBody(bodies.ack, { messageId })),
      )
    index(0n)
    await eventually(() => answers.length === 2)
    kim.said(messageOf(1, 'meanwhile'))
    time.advance(29_999)
    if (pages) index(7n)
    await turn()
    expect(closed).toEqual([])
    time.advance(60_000)
    expect([sent.length, closed]).toEqual(pages ? [1, []] : [0, [1013]])
  },
)

test('a long index comes whole, in pages that a line of 128 kbit/s brings in two seconds', async () => {
  const { kim, answers } = await loggedIn()
  const found = Array.from({ length: 1_200 }, (_, n) => {
    const [topic, from, ts] = ['grpAbcDefGhiJk', 'usrAAAAAAAAAAI', '2026-01-01T00:00:00Z']
    return { id: 2n ** 52n + BigInt(n), seq: n + 1, topic, from, ts }
  })
  using later = vi.spyOn(KimHistory.prototype, 'later')
  later.mockResolvedValue(found)
  const ids: bigint[] = []
  for (let pages = 1, had = -1; ids.length > had; pages++) {
    had = ids.length
    const body = encodeBody(bodies.ack, { messageId: ids.at(-1) ?? 0n })
    kim.heard(writePacket({ command: 'chat.offline.index' }, body))
    await eventually(() => answers.length > pages)
    expect(answers[pages]!.length).toBeLessThan(32_000)
    const page = decodeBody(bodies.indexes, (readPacket(answers[pages]!) as { body: Buffer }).body)
    ids.push(...page!.indexes.map(({ messageId }) => messageId))
  }
  expect(ids).toEqual(found.map(({ id }) => id))
})

test('a ping gets its pong, and other basic packets are skipped', async () => {
  const { kim, sent, closed } = await loggedIn()
  for (const code of ['0002', '0001']) kim.heard(Buffer.from(`c315a765${code}0000`, 'hex'))
  expect([sent.map((it) => it.toString('hex')), closed]).toEqual([['c315a76500020000'], []])
})
