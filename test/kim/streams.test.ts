import { afterAll, beforeAll, expect, test } from 'vitest'
import type { FlotillaClient } from '../../src/client/client.ts'
import { bodies, decodeBody } from '../../src/kim/bodies.ts'
import { kimProtocol } from '../../src/kim/kim-protocol.ts'
import { LiveWorld } from '../session/live-world.ts'
import { kimSecret, StockKimClient } from './stock-client.ts'

/** Real sockets, sessions and partitions of two nodes. The first owns everything, and KIM's clients are at the second. */
let live: LiveWorld
const clients: StockKimClient[] = []

beforeAll(async () => {
  const tokens = { secret: kimSecret, makesAccounts: true }
  live = await LiveWorld.open(2, { upgradesPerAddress: 0 }, () => [
    kimProtocol({ listen: ['ws://127.0.0.1:0'], tokens, maxMessageBytes: 128 * 1024 }),
  ])
})

afterAll(async () => {
  for (const client of clients) client.close()
  await live.close()
})

async function enter(account: string): Promise<StockKimClient> {
  const client = await StockKimClient.login(live.edges[1]!.otherPorts[0]!, account)
  clients.push(client)
  return client
}

const appOf = (login: string): Promise<FlotillaClient> =>
  live.client(login, { addresses: live.addresses.slice(0, 1) })

const textsOf = ({ pushes }: StockKimClient): string[] => pushes.map(({ body }) => body)

/** The second node hears nothing of the first while this is done. */
async function unheard(work: () => Promise<void>): Promise<void> {
  const { world } = live
  world.cut.add('1 2')
  world.node(2).topics.nodeDown(1)
  await work()
  world.cut.clear()
  world.node(2).topics.nodeUp(1)
}

test('all that is said in a quiet chat while a link is down comes, and nothing from before the login', async () => {
  const [ann, bob] = [await appOf('ann'), await appOf('bob')]
  await ann.subscribe(bob.user!)
  await ann.publish(bob.user!, 'before')
  const first = await enter('bob')
  const [before] = await first.index()
  first.close()
  const phone = await enter('bob')
  expect(await phone.index(before!.messageId + (1n << 23n))).toEqual([])
  await unheard(async () => {
    for (const text of ['one', 'two', 'three']) await ann.publish(bob.user!, text)
  })
  await phone.holds('the last', () => textsOf(phone).includes('three'))
  expect(textsOf(phone)).toEqual(['one', 'two', 'three'])
})

test.for(['chat', 'group'])('a %s that begins while a link is down comes whole', async (kind) => {
  const [cat, dan] = [await appOf(`cat.${kind}`), await appOf(`dan.${kind}`)]
  const phone = await enter(`dan.${kind}`)
  await phone.index()
  await unheard(async () => {
    const { topic } = (await cat.subscribe(kind === 'chat' ? dan.user! : 'new')).subscription!
    if (kind === 'group') {
      await cat.publish(topic, 'without him')
      live.world.time.advance(1) // he joins later than that
      await cat.set(topic, { sub: { user: dan.user! } })
    }
    for (const text of ['one', 'two', 'three']) await cat.publish(topic, text)
  })
  await phone.holds('the last', () => textsOf(phone).includes('three'))
  expect(textsOf(phone)).toEqual(['one', 'two', 'three'])
})

test('members are added to a group, and removed, in which nothing was said since the login', async () => {
  for (const account of ['fay', 'gus']) await enter(account)
  const made = await (
    await enter('eve')
  ).ask('chat.group.create', '', bodies.newGroup, { members: ['fay'] })
  const { groupId } = decodeBody(bodies.group, made.body)!
  const status = async (command: string, account: string): Promise<number> =>
    (await (await enter('eve')).ask(command, '', bodies.groupMember, { account, groupId })).header
      .status
  expect([await status('chat.group.join', 'gus'), await status('chat.group.quit', 'fay')]).toEqual([
    0, 0,
  ])
  const detail = await (await enter('gus')).ask('chat.group.detail', '', bodies.group, { groupId })
  const { members } = decodeBody(bodies.groupDetail, detail.body)!
  expect(members.map(({ account }) => account).toSorted()).toEqual(['eve', 'gus'])
})

test('contents are found by the numbers of an earlier connection, in quiet and in busy chats', async () => {
  const [hal, ida] = [await enter('hal'), await enter('ida')]
  ;(await enter('joe')).close()
  const messageIds = [await hal.talk('user', 'joe', 'quiet'), await ida.talk('user', 'joe', 'busy')]
  live.world.time.advance(1) // he logs in later than that
  const joe = await enter('joe')
  await ida.talk('user', 'joe', 'new')
  await joe.holds('the new one', () => textsOf(joe).includes('new'))
  const answer = await joe.ask('chat.offline.content', '', bodies.contentsOf, { messageIds })
  const { contents } = decodeBody(bodies.contents, answer.body)!
  expect([contents.map(({ body }) => body), textsOf(joe)]).toEqual([['quiet', 'busy'], ['new']])
})

test('the details of a group have only the beginning of a very long name, and no very long address', async () => {
  const kai = await appOf('kai')
  const shown = {
    fn: 'k'.repeat(50_000),
    photo: { ref: `https://a.example/${'p'.repeat(50_000)}` },
  }
  await kai.request('set', { topic: 'me', desc: { public: shown } })
  const groupId = (await kai.createGroup({ fn: 'Lunch' })).subscription!.topic
  const detail = await (await enter('kai')).ask('chat.group.detail', '', bodies.group, { groupId })
  const { members } = decodeBody(bodies.groupDetail, detail.body)!
  expect(members.map(({ alias, avatar }) => [alias.length, avatar.length])).toEqual([[256, 0]])
})
