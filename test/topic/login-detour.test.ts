import { beforeEach, expect, test, vi } from 'vitest'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { maxCheckedLogins } from '../../src/edge/login-detour.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { TopicLayer } from '../../src/node/topic-layer.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { pass } from './drawn-links.ts'
import { LateLinks } from './late-links.ts'
import { account, Client, partitions, World } from './world.ts'

const anna = inPartition(1, userIdFromBigInt)
const ben = inPartition(2, userIdFromBigInt)
const room = inPartition(3, (n) => grpTopic(1, Number(n)))
const logOut = { kind: 'revoke', by: '' } as const
const leaseMs = 10_000
/** Both other nodes have had their turn. */
const turnsMs = 2 * 2_000 + 100

let world: World
let links: LateLinks
/** Anna is on node 2, and node 1 owns her account. Ben, his account and the room are on node 3. */
let phone: Client
let other: Client

beforeEach(async () => {
  world = await new World(4).start(1)
  links = new LateLinks(world)
  await account(world, 1, anna, 'anna')
  await account(world, 1, ben, 'ben')
  for (const entity of [ben, room]) world.groupOf(entity).elect(3)
  phone = new Client(world, 2, anna, 'phone')
  other = new Client(world, 3, ben, 'ben')
  await other.sub(room, { create: 'grp' }, 'new1')
  await phone.sub(room)
})

test.for([
  ['logged out', logOut, 3, false],
  ['suspended', { kind: 'set-state', state: 'susp' }, 3, true],
  ['logged out, and her own node owns the topic', logOut, 2, false],
] as const)(
  'a session whose node has no link to the owner of the account gets no more messages: %s',
  async ([, revoke, owner, closed]) => {
    world.groupOf(room).elect(owner)
    links.cut(1, 2)
    await order(revoke)
    await pass(world, leaseMs + turnsMs)
    expect(await phoneHears()).toBe(false)
    expect(phone.revocations).toMatchObject([{ serial: 2, closed }])
  },
)

test('a valid login goes on getting messages, until it is revoked', async () => {
  links.cut(1, 2)
  await pass(world, 3 * leaseMs)
  expect(await phoneHears()).toBe(true)
  await order(logOut)
  await pass(world, turnsMs)
  expect(await phoneHears()).toBe(false)
})

test('it ends although only answers are lost, and no other node has heard of the revocation', async () => {
  for (const node of [2, 3, 4]) world.cut.add(`1 ${node}`)
  await order(logOut)
  world.cut.delete('1 4')
  await pass(world, leaseMs + 2 * turnsMs)
  expect(await phoneHears()).toBe(false)
})

test('who has changed the password stays, and a session that has missed it ends', async () => {
  const stolen = new Client(world, 4, anna, 'stolen')
  links.cut(1, 4)
  const change = { kind: 'login-change', uid: anna, secret: 'another', by: 'phone' } as const
  await order(change, 'nam:basic:anna')
  links.cut(1, 2)
  await pass(world, leaseMs + turnsMs)
  expect([await phoneHears(), stolen.hasEnded]).toEqual([true, true])
})

test('news of a suspension that come late do not end a later login', async () => {
  links.cut(1, 2)
  for (const node of [3, 4]) links.hold(node, 2)
  await order({ kind: 'set-state', state: 'susp' })
  await pass(world, leaseMs + turnsMs)
  await order({ kind: 'set-state', state: 'ok' })
  const again = new Client(world, 2, anna, 'again', 2)
  for (const node of [3, 4]) links.release(node, 2)
  await world.settle()
  expect([phone.hasEnded, again.hasEnded]).toEqual([true, false])
})

test('nobody is asked while all is well. Without an owner nobody asks on, and messages still come', async () => {
  const posted = record()
  await pass(world, 2 * leaseMs)
  expect(posted.filter(({ m }) => m[0] === topicKinds.checkLogins)).toEqual([])
  world.kill(1)
  const asked = [3, 4].map((node) => vi.spyOn(world.node(node).hub, 'askIfReadable'))
  await pass(world, 2 * leaseMs)
  expect(asked.flatMap(({ mock }) => mock.calls)).toEqual([])
  expect(await phoneHears()).toBe(true)
})

test('many accounts go in parts, and all of them to each node in turn', async () => {
  const many = maxCheckedLogins + 10
  for (let n = 1_000n, count = 1; count < many; n++) {
    const uid = userIdFromBigInt(n)
    if (partitionOf(uid, partitions) === 1) void new Client(world, 2, uid, `s${count++}`)
  }
  world.kill(1)
  const posted = record()
  await pass(world, leaseMs + 3 * turnsMs)
  const parts = posted.flatMap(({ to, m }) =>
    m[0] === topicKinds.checkLogins ? [`${m[1].length} to ${to}`] : [],
  )
  expect(parts.slice(0, 5)).toEqual(['1000 to 3', '10 to 3', '1000 to 4', '10 to 4', '1000 to 3'])
})

test('real links bring the question to the topic layer', () => {
  expect(TopicLayer.kinds).toContain(topicKinds.checkLogins)
})

async function order(ask: EntityRequest, entity: string = anna): Promise<void> {
  const done = world.node(1).hub.order(entity, ask)
  await world.settle(100)
  await done
}

async function phoneHears(): Promise<boolean> {
  const before = phone.data(room).length
  const id = other.publish(room, 'news')
  await world.settle(100)
  expect(other.answer(id)?.code).toBe(202)
  return phone.data(room).length > before
}

function record(): { to: number; m: TopicMessage }[] {
  const posted: { to: number; m: TopicMessage }[] = []
  const post = world.post.bind(world)
  world.post = (from, to, m) => {
    posted.push({ to, m })
    return post(from, to, m)
  }
  return posted
}

function inPartition<T extends string>(partition: number, make: (n: bigint) => T): T {
  for (let n = 1n; ; n++) if (partitionOf(make(n), partitions) === partition) return make(n)
}
