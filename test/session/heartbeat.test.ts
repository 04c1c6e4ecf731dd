import { expect, test } from 'vitest'
import { Scene } from '../conformance/topic.ts'
import { modeMessage } from '../../src/edge/render.ts'
import { MessageRun } from '../../src/edge/server-message.ts'
import { Heartbeat } from '../../src/session/heartbeat.ts'
import type { HeartbeatListener } from '../../src/session/heartbeat.ts'
import { VirtualEdge } from './virtual-edge.ts'

class World {
  now = 5_000
  readonly clock = { now: () => this.now, monotonic: () => this.now }
  readonly timers = { after: () => () => {}, every: () => () => {}, soon: () => {} }
  readonly trips: number[] = []
  readonly heart = new Heartbeat(
    this.clock,
    this.timers,
    { idleMs: 55_000, deadlineMs: 8_000 },
    { observe: (value) => this.trips.push(value) },
  )

  /** Runs to `ms` after the start, tick by tick. */
  to(ms: number): void {
    while (this.now < 5_000 + ms) {
      this.now += 250
      this.heart.tick()
    }
  }
}

class Recorder implements HeartbeatListener {
  readonly world: World
  readonly seen: string[] = []
  onPing: () => void = () => {}
  isAsked = true
  isExcused = false

  constructor(world: World) {
    this.world = world
  }

  #note(what: string): void {
    this.seen.push(`${what} ${(this.world.now - 5_000) / 1_000}`)
  }
  ping(): void {
    this.#note('ping')
    this.onPing()
  }
  silent(): boolean {
    this.#note('silent')
    return !this.isExcused
  }
  late(): void {
    this.#note('late')
  }
}

test('no hi in time, and no login in time', () => {
  const world = new World()
  const [first, second] = [new Recorder(world), new Recorder(world)]
  world.heart.begin(first)
  const pulse = world.heart.begin(second)
  world.to(3_000)
  world.heart.expect(pulse, 40_000)
  world.to(60_000)
  expect(first.seen).toEqual(['late 8'])
  expect(second.seen).toEqual(['ping 24.75', 'late 43'])
  expect(world.heart.size).toBe(0)
})

test('pings every 25 s; a client that answers lives on', () => {
  const world = new World()
  const recorder = new Recorder(world)
  const pulse = world.heart.begin(recorder)
  world.heart.expect(pulse, Infinity)
  recorder.onPing = () => {
    world.now += 20
    world.heart.pong(pulse)
  }
  world.to(80_000)
  expect(recorder.seen.map((line) => line.split('.')[0])).toEqual(['ping 24', 'ping 49', 'ping 74'])
  expect(world.trips).toEqual([0.02, 0.02, 0.02])
})

test('a silent client dies at the limit; any frame moves it', () => {
  const world = new World()
  const [dead, alive] = [new Recorder(world), new Recorder(world)]
  const pulses = [dead, alive].map((each) => {
    const pulse = world.heart.begin(each)
    world.heart.expect(pulse, Infinity)
    return pulse
  })
  world.to(30_000)
  world.heart.heard(pulses[1]!)
  world.to(74_000)
  expect(dead.seen).toEqual(['ping 24.75', 'ping 49.5', 'silent 55'])
  expect(alive.seen).toEqual(['ping 24.75', 'ping 49.5'])
  world.to(90_000)
  expect(alive.seen.at(-1)).toBe('silent 85')
})

test('long pauses: no pings, until something must be answered; then the usual limit counts', () => {
  const world = new World()
  const [alive, gone, silent] = [new Recorder(world), new Recorder(world), new Recorder(world)]
  const pulses = [alive, gone, silent].map((each) => {
    each.isAsked = false
    const pulse = world.heart.begin(each)
    world.heart.expect(pulse, Infinity)
    world.heart.allowSilence(pulse, 355_000)
    return pulse
  })
  world.to(200_000)
  expect([alive.seen, gone.seen]).toEqual([[], []])
  alive.isAsked = gone.isAsked = true // they were sent a message
  alive.onPing = () => {
    world.heart.pong(pulses[0]!)
    alive.isAsked = false
  }
  world.to(600_000)
  const second = (line: string): number => Number(line.split(' ')[1])
  expect(alive.seen.map((line) => line.split(' ')[0])).toEqual(['ping', 'silent'])
  const [asked, ended] = alive.seen.map(second) as [number, number]
  expect(asked).toBeLessThan(225)
  expect(ended - asked).toBeCloseTo(355, 0)
  expect(gone.seen.map((line) => line.split(' ')[0])).toEqual(['ping', 'ping', 'ping', 'silent'])
  expect(second(gone.seen[3]!) - second(gone.seen[0]!)).toBeCloseTo(55, 0)
  expect(silent.seen).toEqual(['silent 355'])
})

test('while the node stands still no limit runs, and its pings go out when it wakes', () => {
  const world = new World()
  const [alive, dead, fresh] = [new Recorder(world), new Recorder(world), new Recorder(world)]
  const [pulse] = [alive, dead].map((each) => {
    const pulse = world.heart.begin(each)
    world.heart.expect(pulse, Infinity)
    return pulse
  })
  alive.onPing = () => world.heart.pong(pulse!)
  world.to(20_000)
  world.heart.begin(fresh)
  world.now += 100_750
  world.to(170_000)
  // The stall has counted as one second.
  expect(alive.seen).toEqual(['ping 121', 'ping 145.75'])
  expect(dead.seen).toEqual(['ping 121', 'ping 145.75', 'silent 155'])
  expect(fresh.seen).toEqual(['ping 121', 'late 128'])
})

test('a client is not slow because its node stood still', async () => {
  const { world, clients } = await Scene.make({ nodes: 1, owner: 1, place: () => 1 }, 1)
  const edge = new VirtualEdge(world, world.node(1))
  const { uid } = clients[0]!
  const client = edge.connect(uid, 's')
  await world.settle(10)
  client.pipe.isStalled = true
  client.pipe.room = 0
  for (let s = 0; s < 60; s++) {
    client.session.deliver(modeMessage(uid, 'pull', 1))
    world.time.advance(1_000)
  }
  world.time.advance(200_000, true)
  expect(client.closing).toBeNull()
  for (let s = 0; s < 120; s++) world.time.advance(1_000)
  expect(client.closed).toBe(1013)
})

test('a heart that ends when it is asked is not asked again', () => {
  const world = new World()
  const recorder = new Recorder(world)
  const pulse = world.heart.begin(recorder)
  world.heart.expect(pulse, Infinity)
  recorder.onPing = () => world.heart.end(pulse)
  world.to(200_000)
  expect(recorder.seen).toEqual(['ping 24.75'])
  expect(world.heart.size).toBe(0)
})

test('a heart that has ended is not heard of again', () => {
  const world = new World()
  const recorder = new Recorder(world)
  const pulse = world.heart.begin(recorder)
  world.heart.end(pulse)
  world.heart.end(pulse)
  world.to(120_000)
  expect(recorder.seen).toEqual([])
})

test('one whose silence is excused is asked again after as long', () => {
  const world = new World()
  const slow = new Recorder(world)
  world.heart.expect(world.heart.begin(slow), Infinity)
  slow.isExcused = true
  world.to(60_000)
  slow.isExcused = false
  world.to(200_000)
  expect(slow.seen.filter((it) => it.startsWith('silent'))).toEqual(['silent 55', 'silent 110'])
})

test.for([
  [undefined, undefined, 55],
  [10, 60, 115],
  [240, 240, 295],
  [100_000, 300, 355],
] as const)(
  'a client that asks for %s s gets %s, and is closed after %s s of silence',
  async ([asked, granted, closedAfter]) => {
    const { world, clients } = await Scene.make({ nodes: 1, owner: 1, place: () => 1 }, 1)
    const edge = new VirtualEdge(world, world.node(1))
    const client = edge.connect(
      clients[0]!.uid,
      's',
      asked === undefined ? {} : { heartbeat: asked },
    )
    await world.settle(10)
    expect(client.answer('0').params.heartbeat).toBe(granted)
    client.say({ note: { topic: 'me', what: 'kp' } }) // it has got the answer
    for (let s = 1; s < closedAfter; s++) world.time.advance(1_000)
    expect(client.closing).toBeNull()
    for (let s = 0; s < 2; s++) world.time.advance(1_000)
    expect(client.closing).toBe('1001 idle')
  },
)

test('a client that wants long pauses is asked for a sign of life after several messages at once', async () => {
  const { world, clients } = await Scene.make({ nodes: 1, owner: 1, place: () => 1 }, 1)
  const edge = new VirtualEdge(world, world.node(1))
  const { uid } = clients[0]!
  const client = edge.connect(uid, 's', { heartbeat: 240 })
  await world.settle(10)
  client.say({ note: { topic: 'me', what: 'kp' } })
  expect(client.session.isAsked).toBe(false)
  expect(client.session.deliverRun(new MessageRun([modeMessage(uid, 'pull', 1)]))).toBe(true)
  expect(client.session.isAsked).toBe(true)
})

test('a message that has waited for a moment after a long pause does not make a client slow', async () => {
  const { world, clients } = await Scene.make({ nodes: 1, owner: 1, place: () => 1 }, 1)
  const edge = new VirtualEdge(world, world.node(1))
  const { uid } = clients[0]!
  const client = edge.connect(uid, 's', { heartbeat: 240 })
  for (let s = 0; s < 26; s++) world.time.advance(1_000)
  client.session.heardPong()
  for (let s = 0; s < 150; s++) world.time.advance(1_000)
  client.session.deliver(modeMessage(uid, 'pull', 1))
  client.session.ping() // its time has come before the end of the turn
  expect(client.closing).toBeNull()
})
