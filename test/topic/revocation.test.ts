import { beforeEach, describe, expect, test } from 'vitest'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { grpTopic, meTopic } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { LateLinks } from './late-links.ts'
import { account, Client, partitions, World } from './world.ts'

/** Ids that live in different partitions, so that one can be cut off without the other. */
const anna = inPartition(1)
const ben = inPartition(2)
const room = roomIn(3, 1)

const leaseMs = 10_000
let world: World
/** Anna's phone on node 2, and Ben on node 3. */
let phone: Client
let other: Client

beforeEach(async () => {
  world = new World(3)
  await world.start(1)
  await account(world, 1, anna, 'anna')
  await account(world, 1, ben, 'ben')
  phone = new Client(world, 2, anna, 'phone')
  other = new Client(world, 3, ben, 'ben')
  expect(await other.sub(room, { create: 'grp' }, 'new1')).toMatchObject({ code: 200 })
})

/** What an account that is gone must not be able to do: join, publish, make something new. */
async function tries(client: Client): Promise<number[]> {
  const made = roomIn(3, 2)
  const codes = [
    (await client.sub(room)).code,
    (await client.sub(made, { create: 'grp' }, 'new2')).code,
  ]
  const id = client.publish(room, 'from nobody')
  await world.settle(100)
  return [...codes, client.answer(id)?.code]
}

function order(ask: EntityRequest, entity: string = anna): Promise<unknown> {
  return world.node(1).hub.order(entity, ask)
}

describe('a revoked login', () => {
  test.for([
    ['deleted', () => new Client(world, 1, anna, 'home').ask(meTopic(anna), del)],
    ['suspended', () => order({ kind: 'set-state', state: 'susp' })],
    ['logged out', () => order({ kind: 'revoke', by: '' })],
    ['given another password', () => order(password('home'), 'nam:basic:anna')],
  ] as const)('%s: ends on every node at once', async ([, revoke]) => {
    const done = revoke()
    await world.settle(100)
    await done
    expect(phone.revocations).toMatchObject([{ uid: anna, serial: 2 }])
    expect(other.revocations).toEqual([])
  })

  test('whoever changes the password stays, also with what was under way', async () => {
    const home = new Client(world, 3, anna, 'home')
    await home.sub(room)
    const done = order(password('home'), 'nam:basic:anna')
    const early = home.publish(room, 'sent before it knew')
    await world.settle(100)
    expect(await done).toBe('ok')
    expect(home.answer(early)).toMatchObject({ code: 202 })
    expect(home.serial).toBe(2)
    expect((await home.me()).code).toBe(200)
    expect(phone.revocations).toHaveLength(1)
  })

  test('deletes no address and no account, also when no node remembers the revocation', async () => {
    const cred = { meth: 'email', val: 'a@b.com' }
    await settled(order({ kind: 'proof-add', ...cred, epoch: 0 }))
    await settled(order({ kind: 'revoke', by: '' }))
    await world.settle(4 * leaseMs)
    const late = new Client(world, 2, anna, 'late')
    await late.me()
    const forget = { kind: 'del', what: 'cred', cred, hard: false } as const
    expect(await late.ask(meTopic(anna), forget)).toMatchObject({ code: 403 })
    expect(await late.ask(meTopic(anna), del)).toMatchObject({ code: 403 })
  })

  test('that comes in while it is revoked is not let in', async () => {
    await settled(order({ kind: 'revoke', by: '' }))
    const late = new Client(world, 2, anna, 'late')
    expect(world.node(2).hub.loggedIn(late)).toBe(false)
    late.serial = 2
    expect(world.node(2).hub.loggedIn(late)).toBe(true)
  })
})

describe('a node that cannot hear of it', () => {
  /** Node 1 owns Anna's account, node 3 the room; the phone is on node 2, which loses node 1. */
  beforeEach(async () => {
    world.groupOf(room).elect(3)
    await world.settle()
    expect((await phone.sub(room)).code).toBe(200)
    cut(1, 2)
    await settled(order({ kind: 'set-state', state: 'susp' }))
    expect(phone.revocations).toEqual([])
  })

  test('is refused by an owner that has heard of it', async () => {
    expect(await tries(phone)).toEqual([403, 403, 403])
  })

  test('schedules nothing at an owner that has heard of it', async () => {
    const message = { producer: '', n: 0, hash: 0, head: null, content: '1', noecho: true }
    const idempotencyKey = { key: '0123456789abcdef', request: 1 }
    const later = { ...message, sendAt: world.time.now() + 1_000, idempotencyKey }
    expect(await phone.ask(room, { kind: 'pub', ...later })).toMatchObject({ code: 403 })
  })

  test('refuses by itself when its lease is over, whatever owners know', async () => {
    world.node(3).hub.isRevoked = () => false
    const id = phone.publish(room, 'within the lease')
    await world.settle(100)
    expect(phone.answer(id)?.code).toBe(202)
    await world.settle(leaseMs)
    expect(await tries(phone)).toEqual([503, 503, 503])
    expect(phone.got.at(-1).ctrl.params).toEqual({ error: 'no-owner' })
    // Ben's account is asked of another owner, or is known: nobody else pays for it.
    expect((await other.me()).code).toBe(200)
  })

  test('hears of it as soon as it is linked again', async () => {
    await world.settle(2 * leaseMs)
    mend(1, 2)
    await world.settle(300)
    expect(phone.revocations).toMatchObject([{ uid: anna, closed: true }])
  })

  test('hears of it from the next owner of the account', async () => {
    world.groupOf(anna).elect(3)
    await world.settle(300)
    expect(phone.revocations).toMatchObject([{ uid: anna, closed: true }])
  })
})

test.for(['now', 'later'])(
  'a message for %s that was stored is not answered with 403 because its login is revoked before it comes again',
  async (when) => {
    world.groupOf(room).elect(3)
    await world.settle()
    expect((await phone.sub(room)).code).toBe(200)
    const late = new LateLinks(world)
    late.hold(3, 2)
    late.hold(1, 2)
    const message = { producer: '', n: 0, hash: 0, head: null, content: '1', noecho: true }
    const idempotencyKey = { key: '0123456789abcdef', request: 1 }
    const later = { sendAt: world.time.now() + 60_000, idempotencyKey }
    const id = phone.send(room, { kind: 'pub', ...message, ...(when === 'later' && later) })
    await world.settle(100)
    await settled(order({ kind: 'set-state', state: 'susp' }))
    late.reset(3, 2)
    late.release(3, 2)
    await world.settle(500)
    expect(phone.revocations).toEqual([])
    expect(phone.answer(id)).toMatchObject({ code: 504 })
  },
)

test('with a longer lease people go on while their partition has no owner, and no longer', async () => {
  const patient = await new World(3, 60_000).start(1)
  await account(patient, 1, anna, 'anna')
  const patientPhone = new Client(patient, 2, anna, 'phone')
  patient.groupOf(room).elect(3)
  await patient.settle()
  expect((await patientPhone.sub(room, { create: 'grp' }, 'new1')).code).toBe(200)
  patient.kill(1)
  const codes: number[] = []
  for (let minute = 0; minute < 2; minute++) {
    await patient.settle(40_000)
    const id = patientPhone.publish(room, 'hello')
    await patient.settle(100)
    codes.push(patientPhone.answer(id)?.code)
  }
  expect(codes).toEqual([202, 503])
})

test('a login whose account can be asked about goes on for ever', async () => {
  await world.settle(5 * leaseMs)
  expect((await phone.me()).code).toBe(200)
  world.kill(1)
  for (const group of world.groups.slice(1)) group.elect(3)
  await world.settle(2 * leaseMs)
  expect((await phone.sub(room)).code).toBe(200)
  expect(phone.revocations).toEqual([])
})

test.for([8_000, 9_000, 11_000])(
  'messages to the owner of the account are lost for %i ms, and no link breaks: requests are refused for another 200 ms at most',
  async (ms) => {
    world.groupOf(room).elect(3)
    await world.settle()
    expect((await phone.sub(room)).code).toBe(200)
    world.cut.add('1 2').add('2 1')
    await world.settle(ms)
    world.cut.clear()
    const codes: number[] = []
    for (let i = 0; i < 80; i++) {
      const id = phone.publish(room, `${i}`)
      await world.settle(50)
      codes.push(phone.answer(id)?.code)
    }
    expect(codes.filter((code) => code !== 202).length).toBeLessThanOrEqual(4)
  },
)

const del = { kind: 'del', what: 'user', user: anna, hard: true } as const

function password(by: string) {
  return { kind: 'login-change', uid: anna, secret: 'another', by } as const
}

async function settled<T>(work: Promise<T>): Promise<T> {
  await world.settle(100)
  return work
}

/** No message gets through, and both notice. */
function cut(a: number, b: number): void {
  world.cut.add(`${a} ${b}`).add(`${b} ${a}`)
  world.node(a).topics.nodeDown(b)
  world.node(b).topics.nodeDown(a)
}

function mend(a: number, b: number): void {
  world.cut.clear()
  world.node(a).topics.nodeUp(b)
  world.node(b).topics.nodeUp(a)
}

function inPartition(partition: number): UserId {
  return found((n) => userIdFromBigInt(n), partition)
}

function roomIn(partition: number, family: number): TopicName {
  return found((n) => grpTopic(family, Number(n)), partition)
}

function found<T extends string>(make: (n: bigint) => T, partition: number): T {
  for (let n = 1n; ; n++) {
    const name = make(n)
    if (partitionOf(name, partitions) === partition) return name
  }
}
