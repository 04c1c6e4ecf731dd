import { afterEach, beforeEach, expect, test } from 'vitest'
import { FlotillaClient, MessageList } from '../../src/client/client.ts'
import { FakeCluster, type FakeNode, type FakeSession } from './fake-server.ts'

let cluster: FakeCluster
let node: FakeNode
let client: FlotillaClient
let session: FakeSession

beforeEach(async () => {
  cluster = new FakeCluster()
  node = await cluster.start()
  client = new FlotillaClient({ addresses: [node.address], apiKey: cluster.apiKey })
  await client.connect(2_000)
  await client.createAccount({ login: 'ann', password: 'secret' })
  session = [...node.sessions][0]!
})
afterEach(() => {
  client.close()
  cluster.stop()
})

const seqsOf = (list: MessageList) => list.current().messages.map(({ seq }) => seq)

/** Deletes a message, and tells the session as a `pres`, or as the answer to a `{get del}`. */
function erase(low: number, how = 'pres'): void {
  cluster.delete('slf', low)
  const del = { clear: 1, delseq: [{ low }] }
  if (how === 'pres') session.send({ pres: { topic: 'slf', what: 'del', ...del } })
  else session.send({ meta: { id: 'earlier', topic: 'slf', del } })
}

/** `task` runs before the next page of history is answered, and may give the code that ends it. */
function atNextPage(task: () => number | void): void {
  node.fault = (verb, { what }) => {
    if (verb !== 'get' || what !== 'data') return undefined
    node.fault = () => undefined
    return task() ?? undefined
  }
}

test.for(['pres', 'meta'])(
  'a message that is deleted while it waits behind a hole is not shown: %s',
  async (how) => {
    cluster.resumes = false
    cluster.publish('slf', 'usrBen', 'first')
    const list = new MessageList(client, 'slf', { since: 1 })
    list.subscribe(() => {})
    await expect.poll(() => seqsOf(list)).toEqual([1])
    atNextPage(() => erase(3, how))
    node.loseLive = (seq) => seq === 2
    for (const text of ['the hole', 'deleted', 'last']) cluster.publish('slf', 'usrBen', text)
    await expect.poll(() => seqsOf(list)).toEqual([1, 2, 4])
  },
)

test.for([
  ['a part', [2, 3], [1, 2]],
  ['all', [3], [1, 2]],
] as const)(
  'if %s of a page is deleted before its end, a list shows what is left, and goes on to older ones',
  async ([, page, shown]) => {
    for (const text of ['one', 'two', 'three']) cluster.publish('slf', 'usrBen', text)
    atNextPage(() => {
      for (const seq of page) session.data('slf', cluster.topic('slf').messages[seq - 1]!)
      erase(3)
      return 208
    })
    const list = new MessageList(client, 'slf')
    list.subscribe(() => {})
    await expect.poll(() => seqsOf(list)).toEqual(shown)
  },
)

test.for(['before', 'behind'])(
  'old messages of another reader do not take the place of one whose deletion is told %s the page',
  async (when) => {
    for (let seq = 1; seq <= 130; seq++) cluster.publish('slf', 'usrBen', seq)
    const { messages } = cluster.topic('slf')
    node.fault = (verb, { id, what }) => {
      if (verb !== 'get' || what !== 'data') return undefined
      node.fault = () => undefined
      const page = messages.slice(30, 129).toReversed()
      for (const message of messages.slice(0, 5)) session.data('slf', message)
      if (when === 'before') erase(130)
      for (const message of page) session.data('slf', message)
      const params = { what: 'data', count: 100, before: 31 }
      session.ctrl(id, 208, 'delivered', { topic: 'slf', params })
      return 'silent'
    }
    const list = new MessageList(client, 'slf')
    list.subscribe(() => {})
    await expect.poll(() => seqsOf(list)[0]).toBe(1)
    if (when === 'behind') erase(130)
    await expect.poll(() => seqsOf(list)).toHaveLength(129)
  },
)

test.for([
  ['slf', 'before'],
  ['slf', 'behind'],
  ['me', 'before'],
  ['me', 'behind'],
] as const)('a search on %s leaves out what is called deleted %s it', async ([topic, when]) => {
  for (const text of ['one', 'two']) cluster.publish('slf', 'usrBen', text)
  const del = (src: string, low: number) => ({ topic: 'me', src, what: 'del', delseq: [{ low }] })
  const tell = () => (topic === 'me' ? session.send({ pres: del('slf', 2) }) : erase(2))
  node.fault = (_verb, { id }) => {
    const found = [...cluster.topic('slf').messages]
    if (when === 'before') tell()
    for (const message of found) session.data('slf', message)
    if (when === 'behind') tell()
    session.send({ pres: del('usrBen', 1) })
    const params = { found: topic === 'me' ? { slf: [2, 1] } : [2, 1] }
    session.ctrl(id, 208, 'delivered', { topic, params })
    return 'silent'
  }
  const { messages } = await (topic === 'me' ? client.searchAll('o') : client.search(topic, 'o'))
  expect(messages.map(({ seq }) => seq)).toEqual([1])
})

test('a list forgets what was deleted unheard while its first page was under way', async () => {
  for (const text of ['one', 'two']) cluster.publish('slf', 'usrBen', text)
  node.fault = (verb, { id, what }) => {
    if (verb !== 'get') return undefined
    if (what === 'del') {
      session.send({ meta: { id, topic: 'slf', del: { clear: 1, delseq: [{ low: 2 }] } } })
      return 'silent'
    }
    if (what !== 'data' || cluster.topic('slf').messages.length < 2) return undefined
    for (const message of cluster.topic('slf').messages.toReversed()) session.data('slf', message)
    cluster.delete('slf', 2) // while the user lacks R
    session.send({ pres: { topic: 'slf', what: 'acs', dacs: { given: '+R' } } })
    return 208
  }
  const list = new MessageList(client, 'slf')
  list.subscribe(() => {})
  await expect.poll(() => seqsOf(list)).toEqual([1])
})

test('a list that was refused older messages gets them when it may read again', async () => {
  cluster.publish('slf', 'usrBen', 'old')
  atNextPage(() => 403)
  const list = new MessageList(client, 'slf')
  list.subscribe(() => {})
  await expect.poll(() => list.current().ended?.code).toBe(403)
  cluster.publish('slf', 'usrBen', 'new')
  await expect.poll(() => seqsOf(list)).toEqual([1, 2])
})

test('a subscription that is refused the messages of a hole waits, as its stream does', async () => {
  const heard: unknown[] = []
  await client.subscribe('slf', {
    data: ({ seq }) => heard.push(seq),
    ended: (why) => heard.push(why),
  })
  atNextPage(() => 403)
  await client.publish('slf', 'the hole', { noecho: true })
  cluster.publish('slf', 'usrBen', 'next')
  await expect.poll(() => heard, { timeout: 4_000 }).toEqual([1, 2])
})
