import { expect, onTestFinished, test } from 'vitest'
import { defaultCheckOptions } from '../../jepsen-lite/checker/checker.ts'
import { fairness } from '../../jepsen-lite/checker/fairness.ts'
import { revocation } from '../../jepsen-lite/checker/revocation.ts'
import { attacks, bounded } from '../../jepsen-lite/hostile/attacks.ts'
import { effectOf } from '../../jepsen-lite/nemesis/hostile.ts'
import type { Op } from '../../jepsen-lite/op.ts'
import { History } from '../../jepsen-lite/operations.ts'
import { developmentApiKey } from '../../jepsen-lite/world/cluster-config.ts'
import { TestCluster, until } from '../e2e/cluster.ts'
import { ToyServer } from './toy-server.ts'

type Line = Omit<Op, 'index'>
const history = (lines: readonly Line[]) =>
  new History(lines.toSorted((a, b) => a.time - b.time).map((line, index) => ({ ...line, index })))
const second = 1e9

/** A fault in force from one second to another. */
const fault = (key: string, from: number, to: number, scope = 'minority'): Line[] => [
  { time: from * second, process: 'nemesis', type: 'info', f: 'start', key, value: { scope } },
  { time: from * second + 1, process: 'nemesis', type: 'info', f: 'effect', key, value: {} },
  { time: to * second, process: 'nemesis', type: 'info', f: 'stop', key },
]

/** Ten operations of `ms` in each tenth of a second. */
const load = (from: number, to: number, ms: number, type: Op['type'] = 'ok'): Line[] =>
  Array.from({ length: (to - from) * 100 }, (_, i): Line[] => {
    const time = from * second + Math.floor(i / 10) * 1e8
    const at = { process: from * 1_000 + i, f: 'publish', key: 't' } as const
    return [
      { ...at, time, type: 'invoke' },
      { ...at, time: time + ms * 1e6, type },
    ]
  }).flat()

/** Five sign-ups of `ms` in each second. */
const signUps = (from: number, to: number, ms: number): Line[] =>
  load(from, to, ms)
    .filter(({ process }) => Number(process) % 20 === 0)
    .map((line) => ({ ...line, process: `l${line.process}`, f: 'create', key: 'login:ann' }))

test.for([
  ['nobody attacked', [...load(0, 5, 10), ...load(5, 10, 90)], 'valid'],
  [
    'attacks cost little',
    [...load(0, 5, 60), ...fault('hostile', 5, 10), ...load(5, 10, 90)],
    'valid',
  ],
  ['a few ms more', [...load(0, 5, 2), ...fault('hostile', 5, 10), ...load(5, 10, 40)], 'valid'],
  [
    'attacks cost much',
    [...load(0, 5, 20), ...fault('hostile', 5, 10), ...load(5, 10, 90)],
    'invalid',
  ],
  [
    'the machine was slow at another time, too',
    [
      ...load(0, 5, 90),
      ...fault('hostile', 5, 10),
      ...load(5, 10, 90),
      ...load(12, 18, 20),
      ...fault('hostile', 18, 22),
      ...load(18, 22, 90),
    ],
    'valid',
  ],
  [
    'the machine is busy all the time',
    [...load(0, 5, 300), ...fault('hostile', 5, 10), ...load(5, 10, 900)],
    'unknown',
  ],
  [
    'users are locked out',
    [...load(0, 5, 300), ...fault('hostile', 5, 10), ...load(5, 10, 5_000, 'info')],
    'invalid',
  ],
  [
    'it was another fault',
    [
      ...load(0, 5, 20),
      ...fault('hostile', 5, 15),
      ...load(5, 8, 20),
      ...fault('kill', 8, 11),
      ...load(8, 14, 90),
    ],
    'valid',
  ],
  [
    'a cold start excuses nothing',
    [...load(0, 10, 900), ...load(10, 15, 20), ...fault('hostile', 15, 20), ...load(15, 20, 90)],
    'invalid',
  ],
  [
    'a flood of passwords may wait',
    [...load(0, 10, 20), ...fault('hostile', 5, 10), ...signUps(5, 10, 900)],
    'valid',
  ],
  [
    'nor does it excuse anything',
    [...load(0, 5, 20), ...signUps(0, 5, 200), ...fault('hostile', 5, 10), ...load(5, 10, 90)],
    'invalid',
  ],
  ['too few operations', [...load(0, 5, 20), ...fault('hostile', 5, 6)], 'unknown'],
] as const)('fairness: %s', ([, lines, result]) => {
  expect(fairness.check(history(lines), defaultCheckOptions).result).toBe(result)
})

const observed = (time: number, f: string, value: object): Line => {
  return { time: time * second, process: 'observer', type: 'ok', f, key: 'usrA', node: 'n1', value }
}
const revoked = observed(10, 'revoked', { how: 'deletion' })
const accepted = (time: number, tookMs = 5) =>
  observed(time, 'accepted-revoked', { what: 'publish', tookMs })

test.for([
  ['nothing is accepted', [revoked, observed(20, 'refused-revoked', { count: 9 })], 'valid'],
  ['nothing was tried', [revoked], 'unknown'],
  ['no revocation was done', [observed(10, 'not-revoked', { how: 'deletion' })], 'unknown'],
  ['within the bound', [revoked, accepted(11)], 'valid'],
  ['asked within the bound, answered later', [revoked, accepted(14, 3_500)], 'valid'],
  ['too late', [revoked, accepted(13)], 'invalid'],
  ['as late, behind a partition', [revoked, ...fault('partition', 9, 14), accepted(13)], 'valid'],
  ['too late even so', [revoked, ...fault('partition', 9, 30), accepted(27)], 'invalid'],
  [
    'clients alone excuse nobody',
    [revoked, ...fault('hostile', 9, 14, 'client'), accepted(13)],
    'invalid',
  ],
  ['of somebody who was not revoked', [accepted(13)], 'valid'],
] as const)('revocation: %s', ([, lines, result]) => {
  expect(revocation.check(history(lines), defaultCheckOptions).result).toBe(result)
})

test('a bounded attack ends by itself, with the message that reaches its bound', async () => {
  const toy = await ToyServer.start()
  onTestFinished(() => toy.stop())
  let stored = 0
  const attack = bounded(attacks['long messages'], 1_000_000)
  await attack({
    addresses: [toy.address],
    belongings: 3,
    over: new AbortController().signal,
    prepared: () => Promise.resolve(),
    count: () => stored++,
  })
  expect(stored).toBe(10)
})

test.for([
  [{ guesses: 4, 'long messages': 0 }, undefined],
  [{ guesses: 4, 'long messages': 2 }, '4 guesses, 2 long messages'],
  [{ searches: 0, 'long messages': 2 }, '2 long messages; not begun by then: searches'],
] as const)('the effect of %j is %s', ([counts, says]) => expect(effectOf(counts)).toBe(says))

// Needs `npm run build`.
test('every attack gets something done at a real node, which goes on serving', async () => {
  const cluster = await TestCluster.start(1)
  const over = new AbortController()
  const counts = new Map(Object.keys(attacks).map((name) => [name, 0]))
  try {
    const [host = '', port] = cluster.nodes[0]!.client.split(':')
    const addresses = [{ node: 'n1', host, port: Number(port), apiKey: developmentApiKey }]
    const running = Object.entries(attacks).map(([name, attack]) =>
      attack({
        addresses,
        belongings: 3,
        over: over.signal,
        prepared: () => Promise.resolve(),
        count: () => counts.set(name, counts.get(name)! + 1),
      }),
    )
    await until(
      'act of each attack',
      () => {
        const idle = [...counts].filter(([, count]) => count === 0).map(([name]) => name)
        if (idle.length > 0) throw new Error(`nothing yet: ${idle.join(', ')}`)
        return true
      },
      60_000,
    )
    over.abort()
    await Promise.all(running)
    await cluster.ready(20_000)
  } finally {
    over.abort()
    await cluster[Symbol.asyncDispose]()
  }
}, 150_000)

test.for(['sign-ups', 'new names'] as const)(
  'whoever cleans up after %s finds the accounts by the word jepsen',
  async (name) => {
    const toy = await ToyServer.start()
    onTestFinished(() => toy.stop())
    const over = new AbortController()
    const shown: string[] = []
    await attacks[name]({
      addresses: [toy.address],
      over: over.signal,
      belongings: 1,
      prepared: async () => undefined,
      count: () => over.abort(),
      onCall(text) {
        const { acc, set } = JSON.parse(text)
        if (acc ?? set) shown.push((acc ?? set).desc.public.fn)
      },
    })
    expect(new Set(shown.map((fn) => fn.slice(0, 6)))).toEqual(new Set(['jepsen']))
  },
)
