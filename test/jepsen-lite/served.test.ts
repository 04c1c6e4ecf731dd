import { expect, test } from 'vitest'
import { served } from '../../jepsen-lite/checker/served.ts'
import { chatName } from '../../jepsen-lite/client/chat-name.ts'
import { parseOp } from '../../jepsen-lite/op.ts'
import { p2pName } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { seen, table } from './checker-table.ts'
import type { Case, Line } from './checker-table.ts'
import { judge } from './story.ts'

const second = 1e9

function fault(serves: object, more: object = {}): Line {
  const value = { targets: ['n1'], scope: 'majority', serves, ...more }
  return { process: 'nemesis', type: 'info', f: 'start', key: 'meta-cut', value, time: 0 }
}

const over = (at: number): Line => ({
  process: 'nemesis',
  type: 'info',
  f: 'stop',
  key: 'meta-cut',
  time: at * second,
})

/** A publish at `node` that begins and ends around second `at`. */
function asked(at: number, type: 'ok' | 'fail' | 'info', node = 'n1', key = 'grp1'): Line[] {
  const about = { process: `${node}.${at}`, f: 'publish', key, node, value: { id: `${at}` } }
  return [
    { ...about, type: 'invoke', time: at * second },
    { ...about, type, time: at * second + 1 },
  ]
}

const options = { minAvailability: 0.5 }
const begin = fault({ grp1: ['n1', 'n2'] })

table(served, [
  ['no fault', asked(1, 'fail'), [], options],
  [
    'served where the majority is heard',
    [begin, ...asked(6, 'ok'), ...asked(7, 'fail'), ...asked(8, 'ok', 'n2'), over(9)],
    [],
    options,
  ],
  [
    'not served there',
    [begin, ...asked(6, 'fail'), ...asked(7, 'info'), ...asked(8, 'ok', 'n2'), over(9)],
    ['not-served'],
    options,
  ],
  [
    'elsewhere nobody need be served, nor while there are elections, nor other topics',
    [
      begin,
      ...asked(1, 'fail'),
      ...asked(4, 'fail'),
      ...asked(6, 'fail', 'n3'),
      ...asked(7, 'fail', 'n3'),
      ...asked(8, 'fail', 'n3'),
      ...asked(8.5, 'fail', 'n1', 'grp2'),
      over(9),
    ],
    [],
    options,
  ],
  [
    'two slices say nothing',
    [begin, ...asked(6, 'fail'), ...asked(7, 'fail'), over(9)],
    [],
    options,
  ],
  [
    'a machine that was too slow before',
    [begin, ...asked(6, 'fail'), ...asked(7, 'fail'), ...asked(8, 'fail'), over(9)],
    'unknown',
    { ...options, minThroughput: 1_000 },
  ],
])

/** At n1, which hears the partition of ann for certain, and is cut from n3. */
const apart = fault(
  { grp1: ['n1'], ann: ['n1'], ben: ['n2'] },
  {
    homes: { grp1: 'p4', ann: 'p1', ben: 'p2', cy: 'p3' },
    cut: [['n3', 'n1']],
    lost: ['p3'],
    voters: { p1: ['n2', 'n1', 'n3'], p4: ['n1', 'n4', 'n5'] },
  },
)
const late = [11, 12, 13]

function by(user: string, type: 'ok' | 'fail', times: number[], needs: string[] = []): Line[] {
  return times.flatMap((at) => asked(at, type)).map((line) => ({ ...line, user, needs }))
}

function leads(node: string, group: string, at: number, more: object = {}): Line {
  const groups = [{ group, term: 2, role: 'leader', ...more }]
  return { ...seen('cluster-state', node, { groups }), time: at * second }
}

const during = (says: string, found: string[], ...lines: (Line | Line[])[]): Case => [
  says,
  [apart, ...lines.flat(), over(15)],
  found,
  options,
]
const convicted = ['not-served']

table(served, [
  during('the account is heard', convicted, by('ann', 'fail', late)),
  during('the account is not heard, and the lease is over', [], by('ben', 'fail', late)),
  during('the account is not heard, but the lease runs', convicted, by('ben', 'fail', [5, 6, 7])),
  during('the lease may be over after 8 s', [], by('ben', 'fail', [8, 8.9, 9.1, 10])),
  during(
    'whoever leads the account is heard',
    convicted,
    leads('n2', 'p2', 6),
    by('ben', 'fail', late),
  ),
  during(
    'the node leads the account itself',
    convicted,
    leads('n3', 'p2', 1),
    leads('n1', 'p2', 6),
    by('ben', 'fail', late),
  ),
  during(
    'one who led the account is not heard',
    [],
    leads('n2', 'p2', 6),
    leads('n3', 'p2', 7),
    by('ben', 'fail', late),
  ),
  during(
    'the account has an owner only in the end',
    [],
    by('cy', 'fail', late),
    leads('n1', 'p3', 14),
  ),
  during('what it needs is heard', convicted, by('ann', 'fail', late, ['ann'])),
  during('what it needs is not heard: no lease helps', [], by('ann', 'fail', [5, 6, 7], ['ben'])),
  during(
    'an answer that was not owed acquits nobody',
    convicted,
    ...late.flatMap((at) => [by('ann', 'fail', [at]), by('ben', 'ok', [at + 0.5])]),
  ),
])

function removed(node: string, dead: boolean, at: number): Line {
  return {
    process: 'admin/0',
    type: 'invoke',
    f: 'remove',
    value: { node, dead },
    time: at * second,
  }
}

const failing = by('ann', 'fail', late)

table(served, [
  during('a voter of the topic is killed', [], removed('n4', true, 2), failing),
  during(
    'a voter of the account is killed',
    [],
    removed('n2', true, 6),
    leads('n1', 'p1', 6),
    failing,
  ),
  during('another node is killed', convicted, removed('n6', true, 2), failing),
  during('a voter is only asked to leave', convicted, removed('n4', false, 2), failing),
  [
    'a voter is killed afterwards',
    [apart, ...failing, over(15), removed('n4', true, 16)],
    convicted,
    options,
  ],
  during('others vote by now', [], leads('n1', 'p1', 6, { voters: ['n1', 'n2', 'n4'] }), failing),
  during(
    'the voters are being changed',
    [],
    leads('n1', 'p1', 6, { voters: ['n1', 'n2', 'n3'], joint: true }),
    failing,
  ),
  during('the same vote', convicted, leads('n1', 'p1', 6, { voters: ['n1', 'n2', 'n3'] }), failing),
])

test('it counts what was owed and what was not', () => {
  const lines = [apart, ...by('ben', 'fail', [9, 10]), ...by('ann', 'ok', late), over(15)]
  expect(judge(served, lines, options).counts).toEqual({
    owed: 3,
    excused: 2,
    topics: 1,
    slices: 3,
  })
})

test('who asks and what is needed are read from a file', () => {
  const line = { process: 1, type: 'invoke', f: 'ban', user: 'ann', needs: ['ben'] }
  expect(parseOp(JSON.stringify(line))).toMatchObject(line)
  expect(parseOp(JSON.stringify({ ...line, user: 1 }))).toBe('user is no text')
  expect(parseOp(JSON.stringify({ ...line, needs: 'ben' }))).toBe('needs is no list of texts')
})

test('the harness calls the chat of two users as the server does', () => {
  const [a, b, c] = [255n, 256n, 2n ** 63n + 1n].map(userIdFromBigInt) as [UserId, UserId, UserId]
  for (const [one, other] of [
    [a, b],
    [b, a],
    [c, b],
  ] as const)
    expect(chatName(one, other)).toBe(p2pName(one, other))
})
