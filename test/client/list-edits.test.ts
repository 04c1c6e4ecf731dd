import { expect, test } from 'vitest'
import { FlotillaClient, MessageList } from '../../src/client/client.ts'
import type { Data } from '../../src/client/protocol.ts'
import { maxEarlyEdits, maxKeptEdits } from '../../src/client/versions.ts'
import { startNode } from '../../src/node/start-node.ts'

const topic = 'grpAbcDefGhiJk'
const said = (seq: number, from = 'usrAnn'): Data => ({
  topic,
  from,
  seq,
  ts: `at ${seq}`,
  content: `m${seq}`,
})
const edit = (seq: number, of: number, from?: string): Data => ({
  ...said(seq, from),
  head: { replace: `:${of}` },
})
const times = <T>(count: number, make: (n: number) => T): T[] =>
  Array.from({ length: count }, (_, n) => make(n))

/** A list of a topic that has `stored`. Each page has `pageSize` of them, and comes when the test says so. */
async function listOf(
  stored: readonly Data[],
  options: ConstructorParameters<typeof MessageList>[2] = {},
  pageSize = 2,
) {
  let handlers: Parameters<FlotillaClient['subscribe']>[1]
  const asked: (() => void)[] = []
  const client = {
    async subscribe(_topic: string, given: typeof handlers) {
      handlers = given
      return { outcome: { kind: 'ok' }, subscription: { lastSeq: stored.at(-1)?.seq ?? 0 } }
    },
    async history(_topic: string, { before }: { before: number }) {
      await new Promise<void>((go) => asked.push(go))
      const messages = stored.filter(({ seq }) => seq < before).slice(-pageSize)
      return { outcome: { kind: 'ok', code: messages.length > 0 ? 208 : 204 }, messages }
    },
  }
  const list = new MessageList(client as unknown as FlotillaClient, topic, options)
  list.subscribe(() => {})
  const turn = () => new Promise((go) => setImmediate(go))
  await turn()
  return {
    list,
    shown: () => list.current().messages.map(({ seq, content }) => `${seq} ${String(content)}`),
    come: (...all: Data[]) => all.forEach((data) => handlers?.data?.(data)),
    delete: (low: number) => handlers?.pres?.({ what: 'del', delseq: [{ low }] } as never),
    /** Returns how many were asked for. */
    async pages(most = Infinity): Promise<number> {
      let count = 0
      for (; count < most && asked.length > 0; count++) {
        asked.shift()?.()
        await turn()
      }
      return count
    },
  }
}

const ofChannel = ({ from: _from, ...data }: Data): Data => data
const odd = { ...said(2), head: { replace: 'x:1' } }

test.for([
  ['the last edit counts', [said(1), said(2), edit(3, 1), edit(4, 1)], ['1 m4', '2 m2']],
  ['not that of another', [said(1), edit(2, 1), edit(3, 1, 'usrBen')], ['1 m2']],
  ['in a channel the server has checked', [said(1), edit(2, 1)].map(ofChannel), ['1 m2']],
  ['an edit of an edit is none', [said(1), edit(2, 1), edit(3, 2)], ['1 m2']],
  ['nor one of a message that is not there', [said(2), edit(3, 1)], ['2 m2']],
  ['nor one of a later message', [edit(1, 3), edit(2, 2), said(3)], ['3 m3']],
  ['nor one that is spelt otherwise', [said(1), odd], ['1 m1']],
] as const)('%s, live and with pages of any size', async ([, messages, expected]) => {
  for (let stored = 0; stored <= messages.length; stored++) {
    for (const pageSize of [1, 2, 100]) {
      const it = await listOf(messages.slice(0, stored), {}, pageSize)
      it.come(...messages.slice(stored)) // before the first page
      await it.pages()
      expect(it.shown()).toEqual(expected)
      expect(it.list.current().lastSeq).toBe(messages.at(-1)!.seq)
    }
  }
})

test('a message keeps its number and time, and others stay the same objects', async () => {
  const it = await listOf([])
  it.come({ ...said(1), head: { mime: 'old' } }, said(2), said(3))
  it.come({ ...said(4), head: { replace: ':2', mime: 'new' } })
  const before = it.list.current().messages
  it.come(edit(5, 1))
  const [first, second, third] = it.list.current().messages
  expect([first, second]).toStrictEqual([
    { ...said(1), content: 'm5', edited: { seq: 5, ts: 'at 5' } },
    { ...said(2), content: 'm4', head: { mime: 'new' }, edited: { seq: 4, ts: 'at 4' } },
  ])
  expect(second).toBe(before[1])
  expect(third).toBe(before[2])
})

test('a deleted edit gives way to the version before, and a deleted message takes its edits along', async () => {
  const it = await listOf([])
  it.come(said(1), said(2), edit(3, 1), edit(4, 1), edit(5, 2))
  const after = (seq: number) => (it.delete(seq), it.shown())
  expect([4, 3, 2].map(after)).toEqual([['1 m3', '2 m5'], ['1 m1', '2 m5'], ['1 m1']])
})

test('an edit that is deleted while it waits for its message is not shown', async () => {
  const it = await listOf([said(1), edit(2, 1), edit(3, 1)])
  await it.pages(1)
  it.delete(3)
  await it.pages()
  expect(it.shown()).toEqual(['1 m2'])
})

test('edits take no place of `keep`, and those of others displace none of the author', async () => {
  const forged = times(maxKeptEdits + 1, (n) => edit(5 + n, 2, 'usrBen'))
  const it = await listOf([said(1), said(2), said(3), edit(4, 2), ...forged], { keep: 2 })
  await it.pages()
  expect(it.shown()).toEqual(['2 m4', '3 m3'])
})

test('a flood of edits ends the search for older messages', async () => {
  const flood = times(maxEarlyEdits + 2_000, (n) => edit(2 + n, 1))
  const last = said(flood.length + 2)
  const it = await listOf([said(1), ...flood, last], {}, 1_000)
  expect(await it.pages()).toBe(maxEarlyEdits / 1_000 + 1)
  expect(it.list.current().messages).toEqual([last])
})

test('a program can have edits as messages of their own', async () => {
  const all = [said(1), edit(2, 1), edit(3, 1, 'usrBen')]
  const it = await listOf(all.slice(0, 2), { edits: 'separate' })
  it.come(all[2]!)
  await it.pages()
  expect(it.list.current().messages).toEqual(all)
})

test('on a node, an edit is shown in place, and goes with its message', async () => {
  const node = await startNode()
  const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
  try {
    await client.connect()
    await client.createAccount({ login: 'ann', password: 'correct horse' })
    const { topic: group } = (await client.createGroup({ fn: 'Lunch' })).subscription!
    const say = (content: string, head?: object) =>
      client.request('pub', { topic: group, content, head })
    for (const text of ['at five', 'pizza']) await say(text)
    await say('at six', { replace: ':1' })
    const list = new MessageList(client, group)
    list.subscribe(() => {})
    const shows = (...texts: string[]) =>
      expect
        .poll(() => list.current().messages.map(({ content }) => content), { timeout: 10_000 })
        .toEqual(texts)
    await shows('at six', 'pizza')
    await say('pasta', { replace: ':2' })
    await shows('at six', 'pasta')
    await client.del(group, 'msg', { delseq: [{ low: 1 }], hard: true })
    await shows('pasta')
  } finally {
    client.close()
    await node.close()
  }
}, 60_000)
