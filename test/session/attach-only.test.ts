import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { MeRow } from '../../src/chat/ask.ts'
import type { FlotillaClient } from '../../src/client/client.ts'
import { goimProtocol } from '../../src/goim/goim-protocol.ts'
import { p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdToBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { bodies } from '../../src/kim/bodies.ts'
import { kimProtocol } from '../../src/kim/kim-protocol.ts'
import { StockGoimClient } from '../goim/stock-client.ts'
import { kimSecret, StockKimClient } from '../kim/stock-client.ts'
import { eventually } from './edge-fixture.ts'
import { LiveWorld } from './live-world.ts'

/** What translators attach to by themselves changes nobody's membership or rights. */
let live: LiveWorld
let people = 0
/** The topics of all `{sub}` that have their answer. */
const answered: string[] = []
/** What happens while a `{sub}` is on its way, by topic. */
const meanwhile = new Map<string, () => Promise<void>>()

beforeAll(async () => {
  const tokens = { secret: kimSecret }
  live = await LiveWorld.open(1, { upgradesPerAddress: 0, accountsPerAddress: 0 }, () => [
    kimProtocol({ listen: ['ws://127.0.0.1:0'], tokens, maxMessageBytes: 1_024 }),
    goimProtocol({ listen: ['tcp://127.0.0.1:0'], trustsMids: true }),
  ])
  const { hub } = live.world.node(1)
  const request = hub.request.bind(hub)
  const watched = async (...[from, asked, done]: Parameters<typeof request>): Promise<void> => {
    if (asked.command.kind !== 'sub') return request(from, asked, done)
    await meanwhile.get(asked.topic)?.()
    request(from, asked, () => {
      answered.push(asked.topic)
      done()
    })
  }
  hub.request = (...all) => void watched(...all)
})

afterAll(() => live.close())

async function rightsOf(topic: string, { user }: FlotillaClient): Promise<object | undefined> {
  const row = await live.world.node(1).hub.ask(topic, { kind: 'row', uid: user as UserId })
  return (row as MeRow | null)?.acs
}

/** Ann has a message of Ben that she has not received. `topic`: her name for it. */
async function scene(kind: 'chat' | 'group') {
  const login = `ann${++people}`
  const [ann, ben] = [await live.client(login), await live.client(`ben${people}`)]
  const his = (await ben.subscribe(kind === 'chat' ? ann.user! : 'new')).subscription!.topic
  const topic = kind === 'chat' ? ben.user! : his
  const name = kind === 'chat' ? p2pName(ann.user as UserId, ben.user as UserId) : his
  await ann.request('sub', { topic })
  await ben.publish(his, 'hello')
  const list = () => live.world.node(1).hub.ask(ann.user!, { kind: 'list' })
  await expect.poll(list, { timeout: 20_000 }).toContain(name)
  const rights = () => Promise.all([rightsOf(name, ann), rightsOf(name, ben)])
  const kim = () => StockKimClient.login(live.edges[0]!.otherPorts[0]!, login)
  return { ann, ben, topic, name, rights, kim }
}

describe.for(['she has blocked', 'he has left'])('a chat that %s just now', (what) => {
  test.for(['KIM', 'goim'])('stays so when she comes by %s', async (protocol) => {
    const { ann, ben, topic, name, rights, kim } = await scene('chat')
    let before: unknown
    meanwhile.set(name, async () => {
      if (what === 'he has left') await ben.request('leave', { topic: ann.user!, unsub: true })
      else await ann.request('set', { topic, sub: { mode: 'RWPA' } })
      before = await rights()
    })
    answered.length = 0
    if (protocol === 'KIM') {
      expect(await (await kim()).index()).toHaveLength(what === 'he has left' ? 1 : 0)
    } else {
      const goim = await StockGoimClient.tcp(live.edges[0]!.otherPorts[1]!)
      await goim.ask(7, `{"mid":${userIdToBigInt(ann.user as UserId)},"accepts":[5]}`)
      await eventually(() => answered.includes(name))
    }
    expect(await rights()).toEqual(before)
  })
})

test.for(['has left', 'was removed from'])(
  'asking for a message does not join a group that she %s, and asking to join does',
  async (what) => {
    const { ann, ben, topic, kim } = await scene('group')
    const client = await kim()
    const messageIds = (await client.index()).map(({ messageId }) => messageId)
    expect(messageIds).toHaveLength(1)
    const group = { groupId: topic }
    if (what === 'has left') await client.ask('chat.group.quit', '', bodies.groupMember, group)
    else await ben.request('del', { topic, what: 'sub', user: ann.user! })
    await eventually(() => live.world.node(1).hub.attachedTo(topic as TopicName).length === 1)
    const answer = await client.ask('chat.offline.content', '', bodies.contentsOf, { messageIds })
    expect(await rightsOf(topic, ann)).toBeUndefined()
    expect([answer.header.status, answer.body.includes('hello')]).toEqual([0, false])
    await client.ask('chat.group.join', '', bodies.groupMember, group)
    expect(await rightsOf(topic, ann)).toBeDefined()
  },
)

test('an index after a message leaves out a blocked chat, which only writing opens again', async () => {
  const { ann, topic, rights, kim } = await scene('chat')
  const open = await rights()
  await ann.request('set', { topic, sub: { mode: 'RWPA' } })
  const [blocked, client] = [await rights(), await kim()]
  const { header, body } = await client.ask('chat.offline.index', '', bodies.ack, { messageId: 1n })
  expect(await rights()).toEqual(blocked)
  expect([header.status, body.length]).toEqual([0, 0])
  await client.talk('user', topic, 'again')
  expect(await rights()).toEqual(open)
})
