import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest'
import { FlotillaClient, MessageList, Publisher } from '../../src/client/client.ts'
import type { CallOutcome } from '../../src/client/client.ts'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'

/** What depends on the rules of a real node, which fake-server.ts does not have. */
let node: EmbeddedNode
let api: ApiClient
const clients: FlotillaClient[] = []
let users = 0

beforeAll(async () => {
  const [port] = await freePorts(1)
  node = await startNode({ options: { 'goim-listen': [`tcp://127.0.0.1:${port}`] } }) // for open groups
  api = new ApiClient(node.api, await node.newAppKey())
})
afterEach(() => clients.splice(0).forEach((client) => client.close()))
afterAll(() => node?.close())

async function person(): Promise<{ client: FlotillaClient; user: string }> {
  const { user } = (await api.post('/v1/users', { externalId: `shop:${++users}` })).body
  return { client: await clientOf(user), user }
}

async function clientOf(user: string): Promise<FlotillaClient> {
  const { token } = (await api.post(`/v1/users/${user}/tokens`)).body
  const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
  clients.push(client)
  await client.connect()
  await client.loginToken(token)
  return client
}

/** `next`: says whether the subscription was attached again, or has ended. */
async function read(client: FlotillaClient, topic: string) {
  let decided: ((how: CallOutcome | 'attached') => void) | undefined
  const { subscription } = await client.subscribe(topic, {
    attached: () => decided?.('attached'),
    ended: (why) => decided?.(why),
  })
  return { topic: subscription!.topic, next: new Promise((resolve) => (decided = resolve)) }
}

const membersOf = async (topic: string) => (await api.get(`/v1/groups/${topic}`)).body.members

describe('a subscription that attaches again', () => {
  test('does not lift the block of its user, and neither does a message of the API', async () => {
    const [ann, bob] = [await person(), await person()]
    const { next } = await read(ann.client, bob.user)
    await ann.client.set(bob.user, { sub: { mode: 'N' } })
    expect(await next).toMatchObject({ kind: 'fail', code: 403 })
    const sent = await api.post(`/v1/topics/${bob.user}/messages`, { from: ann.user, content: 'x' })
    expect([sent.status, sent.body.detail]).toEqual([
      403,
      expect.stringContaining('has blocked this chat'),
    ])
    const { metas } = await ann.client.get(bob.user, { what: 'desc' })
    expect(metas[0]?.desc).toMatchObject({ acs: { want: expect.not.stringContaining('J') } })
  })

  test('does not join a group from which its user was removed meanwhile', async () => {
    const [ann, bob] = [await person(), await person()]
    const { topic } = (await api.post('/v1/groups', { owner: ann.user })).body
    const { next } = await read(bob.client, topic)
    // So the news of the removal does not reach the subscription.
    await bob.client.request('leave', { topic })
    await api.call('DELETE', `/v1/groups/${topic}/members/${bob.user}`)
    bob.client.reconnect()
    expect(await next).toMatchObject({ kind: 'fail', code: 403 })
    expect(await membersOf(topic)).toEqual([ann.user])
  })

  test('goes on in a channel, on `me`, and as a visitor of an open group', async () => {
    const [ann, bob] = [await person(), await person()]
    const { topic } = (await api.post('/v1/groups', { owner: ann.user, channel: true })).body
    const open = await read(bob.client, 'live://1000')
    const others = [topic.replace('grp', 'chn'), 'me', 'fnd', 'slf', ann.user]
    const all = [open, ...(await Promise.all(others.map((it) => read(bob.client, it))))]
    bob.client.reconnect()
    expect(await Promise.all(all.map(({ next }) => next))).toEqual(all.map(() => 'attached'))
    expect((await api.get(`/v1/users/${bob.user}`)).body.topics).not.toContain(open.topic)
  })
})

test('a message under a key keeps its other extras, such as the files that it lists', async () => {
  const { client } = await person()
  await client.subscribe('slf')
  const attachments = Array.from(
    { length: 200 },
    (_, i) => `/v0/file/s/${`${i}A`.padStart(22, 'A')}`,
  )
  const options = { extra: { attachments } }
  const plain = await client.publish('slf', 'too many files', options)
  expect(plain.kind).toBe('fail')
  expect(await new Publisher(client).publish('slf', 'too many files', options)).toEqual(plain)
})

test('a list leaves out what its own client has deleted', async () => {
  const { client } = await person()
  await client.subscribe('slf')
  for (const text of ['a', 'b', 'c']) await client.publish('slf', text)
  const list = new MessageList(client, 'slf')
  const shown = () => list.current().messages.map(({ content }) => content)
  const stop = list.subscribe(() => {})
  await vi.waitFor(() => expect(shown()).toEqual(['a', 'b', 'c']), 10_000)
  await client.del('slf', 'msg', { delseq: [{ low: 1 }] })
  expect(shown()).toEqual(['b', 'c'])
  await client.del('slf', 'msg', { delseq: [{ low: 3 }], hard: true })
  expect(shown()).toEqual(['b'])
  stop()
})

/** Bob's list of Ann's group, once it shows her messages `a` and `b`. */
async function listOfMember() {
  const [ann, bob] = [await person(), await person()]
  const { topic } = await read(ann.client, 'new')
  for (const text of ['a', 'b']) await ann.client.publish(topic, text)
  const list = new MessageList(bob.client, topic)
  const shown = () => list.current().messages.map(({ content }) => content)
  const stop = list.subscribe(() => {})
  await vi.waitFor(() => expect(shown()).toEqual(['a', 'b']), 10_000)
  return { ann, bob, topic, list, shown, stop }
}

test.for<[string, (client: FlotillaClient, topic: string) => Promise<CallOutcome>]>([
  ['leaves for good', (client, topic) => client.leave(topic, true)],
  ['deletes the topic', (client, topic) => client.del(topic, 'topic')],
])('a list ends when its own client %s', async ([, end]) => {
  const { bob, topic, list } = await listOfMember()
  await end(bob.client, topic)
  expect(list.current().ended).toMatchObject({ kind: 'ok', code: 200 })
})

test('it also ends if the answer to that is lost', async () => {
  const { bob, topic, list } = await listOfMember()
  const { client } = bob
  const request = client.request.bind(client)
  client.request = async (...args) => {
    client.request = request
    return { ...(await request(...args)), outcome: { kind: 'unknown', code: 504, text: 'timeout' } }
  }
  await client.leave(topic, true)
  await vi.waitFor(() => expect(list.current().ended).toMatchObject({ code: 403 }), 10_000)
})

test('a subscription goes on if its user may not leave', async () => {
  const { client } = await person()
  const heard: unknown[] = []
  const { subscription } = await client.createGroup({}, { data: (it) => heard.push(it.content) })
  const { topic } = subscription!
  expect(await client.leave(topic, true)).toMatchObject({ kind: 'fail', code: 403 })
  await client.publish(topic, 'still here')
  await vi.waitFor(() => expect(heard).toEqual(['still here']), 10_000)
})

test('a list that has ended says so no more once it reads the topic again', async () => {
  const { ann, bob, topic, list, stop } = await listOfMember()
  await ann.client.del(topic, 'sub', { user: bob.user })
  await vi.waitFor(() => expect(list.current().ended).not.toBeNull(), 10_000)
  stop()
  list.subscribe(() => {})
  await vi.waitFor(() => expect(list.current().ended).toBeNull(), 10_000)
})

test('a list keeps saying that its user was removed, although its page is refused behind that', async () => {
  const { ann, bob, topic, list: first } = await listOfMember()
  const history = bob.client.history.bind(bob.client)
  const refused = Promise.withResolvers<void>()
  bob.client.history = async (...asked) => {
    await ann.client.del(topic, 'sub', { user: bob.user })
    await expect.poll(() => first.current().ended).not.toBeNull()
    return await history(...asked).finally(() => setImmediate(refused.resolve))
  }
  const list = new MessageList(bob.client, topic)
  list.subscribe(() => {})
  await refused.promise
  expect(list.current().ended).toMatchObject({ code: 205 })
})

test('a list says that it has ended for as long as its user may not read', async () => {
  const [ann, bob] = [await person(), await person()]
  const { topic } = await read(ann.client, 'new')
  await bob.client.subscribe(topic)
  await ann.client.set(topic, { sub: { user: bob.user, mode: 'JWP' } })
  const list = new MessageList(bob.client, topic)
  list.subscribe(() => {})
  await vi.waitFor(() => expect(list.current().ended).toMatchObject({ code: 403 }), 10_000)
  const { next } = await read(bob.client, topic)
  bob.client.reconnect()
  await next
  expect(list.current().ended).toMatchObject({ code: 403 })
  await ann.client.set(topic, { sub: { user: bob.user, mode: 'JRWP' } })
  await ann.client.publish(topic, 'a')
  await vi.waitFor(() => expect(list.current().messages).toHaveLength(1), 10_000)
  expect(list.current().ended).toBeNull()
})

test('a list goes on when its own client asks for the right to read again', async () => {
  const { ann, bob, topic, shown } = await listOfMember()
  await bob.client.set(topic, { sub: { mode: 'JWP' } })
  await ann.client.del(topic, 'msg', { delseq: [{ low: 1 }], hard: true })
  await bob.client.set(topic, { sub: { mode: 'JRWP' } })
  await vi.waitFor(() => expect(shown()).toEqual(['b']), 4_000)
})

test('a list that was refused shows the messages when its user may read, without a new one', async () => {
  const { ann, bob, topic } = await listOfMember()
  await ann.client.set(topic, { sub: { user: bob.user, mode: 'JWP' } })
  const list = new MessageList(bob.client, topic)
  list.subscribe(() => {})
  await vi.waitFor(() => expect(list.current().ended).toMatchObject({ code: 403 }), 10_000)
  await ann.client.set(topic, { sub: { user: bob.user, mode: 'JRWP' } })
  await vi.waitFor(() => expect(list.current().messages).toHaveLength(2), 4_000)
  expect(list.current().ended).toBeNull()
})

test('a list leaves out what its client has deleted, although the answer came too late', async () => {
  const { bob, topic, shown } = await listOfMember()
  const { client } = bob
  const request = client.request.bind(client)
  client.request = async (...asked) => {
    client.request = request
    await request(...asked)
    return { outcome: { kind: 'unknown', code: 0, text: 'timeout' }, metas: [] }
  }
  await client.del(topic, 'msg', { delseq: [{ low: 1 }] })
  await vi.waitFor(() => expect(shown()).toEqual(['b']), 4_000)
})

test('a list leaves out what its client has deleted, although the node could not say what that was', async () => {
  const { bob, topic, shown } = await listOfMember()
  const { client } = bob
  const request = client.request.bind(client)
  const refusal = { kind: 'fail', code: 503, text: 'service unavailable', params: {} } as const
  client.request = async (verb, ...rest) => {
    if (verb !== 'get') return request(verb, ...rest)
    client.request = request
    return { outcome: refusal, metas: [] }
  }
  expect(await client.del(topic, 'msg', { delseq: [{ low: 1 }] })).toMatchObject({ kind: 'ok' })
  await vi.waitFor(() => expect(shown()).toEqual(['b']), 10_000)
})

test.for(['hears of it on me', 'publishes', 'only reads'])(
  'a subscription ends when somebody else has deleted its group, and its client %s',
  async (how) => {
    const [ann, bob] = [await person(), await person()]
    const { topic } = (await ann.client.createGroup({ fn: 'short-lived' })).subscription!
    if (how === 'hears of it on me') await bob.client.subscribe('me')
    const { next } = await read(bob.client, topic)
    await ann.client.del(topic, 'topic', { hard: true })
    if (how === 'publishes')
      expect(await new Publisher(bob.client).publish(topic, 'late')).toMatchObject({ code: 409 })
    expect(await next).toMatchObject({ kind: 'fail', code: 403 })
  },
)

test('a list ends when its user has deleted the chat on another device, as the last of the two', async () => {
  const [ann, bob] = [await person(), await person()]
  await api.post(`/v1/topics/${bob.user}/messages`, { from: ann.user, content: 'hello' })
  const list = new MessageList(bob.client, ann.user)
  list.subscribe(() => {})
  await expect.poll(() => list.current().messages).toHaveLength(1)
  const phone = await clientOf(bob.user)
  await ann.client.del(bob.user, 'topic')
  await phone.del(ann.user, 'topic')
  await expect.poll(() => list.current().ended, { timeout: 4_000 }).toMatchObject({ kind: 'fail' })
})

test('a client stays logged in with the token that its new password has brought', async () => {
  const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
  clients.push(client)
  await client.connect()
  await client.createAccount({ login: 'changes', password: 'correct horse' })
  const { next } = await read(client, 'slf')
  await client.request('acc', { scheme: 'basic', secret: btoa(':battery staple') })
  client.reconnect()
  expect(await next).toBe('attached')
})

test.for([NaN, 1.5, Infinity])('a subscription since %d is refused', async (since) => {
  const { client } = await person()
  const { outcome } = await client.subscribe('slf', { since })
  expect(outcome).toMatchObject({ kind: 'fail', code: 400, text: expect.stringContaining('since') })
})

test('a part of a `set` that is undefined needs no answer', async () => {
  const { client } = await person()
  await client.subscribe('me')
  const { outcome } = await client.set('me', { desc: { public: { fn: 'Ann' } }, tags: undefined })
  expect(outcome).toMatchObject({ kind: 'ok' })
})

test('a `before` of 0 is none, as at the node', async () => {
  const { client } = await person()
  await client.subscribe('slf')
  await client.publish('slf', 'a')
  expect((await client.history('slf', { before: 0 })).messages).toHaveLength(1)
})

test('a `get` may narrow its question, also in TypeScript', async () => {
  const { client } = await person()
  await client.subscribe('slf')
  const { outcome } = await client.get('slf', { what: 'del', del: { since: 1 } })
  expect(outcome).toMatchObject({ kind: 'ok' })
})

describe('a reader of a channel', () => {
  async function reader() {
    const [ann, bob] = [await person(), await person()]
    const { topic } = (await api.post('/v1/groups', { owner: ann.user, channel: true })).body
    const give = (rights: string) =>
      api.call('PUT', `/v1/groups/${topic}/members/${bob.user}`, { rights })
    const useOther = { kind: 'fail', code: 303, params: { topic } }
    return { ...bob, give, useOther, ...(await read(bob.client, topic.replace('grp', 'chn'))) }
  }

  test.for(['attached', 'away'])(
    'who is made a member while %s hears the name of the group',
    async (where) => {
      const { client, topic, give, useOther, next } = await reader()
      if (where === 'away') await client.request('leave', { topic })
      await give('JRWP')
      if (where === 'away') client.reconnect()
      expect(await next).toMatchObject(useOther)
      expect(await client.subscribe(topic)).toMatchObject({ outcome: useOther, subscription: null })
    },
  )

  test.for(['is banned', 'leaves elsewhere'])('who %s stays out', async (how) => {
    const { client, topic, give, next } = await reader()
    if (how === 'is banned') await give('N')
    else {
      await client.request('leave', { topic, unsub: true })
      client.reconnect()
    }
    expect(await next).toMatchObject({ kind: 'fail', code: 403 })
  })
})

describe('no request waits for an answer that will not come', () => {
  const desc = { private: 'mine' }
  const done = { kind: 'ok' }
  const refused = (text: string) => ({ code: 400, text: expect.stringContaining(text) })
  const nested = JSON.parse(`${'['.repeat(40)}${']'.repeat(40)}`)
  const send = async (client: FlotillaClient, content: unknown) => ({
    outcome: await client.publish('slf', content),
  })

  test.for<[string, (client: FlotillaClient) => Promise<{ outcome: CallOutcome }>, object]>([
    ['an unknown word', (it) => it.get('slf', { what: 'desc members' }), refused('desc, sub')],
    ['`scheduled` and more', (it) => it.get('slf', { what: 'desc scheduled' }), refused('aux')],
    ['`scheduled` alone', (it) => it.get('slf', { what: 'scheduled' }), done],
    ['reactions', (it) => it.get('slf', { what: 'react' }), done],
    ['reactions on `me`', (it) => it.get('me', { what: 'desc react' }), { code: 405 }],
    ['an unknown part', (it) => it.set('slf', { desc, public: {} }), refused('desc, sub')],
    ['a part that is null', (it) => it.set('slf', { desc, aux: null }), done],
    ['a part that `fnd` lacks', (it) => it.set('fnd', { desc, tags: [] }), refused('only desc')],
    ['an id of its own', (it) => it.request('leave', { id: 'mine', topic: 'slf' }), done],
    ['a note', (it) => it.request('note' as never, { topic: 'slf' }), refused('pub, get')],
    ['too many levels', (it) => send(it, nested), refused('malformed')],
    ['too many values', (it) => send(it, Array(9_000).fill(0)), refused('malformed')],
    ['more than a node reads', (it) => send(it, 'x'.repeat(17 * 2 ** 20)), { code: 413 }],
  ])('%s', async ([, ask, expected]) => {
    const { client } = await person()
    for (const topic of ['me', 'slf']) await client.subscribe(topic)
    await client.publish('slf', 'a')
    await client.set('slf', { react: { seq: 1, val: '👍' } })
    expect((await ask(client)).outcome).toMatchObject(expected)
  })
})
