import { expect, test } from 'vitest'
import { getWords } from '../../src/chat/command.ts'
import type { Command, GetQuery } from '../../src/chat/command.ts'
import { work } from '../../src/edge/work-debts.ts'
import { fndTopic, meTopic, p2pName } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { group, Scene } from '../conformance/topic.ts'
import { account } from './world.ts'

// All that users can store is large here, and all requests are small (P10).

const large = 'x'.repeat(50_000)
const columns = { public: { note: large }, private: { note: large } }
const stranger = userIdFromBigInt(5_000n)
const ims = 1_900_000_000_000
const get = (query: GetQuery): Command => ({ kind: 'get', query })

/** Node 1 owns everything. The sessions are on node 2. */
async function scene() {
  const { world, clients } = await Scene.make({ nodes: 2, owner: 1, place: () => 2 }, 2)
  const [user, other] = [clients[0]!, clients[1]!]
  await account(world, 1, stranger, 'stranger', 'auth', columns.public)
  const [chat, fnd] = [p2pName(user.uid, other.uid), fndTopic(user.uid)]
  for (const client of clients) {
    await client.me()
    await client.sub(chat)
    await client.ask(meTopic(client.uid), { kind: 'set', desc: columns })
  }
  await user.sub(fnd)
  await user.ask(fnd, { kind: 'set', desc: { private: large } })
  await user.ask(group, { kind: 'set', desc: columns, aux: { react: [large] } })
  for (let i = 0; i < 4; i++) user.publish(group, large)
  await world.settle()
  const newChat = p2pName(user.uid, stranger)
  const topics = { group, chat, newChat, fnd, me: meTopic(user.uid) }
  const commands: Command[] = [
    ...getWords.map((word) => get({ what: [word] })),
    get({ what: ['desc'], desc: { ims } }),
    get({ what: ['sub'], sub: { ims } }),
    get({ what: ['sub'], sub: { ims, topic: chat } }),
    get({ what: ['sub'], sub: { ims, user: other.uid } }),
    get({ what: ['data'], data: { search: 'nothing' } }),
    get({ what: ['data'], data: { time: 1, limit: 1 } }),
    { kind: 'set', react: { seq: 1, val: 'no' } },
    { kind: 'set', sub: { user: stranger, mode: 'N' } },
    { kind: 'set', sub: { user: stranger } },
    { kind: 'sub' },
  ]
  return { world, user, topics, commands }
}

test('no small request sends stored bytes to an owner, or fetches some that its user does not pay for', async () => {
  const { world, user, topics, commands } = await scene()
  const { debts } = world.node(2).hub
  const faults: string[] = []
  for (const command of commands) {
    for (const [where, topic] of Object.entries(topics)) {
      world.waiting.set('1 2', 0).set('2 1', 0)
      const before = debts.chargedMs
      user.send(topic, command)
      await world.settle(100)
      const paidBytes = (debts.chargedMs - before) / work.byteOut
      const request = `${JSON.stringify(command)} in ${where}`
      if (world.waiting.get('2 1')! > large.length / 2) faults.push(`sent: ${request}`)
      if (world.waiting.get('1 2')! > paidBytes + large.length / 2) faults.push(`free: ${request}`)
    }
  }
  expect(faults).toEqual([])
})

test('the description of a stranger has their whole card all the same', async () => {
  const { user, topics } = await scene()
  const { desc } = await user.ask(topics.newChat, get({ what: ['desc'] }))
  expect(desc.public).toEqual({ fn: 'stranger', note: large })
})

test('a large row of a list is charged for its way from the owner and to the client, and no more', async () => {
  const { world, user, topics } = await scene()
  const { debts } = world.node(2).hub
  world.waiting.set('1 2', 0)
  const before = debts.chargedMs
  user.send(topics.me, get({ what: ['sub'] }))
  await world.settle(100)
  const paidBytes = (debts.chargedMs - before) / work.byteOut
  expect(paidBytes).toBeLessThan(2 * world.waiting.get('1 2')! + large.length)
})

test("a member's own large row is charged each time that it is fetched", async () => {
  const { world, user } = await scene()
  const { debts } = world.node(2).hub
  const note = large.repeat(4)
  await user.ask(group, { kind: 'set', desc: { private: { note } } })
  world.waiting.set('1 2', 0)
  const before = debts.chargedMs
  user.send(group, get({ what: ['sub'] }))
  await world.settle(100)
  const paidBytes = (debts.chargedMs - before) / work.byteOut
  expect(paidBytes).toBeGreaterThan(world.waiting.get('1 2')! + note.length)
})
