import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { ClusterClock, toleranceMs } from '../../src/peer/cluster-clock.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'

const second = 1_000
const hour = 3_600_000
const day = 24 * hour
const epoch = 1_800_000_000_000

/** Nodes whose machines have clocks of their own, and that tell each other the time as links do. */
class Machines {
  /** True time since the beginning, ms. */
  t = 0
  readonly nodes: Machine[]
  readonly cut = new Set<Machine>()

  constructor(count: number) {
    this.nodes = Array.from({ length: count }, (_, i) => new Machine(this, i))
  }

  get truth(): number {
    return epoch + this.t
  }

  /** A second between two pings, each on its way for up to 20 ms. */
  run(ms: number): void {
    for (const end = this.t + ms; this.t < end; this.t += second) {
      for (const a of this.nodes) for (const b of this.nodes) this.#tell(a, b)
      for (const { clock } of this.nodes) clock.decide()
    }
  }

  /** By how much each node's time differs from the true one. */
  get errors(): number[] {
    return this.nodes.map(({ clock }) => clock.now() - this.truth)
  }

  #tell(a: Machine, b: Machine): void {
    if (a === b || this.cut.has(a) || this.cut.has(b)) return
    b.clock.heard(a.index + 1, a.clock.read(), (a.index * 7 + b.index * 3) % 20)
  }
}

class Machine {
  /** What its clock says besides the truth, ms. */
  offset = 0
  slept = 0
  remembered: number | undefined
  clock: ClusterClock
  readonly gauges = new Map<string, number>()
  readonly index: number
  readonly #world: Machines

  constructor(world: Machines, index: number) {
    this.#world = world
    this.index = index
    this.clock = this.restart()
  }

  restart(): ClusterClock {
    const bootedAt = this.#world.t
    this.clock = new ClusterClock({
      machine: {
        now: () => this.#world.truth + this.offset,
        monotonic: () => this.#world.t - bootedAt - this.slept,
        cpuTime: () => 7,
      },
      sinceBoot: () => this.#world.t + 5_000,
      members: () => this.#world.nodes.length,
      remembered: this.remembered,
      remember: (time) => (this.remembered = time),
      logger: silentLogger,
      metrics: {
        ...noMetrics,
        gauge: (name) => ({ set: (value) => void this.gauges.set(name, value) }),
      },
    })
    return this.clock
  }
}

const within = (errors: readonly number[], ms: number): boolean =>
  errors.every((it) => Math.abs(it) <= ms)

describe('one clock of three', () => {
  test.for([
    ['runs 30 days ahead', 30 * day],
    ['runs an hour behind', -hour],
    ['is of 1970', -epoch],
  ] as const)('%s: the node does not follow, and follows again when it is right', ([, jump]) => {
    const world = new Machines(3)
    world.run(5 * second)
    const odd = world.nodes[0]!
    odd.offset = jump
    expect(within(world.errors, 0)).toBe(true) // at once: nothing is stamped with it
    world.run(hour)
    expect(within(world.errors, toleranceMs)).toBe(true)
    expect(odd.clock.report()).toMatchObject({ source: 'held', aheadMs: jump, believedInMs: null })
    odd.offset = 0
    world.run(second)
    expect(odd.clock.report().source).toBe('machine')
  })

  test('is wrong from the start: the others know better', () => {
    const world = new Machines(3)
    world.run(5 * second)
    const odd = world.nodes[2]!
    odd.offset = 30 * day
    odd.restart()
    world.run(second)
    expect(odd.clock.report().source).toBe('majority')
    expect(within(world.errors, toleranceMs)).toBe(true)
  })

  test('runs too fast: it is left when it has left the others', () => {
    const world = new Machines(3)
    for (let i = 0; i < 600; i++) {
      world.nodes[1]!.offset += 20
      world.run(second)
      expect(within(world.errors, toleranceMs + 20)).toBe(true)
    }
    expect(world.nodes[1]!.clock.report().source).toBe('majority')
  })
})

test('a node takes over the time of the others as soon as it hears of it', () => {
  const world = new Machines(3)
  world.run(5 * second)
  const { clock } = world.nodes[0]!
  const later = world.truth + hour
  for (const node of [2, 3]) clock.heard(node, { agreed: later, machine: later }, 0)
  expect([clock.report().source, clock.now()]).toEqual(['majority', later])
})

test('a time that is taken from others has whole ms, as the times that clients send back', () => {
  const world = new Machines(3)
  const { clock } = world.nodes[0]!
  const later = world.truth + hour
  for (const node of [2, 3]) clock.heard(node, { agreed: later, machine: later }, 0.5)
  expect(clock.now()).toBe(later)
})

describe('all clocks at once', () => {
  const all = (world: Machines, offset: number): void => {
    for (const node of world.nodes) node.offset = offset
  }

  test('a bad time server for an hour is not believed', () => {
    const world = new Machines(3)
    world.run(5 * second)
    all(world, 30 * day)
    world.run(hour)
    expect(within(world.errors, 50)).toBe(true)
    all(world, 0)
    world.run(second)
    expect(world.nodes.map(({ clock }) => clock.report().source)).toEqual(Array(3).fill('machine'))
  })

  test.for([1, 3, 5])('of %i: a correction is believed after a tenth of its length', (count) => {
    const world = new Machines(count)
    world.run(5 * second)
    all(world, hour)
    world.run(5 * 60_000)
    expect(within(world.errors, 50)).toBe(true)
    // One that starts anew meanwhile keeps the time of the others.
    if (count > 1) world.nodes[0]!.restart()
    world.run(2 * 60_000)
    expect(
      within(
        world.errors.map((it) => it - hour),
        50,
      ),
    ).toBe(true)
  })

  test('an administrator may say that they are right', () => {
    const world = new Machines(3)
    world.run(5 * second)
    all(world, -day)
    world.run(second)
    for (const { clock } of world.nodes) clock.trust()
    world.run(10 * second)
    expect(
      within(
        world.errors.map((it) => it + day),
        50,
      ),
    ).toBe(true)
  })

  test('machines that slept have the right time at once', () => {
    const world = new Machines(3)
    world.run(5 * second)
    world.t += 8 * hour
    for (const node of world.nodes) node.slept += 8 * hour
    expect(within(world.errors, 0)).toBe(true)
    world.run(10 * second)
    expect(within(world.errors, 50)).toBe(true)
  })
})

test('a node that is cut off counts on by itself', () => {
  const world = new Machines(5)
  world.run(5 * second)
  const alone = world.nodes[4]!
  world.cut.add(alone)
  world.run(20 * second)
  alone.offset = hour
  world.run(hour)
  expect(within(world.errors, 50)).toBe(true)
})

test('whatever a minority of the clocks does, no node leaves the true time', async () => {
  const jump = fc.tuple(
    fc.integer({ min: 0, max: 1 }),
    fc.integer({ min: -day, max: 40 * day }),
    fc.integer({ min: 0, max: 15 }),
  )
  await fc.assert(
    fc.property(fc.array(jump, { maxLength: 12 }), fc.boolean(), (jumps, restarts) => {
      const world = new Machines(5)
      world.run(3 * second)
      for (const [node, offset, seconds] of jumps) {
        const machine = world.nodes[node]!
        machine.offset = offset
        if (restarts && seconds % 3 === 0) machine.restart()
        world.run((1 + seconds) * second)
        expect(within(world.errors, toleranceMs + 50)).toBe(true)
      }
    }),
    { numRuns: 40 },
  )
})

describe('a start with a clock that is far from the last known time', () => {
  function started(offsets: readonly number[]): Machines {
    const world = new Machines(offsets.length)
    world.run(5 * second)
    for (const node of world.nodes) {
      node.offset = offsets[node.index]!
      node.restart()
    }
    world.run(5 * second)
    return world
  }
  const doubts = (world: Machines) => world.nodes.map(({ clock }) => clock.isInDoubt)
  const year = 365 * day

  test.for([
    [[year], [true]],
    [[-year], [true]],
    [[2 * day], [false]],
    [
      [year, year, year],
      [true, true, true],
    ],
    [
      [year, 0, 0],
      [false, false, false],
    ],
  ] as const)('%j ms off: in doubt are %j', ([offsets, expected]) => {
    expect(doubts(started(offsets))).toEqual(expected)
  })

  test('its time is used at once, and is in doubt for a day; a restart does not end that', () => {
    const world = started([year])
    const { clock } = world.nodes[0]!
    expect(world.errors).toEqual([year])
    expect(clock.report()).toMatchObject({ source: 'machine', leapMs: expect.any(Number) })
    world.nodes[0]!.restart()
    world.run(day - 5 * second)
    expect(doubts(world)).toEqual([true])
    world.run(10 * second)
    expect([...doubts(world), world.nodes[0]!.restart().isInDoubt]).toEqual([false, false])
  })

  test.for([year, -year])('%i ms off: metrics show it, though all clocks agree', (offset) => {
    const world = started([offset, offset, offset])
    const { gauges, clock } = world.nodes[0]!
    const time = (world.truth + offset) / second
    expect(gauges.get('clock_ahead_seconds')).toBe(0)
    expect(gauges.get('clock_timestamp_seconds')).toBeCloseTo(time, -1)
    expect(gauges.get('clock_leap_seconds')).toBeCloseTo(offset / second, -2)
    clock.trust()
    expect(gauges.get('clock_leap_seconds')).toBe(0)
  })

  test('the time that was known runs on beside it', () => {
    const [right, behind] = [0, -year].map((offset) => started([offset]).nodes[0]!.clock)
    expect(Math.abs(behind!.knownTime - right!.now())).toBeLessThan(hour)
  })

  test('a time that has gone back is never believed by waiting, and the known one outlasts a restart', () => {
    const world = started([-year])
    const [node] = world.nodes as [Machine]
    world.run(day + 2 * hour)
    expect(node.clock.report()).toMatchObject({ believedInMs: null, leapMs: expect.any(Number) })
    expect(world.truth - node.restart().knownTime).toBeLessThan(hour)
    node.offset = 0
    expect(node.restart().isInDoubt).toBe(false)
  })

  test.for([year, -year])(
    'a new node whose clock is %i ms off knows the time of the others',
    (offset) => {
      const world = started([0, 0, 0])
      const node = Object.assign(world.nodes[2]!, { offset, remembered: undefined })
      node.restart().decide()
      world.run(5 * second)
      expect(doubts(world)).toEqual([false, false, false])
      node.offset = 0
      expect(node.restart().isInDoubt).toBe(false)
    },
  )

  test.for([year, -year])('an administrator ends the doubt for good: %i ms off', (offset) => {
    const [node] = started([offset]).nodes as [Machine]
    node.clock.trust()
    expect([node.clock.isInDoubt, node.restart().isInDoubt]).toEqual([false, false])
  })

  test.for([[[year]], [[-epoch]], [[year, year, year]], [[-epoch, -year, year]]] as const)(
    '%j ms off: when the clocks are set right, the nodes follow within seconds',
    ([offsets]) => {
      const world = started(offsets)
      for (const node of world.nodes) {
        world.run(60 * second)
        node.offset = 0
      }
      world.run(10 * second)
      expect(within(world.errors, 50)).toBe(true)
      expect(doubts(world)).not.toContain(true)
    },
  )

  test('a clock that is set right after weeks without power is followed, and is in doubt as after any pause', () => {
    const world = started([-epoch])
    world.nodes[0]!.offset = 30 * day
    world.run(10 * second)
    expect([world.errors, doubts(world)]).toEqual([[30 * day], [true]])
  })

  test.for([-day, year])('after a pause a jump of %i ms is not followed any sooner', (jump) => {
    const world = started([30 * day])
    world.nodes[0]!.offset += jump
    world.run(hour)
    expect(world.errors).toEqual([30 * day])
  })

  test('if the clock is set to another wrong time meanwhile, the first one is never believed', () => {
    const world = started([year])
    const [node] = world.nodes as [Machine]
    world.run(hour)
    node.offset = 2 * year
    world.run(day - 5 * second)
    expect([world.errors, doubts(world)]).toEqual([[year], [true]])
  })
})

test('a new folder remembers no time before it has heard the others', () => {
  const world = new Machines(3)
  const node = world.nodes[2]!
  node.offset = 30 * day
  node.restart().decide()
  node.offset = 0
  node.restart().decide()
  expect(node.clock.isInDoubt).toBe(false)
  world.run(second)
  expect(Math.abs((node.remembered ?? 0) - world.truth)).toBeLessThan(toleranceMs)
})

test('the processor time is that of the machine', () => {
  expect(new Machines(1).nodes[0]!.clock.cpuTime()).toBe(7)
})
