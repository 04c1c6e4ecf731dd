import { expect, onTestFinished, test, vi } from 'vitest'
import { TerminalChat } from '../../src/cli/chat/conversation.ts'
import { realClientDeps } from '../../src/client/client-deps.ts'
import { FlotillaClient, Publisher } from '../../src/client/client.ts'
import { startNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'

test('a reader of a channel who is made a member goes on in its group, and misses nothing', async () => {
  const node = await startNode()
  const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
  onTestFinished(() => {
    client.close()
    return node.close()
  })
  const api = new ApiClient(node.api, await node.newAppKey())
  const owner = (await api.post('/v1/users', { externalId: 'shop:ann' })).body.user
  const { topic } = (await api.post('/v1/groups', { owner, channel: true })).body
  await client.connect()
  await client.createAccount({ login: 'reader', password: 'correct horse' })
  let text = ''
  const say = (line: string) => void (text += `${line}\n`)
  const chat = new TerminalChat({
    ...realClientDeps,
    client,
    publisher: new Publisher(client),
    say,
  })
  await chat.begin()
  await chat.enter(topic.replace('grp', 'chn'))

  await api.call('PUT', `/v1/groups/${topic}/members/${client.user}`, { rights: 'JRWP' })
  await api.post(`/v1/topics/${topic}/messages`, { from: owner, content: 'welcome' })
  await vi.waitFor(() => expect(text).toMatch(/\[1\] .*: welcome/), 5_000)
  await chat.line('thanks')
  await vi.waitFor(() => expect(text).toContain('[2] me: thanks'), 5_000)
  expect(text).not.toMatch(/over for you|is gone/)
})

test.for<[string, object, string]>([
  ['', { isAll: true }, 'nothing found'],
  ['', { isAll: false }, 'there may be others: open a topic, and search there'],
  ['grpLunch', {}, 'nothing found'],
  ['grpLunch', { before: 7 }, 'messages before 7 were not searched'],
])('/find says if it has not seen everything: %s %j', async ([topic, rest, said]) => {
  const outcome = { kind: 'ok' }
  const search = async () => ({ outcome, messages: [], ...rest })
  const client = {
    subscribe: async () => ({ outcome, subscription: { topic } }),
    get: async () => ({ outcome, metas: [] }),
    search,
    searchAll: search,
  } as unknown as FlotillaClient
  const lines: string[] = []
  const say = (line: string) => void lines.push(line)
  const chat = new TerminalChat({ ...realClientDeps, client, publisher: {} as Publisher, say })
  await chat.enter(topic)
  await chat.line('/find soup')
  expect(lines.at(-1)).toContain(said)
})
