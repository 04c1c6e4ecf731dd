import { describe, expect, test } from 'vitest'
import { crowd } from '../../jepsen-lite/checker/crowd.ts'
import { narrowAll } from '../../jepsen-lite/nemesis/narrow-all.ts'
import { Prng } from '../../jepsen-lite/prng.ts'
import type { LinkFault } from '../../jepsen-lite/proxy/link-fault.ts'
import { Load } from '../../jepsen-lite/workload/load.ts'
import type { Crowd } from '../../jepsen-lite/workload/load.ts'
import { call, table } from './checker-table.ts'
import type { Line } from './checker-table.ts'
import { judge } from './story.ts'
import { ToyWorld } from './toy-world.ts'

const second = 1e9

function timed(f: string, type: Line['type'], from: number, to: number): Line[] {
  const [begin, end] = call(f, type, 'grp1')
  return [
    { ...begin, time: from * second },
    { ...end, time: to * second },
  ]
}

/** He comes back at 10 s. */
function reader(to: number, type: Line['type'] = 'ok'): Line[] {
  return timed('catch-up', type, 10, to)
}

/** All begin at once, and end after 2 s. */
function publishes(count: number, type: Line['type'], from = 12): Line[] {
  return Array.from({ length: count }, () => timed('publish', type, from, from + 2)).flat()
}

function stall(from: number, to: number): Line[] {
  const value = { ms: (to - from) * 1000 }
  return [{ process: 'observer', type: 'ok', f: 'stall', value, time: to * second }]
}

/** The links are narrow from 9 s to 50 s. */
function narrow(...parts: Line[][]): Line[] {
  const fault = { process: 'nemesis', type: 'info', key: 'narrow-all' } as const
  const ends = [
    { ...fault, f: 'start', time: 9 * second },
    { ...fault, f: 'stop', time: 50 * second },
  ]
  return [...ends, ...parts.flat()].toSorted((a, b) => Number(a.time) - Number(b.time))
}

const served = publishes(98, 'ok')

table(crowd, [
  ['no crowd', narrow(publishes(100, 'fail')), []],
  ['all catch up, and all are served', narrow(reader(20), reader(49), served), []],
  ['two publishes in a hundred fail', narrow(reader(30), served, publishes(2, 'fail')), []],
  ['three fail', narrow(reader(30), served, publishes(3, 'fail')), ['crowded-out']],
  ['three get no answer', narrow(reader(30), served, publishes(3, 'info')), ['crowded-out']],
  [
    'what is served behind the last reader does not make up for them',
    narrow(reader(30), served, publishes(3, 'fail'), publishes(200, 'ok', 31)),
    ['crowded-out'],
  ],
  [
    'publishes that fail before the crowd and behind it',
    narrow(reader(30), served, publishes(9, 'fail', 5), publishes(9, 'fail', 31)),
    [],
  ],
  ['a reader who needs the wide links', narrow(reader(20), reader(51), served), ['left-behind']],
  ['a reader who gives up', narrow(reader(20, 'fail'), served), ['left-behind']],
  ['too few publishes', narrow(reader(30), publishes(10, 'ok'), publishes(9, 'fail')), 'unknown'],
  [
    'publishes that fail while the machine stands still',
    narrow(reader(30), served, publishes(9, 'fail', 20), stall(20, 21.5)),
    [],
  ],
  [
    'a short stall at another time excuses nothing',
    narrow(reader(51), served, publishes(9, 'fail'), stall(20, 21.5)),
    ['left-behind', 'crowded-out'],
  ],
  ['a machine that stands still for long', narrow(reader(51), served, stall(20, 25)), 'unknown'],
  ['one that was too slow before', narrow(reader(51), served), 'unknown', { minThroughput: 1 }],
])

test('the counts tell how long readers and publishes have waited', () => {
  const { counts } = judge(crowd, narrow(reader(20), reader(30), served, publishes(1, 'info')))
  expect(counts).toEqual({
    readers: 2,
    'longest-ms': 20_000,
    publishes: 99,
    unacknowledged: 1,
    'ack-p99-ms': 2_000,
  })
})

describe('narrow-all', () => {
  function begin(world: ToyWorld, readers: Crowd | undefined) {
    const load = new Load({ rate: 1, lanes: 1, mayBurst: false })
    load.crowd = readers
    return narrowAll.start({ world, prng: new Prng(1), load, stepMs: 1 })
  }

  test('does nothing without a crowd', async () => {
    const world = new ToyWorld(3)
    expect(await begin(world, undefined)).toBeUndefined()
    expect(world.faulty).toEqual([])
  })

  test('gives each node one line for all that it sends', async () => {
    const world = new ToyWorld(3)
    const sent = new Map(world.nodes.map((node) => [node, [] as LinkFault[]]))
    for (const from of world.nodes)
      for (const to of world.nodes.filter((node) => node !== from))
        Object.assign(world.link(from, to) ?? {}, {
          setFault: (fault: LinkFault, direction: string) =>
            sent.get(direction === 'forward' ? from : to)?.push(fault),
        })
    await begin(world, { bytes: 1, behind: 0, comeBack: async () => {} })
    const lines = [...sent.values()].map((faults) =>
      faults.map((fault) => fault.kind === 'bandwidth' && fault.line),
    )
    expect(lines.map((own) => own.length)).toEqual([4, 4, 4])
    expect(lines.map((own) => new Set(own).size)).toEqual([1, 1, 1])
    expect(new Set(lines.flat()).size).toBe(3)
  })

  test.for([
    ['has all', 1e9, 0],
    ['has had its time', 1_000, 1],
  ] as const)(
    'calls the crowd over narrow links, and ends when it %s',
    async ([, bytes, behind]) => {
      const world = new ToyWorld(3)
      let narrowed = 0
      const comeBack = async (): Promise<void> => void (narrowed = world.faulty.length)
      await (await begin(world, { bytes, behind, comeBack }))?.carryOut?.()
      expect(narrowed).toBe(6)
    },
  )
})
