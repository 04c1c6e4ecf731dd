import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { realClientDeps, type AnySocket } from '../../src/client/client-deps.ts'
import { FlotillaClient, MessageList, type CallOutcome } from '../../src/client/client.ts'
import { startNode, type EmbeddedNode } from '../../src/node/start-node.ts'

/** A node answers a session that is not attached as it answers a stranger. The program has attached, and must not get that. */
let node: EmbeddedNode
let users = 0

beforeAll(async () => void (node = await startNode()))
afterAll(() => node?.close())

/** The owner of a group with one message. While `owners.areAway`, each `{sub}` gets 503, as during an election. */
async function owner() {
  const owners = { areAway: false }
  const socket = (url: string): AnySocket => {
    const real = new WebSocket(url)
    const send = real.send.bind(real)
    real.send = (text: string) => {
      const { sub } = text.startsWith('{') ? JSON.parse(text) : { sub: undefined }
      if (sub === undefined || !owners.areAway) return send(text)
      const ctrl = { id: sub.id, code: 503, text: 'away', params: { error: 'no-owner' } }
      queueMicrotask(() => real.emit('message', JSON.stringify({ ctrl }), false))
    }
    return real as unknown as AnySocket
  }
  const deps = { ...realClientDeps, socket }
  const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey, deps })
  onTestFinished(() => client.close())
  await client.connect()
  await client.createAccount({ login: `ann${++users}`, password: 'correct horse' })
  await client.subscribe('me')
  const { topic } = (await client.createGroup({ fn: 'Lunch' })).subscription!
  await client.publish(topic, 'soup')
  return { client, topic, owners }
}

describe('until a topic is attached again', () => {
  type Ask = (client: FlotillaClient, topic: string) => Promise<{ outcome: CallOutcome }>

  test.for<[string, Ask]>([
    ['history', (it, topic) => it.history(topic, {})],
    ['a search', (it, topic) => it.search(topic, 'soup')],
    ['a search in all', (it) => it.searchAll('soup')],
    ['the list of topics', (it) => it.get('me', { what: 'sub' })],
    ['the description', (it, topic) => it.get(topic, { what: 'desc' })],
    ['a new name', (it, topic) => it.set(topic, { desc: { public: { fn: 'Dinner' } } })],
    ['a reaction', (it, topic) => it.set(topic, { react: { seq: 1, val: '👍' } })],
  ])('%s fails, and may be repeated', async ([, ask]) => {
    const { client, topic, owners } = await owner()
    owners.areAway = true
    client.reconnect()
    const answer = await ask(client, topic)
    expect(answer.outcome).toMatchObject({ kind: 'fail', code: 0, text: 'not attached yet' })
    expect(answer).not.toHaveProperty('metas.0')
    owners.areAway = false
    await expect.poll(async () => (await ask(client, topic)).outcome.kind).toBe('ok')
  })

  test('what needs no attach is done', async () => {
    const { client, topic, owners } = await owner()
    owners.areAway = true
    client.reconnect()
    expect((await client.set(topic, { desc: { private: 'mine' } })).outcome.kind).toBe('ok')
    expect((await client.listScheduled(topic)).outcome.kind).toBe('ok')
  })

  test('a list that goes back through history does not say that it has ended', async () => {
    const { client, topic, owners } = await owner()
    const history = client.history.bind(client)
    client.history = async (...asked) => {
      client.history = history
      owners.areAway = true
      client.reconnect()
      const page = await history(...asked)
      owners.areAway = false
      return page
    }
    const list = new MessageList(client, topic)
    const ends: unknown[] = []
    list.subscribe(() => list.current().ended && ends.push(list.current().ended))
    await expect.poll(() => list.current().messages, { timeout: 10_000 }).toHaveLength(1)
    expect(ends).toEqual([])
  })
})

test('an attach that only makes sure holds up no question', async () => {
  const { client, topic } = await owner()
  expect(await client.leave(topic, true)).toMatchObject({ code: 403 })
  expect((await client.get(topic, { what: 'desc' })).metas[0]?.desc?.seq).toBe(1)
})
