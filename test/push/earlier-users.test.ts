import { expect, test } from 'vitest'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { deviceName } from '../../src/chat/devices.ts'
import type { Device } from '../../src/chat/devices.ts'
import { Unanswered } from '../../src/edge/topics.ts'
import type { Topics } from '../../src/edge/topics.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { claimDevice, despiteClocks, isDeviceOf, tellDevice } from '../../src/session/devices.ts'
import type { Session } from '../../src/session/session.ts'
import { anna, ben, people } from '../chat/world.ts'
import { group, Scene } from '../conformance/topic.ts'
import { pass, truthOf } from '../topic/drawn-links.ts'
import { Phones } from './phones.ts'

const keys = { p256dh: 'A'.repeat(87), auth: 'A'.repeat(22) }

test.for<[string, Pick<Device, 'id' | 'keys'>, number, UserId]>([
  ['a phone stays with who logged in last', { id: 'phone' }, 0, ben],
  ['so does a browser', { id: 'https://push.example.org/one', keys }, 0, ben],
  ['a clock that was ahead keeps it for nobody', { id: 'phone' }, 3_600_000, anna],
])('when the claim of an earlier login comes late, %s', async ([, named, aheadMs, holder]) => {
  const w = people()
  const ask = async (entity: string, request: EntityRequest) => w.ask(entity, request)
  const topics = { ask, order: ask }
  const device: Device = { ...named, platform: '', lang: '', at: w.now, sid: '' }
  w.now += 3_000
  await claimDevice(topics, { uid: ben, serial: 1 }, { ...device, at: w.now + aheadMs })
  const clock = { now: () => w.now, monotonic: () => 0 }
  await claimDevice(despiteClocks(topics, clock), { uid: anna, serial: 1 }, device)
  expect(await isDeviceOf(topics, holder, device)).toBe(true)
})

test('a claim that was given up does not bring a user back to a phone on which the next one has logged out', async () => {
  const w = people()
  const ask = async (entity: string, request: EntityRequest) => w.ask(entity, request)
  const device: Device = { id: 'phone', platform: '', lang: '', at: w.now, sid: '' }
  const held: Parameters<typeof ask>[] = []
  const order: Topics['order'] = async (entity, request) => {
    held.push([entity, request])
    return new Unanswered('no-answer')
  }
  await claimDevice({ order }, { uid: anna, serial: 1 }, device)
  for (const uid of [anna, ben]) {
    w.now += 3_000
    await claimDevice({ order: ask }, { uid, serial: 1 }, { ...device, at: w.now })
  }
  await ask(ben, { kind: 'device-remove', id: 'phone' })
  await ask(...held[0]!)
  expect(await isDeviceOf({ ask }, anna, device)).toBe(false)
})

test('a node whose clock is an hour behind can claim a phone that nobody has', async () => {
  const w = people()
  const ask = async (entity: string, request: EntityRequest) => w.ask(entity, request)
  const clock = { now: () => w.now - 3_600_000, monotonic: () => 0 }
  const device: Device = { id: 'phone', platform: '', lang: '', at: clock.now(), sid: '' }
  await claimDevice(despiteClocks({ order: ask }, clock), { uid: anna, serial: 1 }, device)
  expect(await isDeviceOf({ ask }, anna, device)).toBe(true)
})

test.for([
  ['leaves a later login', 0, true],
  ['ends a login whose clock was ahead', 3_600_000, false],
] as const)('a log-out that comes late %s', async ([, aheadMs, stays]) => {
  const w = people()
  const ask = async (entity: string, request: EntityRequest) => w.ask(entity, request)
  const topics = { ask, order: ask }
  const at = w.now
  w.now += 3_000
  const device: Device = { id: 'phone', platform: '', lang: '', at: w.now + aheadMs, sid: '' }
  await claimDevice(topics, { uid: anna, serial: 1 }, device)
  let now = at
  const deps = { topics, clock: { now: () => now }, owed: { until: (work: unknown) => work } }
  const session = { deps, uid: anna, device: '', platform: 'ios' }
  const told = tellDevice(session as unknown as Session, 'phone')
  now = w.now
  await told
  expect(await isDeviceOf(topics, anna, device)).toBe(stays)
})

const ends = {
  'a log-out': { uid: anna, device: '' },
  'a log-out that must be repeated': { uid: anna, device: '', lost: 1 },
  'the next login': { uid: ben, device: 'phone', takesDevices: true },
  'the next login without push': { uid: ben, device: 'phone' },
}

// Two nodes may differ by 4 s. Without a majority that agrees they may differ by anything.
test.for(
  Object.entries(ends).flatMap((end) => [4, 3_600].map((s) => [end[0], s, end[1]] as const)),
)('%s ends the notices, also at a node whose clock is %d s behind', async ([, behindS, end]) => {
  const w = people()
  const ask = async (entity: string, request: EntityRequest) => w.ask(entity, request)
  const device: Device = { id: 'phone', platform: '', lang: '', at: w.now, sid: '' }
  await claimDevice({ order: ask }, { uid: anna, serial: 1 }, device)
  w.now += 3_000
  let lost = 'lost' in end ? end.lost : 0
  const order: Topics['order'] = async (entity, request) =>
    lost-- > 0 ? new Unanswered('no-owner') : ask(entity, request)
  const clock = { now: () => w.now - behindS * 1_000, monotonic: () => 0 }
  const owed = { until: (work: unknown) => work, hasRoomFor: () => true }
  const deps = { topics: { order }, clock, owed, options: end }
  const session = { ...end, deps, serial: 1, platform: 'ios' }
  await tellDevice(session as unknown as Session, end.device === '' ? 'phone' : '')
  expect(await isDeviceOf({ ask }, anna, device)).toBe(false)
})

test.for<[string, string, EntityRequest | null, number]>([
  ['a message', 'stays', null, 1],
  ['a message', 'logs out', { kind: 'device-remove', id: 'phone' }, 0],
  ['a message', 'is suspended', { kind: 'set-state', state: 'susp' }, 0],
  ['a new chat', 'stays', null, 1],
  ['a new chat', 'is logged out', { kind: 'revoke', by: '' }, 0],
])('the notice about %s waits, the user %s, and the name stays', async ([about, , end, count]) => {
  const { world, clients } = await Scene.make({ nodes: 1, owner: 1, place: () => 1 }, 2)
  const [author, away] = [clients[0]!, clients[1]!]
  const phones = new Phones(world, {}, { 'presence-grace-ms': 0, 'delivery-keep-s': 60 })
  world.node(1).outside.deliveries = phones.sides[0]!.options
  await world.start(1)
  await phones.register(away, 'phone', 'android')
  // The app has connected again, and its account has not heard of that.
  const again = { kind: 'name-claim', holder: away.uid, epoch: world.time.now() } as const
  await truthOf(world, deviceName('phone'), again)
  await away.ask(group, { kind: 'leave', unsub: about === 'a new chat' })
  phones.isDown = true
  if (about === 'a message') author.publish(group, 'secret')
  else await author.ask(group, { kind: 'set', sub: { user: away.uid } })
  await pass(world, 4_000)
  if (end !== null) await truthOf(world, away.uid, end)
  phones.isDown = false
  await pass(world, 10_000)
  expect(phones.got).toHaveLength(count)
})
