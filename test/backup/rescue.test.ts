import { expect, test } from 'vitest'
import { Rescue } from '../../src/backup/rescue.ts'
import type { LeftFolder } from '../../src/backup/rescue-source.ts'
import { groupPrefix } from '../../src/ids/group-id.ts'
import { realSystem } from '../../src/node/system.ts'
import { encodeEffects } from '../../src/partition/effect.ts'
import type { Effect } from '../../src/partition/effect.ts'
import { PartitionRows } from '../../src/partition/partition-rows.ts'
import { rewindRows } from '../../src/partition/rewind.ts'
import { backupRange } from '../../src/partition/rows.ts'
import { MemoryLog } from '../../src/store/memory-log.ts'
import { MemoryStore } from '../../src/store/memory-store.ts'

/** What a folder has of the only partition. */
interface Left {
  /** The log begins behind the first and ends with the last. Between them: its commit index. */
  readonly log?: readonly [number, number, number]
  /** The entries behind its commit index are of a later leader, and were never committed. */
  readonly isDeposed?: true
  /** The applied index of the store. */
  readonly rows?: number
  /** Starts have set it back to these, and then trusted the store. */
  readonly rewound?: readonly number[]
  readonly hasLostTail?: true
  readonly isUnfinished?: true
  readonly doubtful?: true
  readonly isReplaced?: true
}

const { timers } = realSystem(() => {})
const conf = { voters: [1, 2, 3], outgoing: [], learners: [], learnersNext: [], autoLeave: false }
const keyOf = (n: number): Buffer => Buffer.concat([backupRange.gte, Buffer.of(n)])
const between = (after: number, last: number): number[] =>
  Array.from({ length: last - after }, (_, i) => after + 1 + i)

/** Each entry adds a row, and puts its index into one that all share, as a message does with the head of its topic. */
const effectsOf = (index: number): Effect[] =>
  [0, index].map((n) => ({ key: keyOf(n), value: Buffer.of(index) }))

async function logOf({ log: range, hasLostTail, isDeposed }: Left): Promise<MemoryLog | null> {
  if (range === undefined) return null
  const [marker, commit, last] = range
  const log = new MemoryLog({ timers })
  const entries = between(marker, last).map((index) => {
    const [term, effects] = isDeposed && index > commit ? [2, []] : [1, effectsOf(index)]
    return { index, term, kind: 'normal' as const, data: encodeEffects(effects) }
  })
  const snapshot = { index: marker, term: 1, conf }
  const hardState = { term: isDeposed ? 2 : 1, vote: 0, commit }
  log.append(1, { snapshot, hardState, entries, conf: null }, false, () => {})
  if (hasLostTail) await log.noteLoss(1)
  return log
}

async function storeOf({ rows, doubtful, rewound = [] }: Left): Promise<MemoryStore | null> {
  if (rows === undefined) return null
  const store = new MemoryStore()
  for (const { key, value } of between(1, rows).flatMap(effectsOf)) {
    await store.write([{ key: Buffer.concat([groupPrefix(1), key]), value }])
  }
  await PartitionRows.writeApplied(1, store, rows)
  Object.assign(store, { doubtful: doubtful === true })
  for (const index of rewound) {
    await rewindRows(1, store, index)
    expect(await PartitionRows.readApplied(1, store)).toBe(index)
    Object.assign(store, { doubtful: false })
  }
  return store
}

async function folderOf(left: Left, at: number): Promise<LeftFolder> {
  const unfinished = left.isUnfinished ? [1] : []
  const parts = { log: await logOf(left), store: await storeOf(left) }
  return { data: `n${at + 1}`, ...parts, unfinished, isReplaced: left.isReplaced === true }
}

/** The last column: the entry that the rescued rows stand for. Null: the partition is missing. */
test.each<[string, Left[], number | null]>([
  [
    'the longer log',
    [
      { log: [4, 6, 7], rows: 6 },
      { log: [4, 6, 9], rows: 7 },
    ],
    9,
  ],
  ['a cut log without rows', [{ log: [4, 9, 9] }], null],
  ['a log that was never cut', [{ log: [1, 8, 9] }], 9],
  ['rows that end before their log', [{ log: [4, 9, 9], rows: 3 }], 3],
  ['a log and the rows of another node', [{ log: [4, 8, 9] }, { log: [4, 6, 6], rows: 6 }], 9],
  ['a log that begins behind all rows', [{ log: [7, 9, 9] }, { log: [4, 6, 6], rows: 5 }], 6],
  ['a log that does not prove the rows of another', [{ log: [4, 5, 9] }, { rows: 6 }], 6],
  ['rows ahead of their log', [{ log: [4, 6, 6], rows: 8 }], 8],
  [
    'rows ahead of what a shortened log proves',
    [{ log: [4, 5, 9], rows: 7, hasLostTail: true }],
    7,
  ],
  ['the same after starts', [{ log: [4, 6, 6], rows: 8, rewound: [5, 4], hasLostTail: true }], 8],
  ['and when the log has caught up', [{ log: [4, 8, 9], rows: 8, rewound: [4] }], 9],
  ['rows ahead of the log of another', [{ log: [4, 6, 6], rows: 6 }, { rows: 8 }], 8],
  ['stores alone', [{ rows: 6 }, { rows: 8 }], 8],
  ['rows in the middle of an exchange', [{ rows: 6 }, { rows: 8, isUnfinished: true }], 6],
  ['rows beyond what another log proves', [{ log: [4, 5, 9], rows: 5 }, { rows: 8 }], 8],
  ['rows that the rows beside a log prove', [{ log: [4, 5, 9], rows: 8 }, { rows: 8 }], 9],
  [
    'rows whose own log loses',
    [
      { log: [4, 5, 9], rows: 5 },
      { log: [4, 8, 8], rows: 8 },
    ],
    9,
  ],
  [
    'committed entries where a longer log has those of a deposed leader',
    [
      { log: [4, 5, 9], rows: 5, isDeposed: true },
      { log: [4, 8, 8], rows: 8 },
    ],
    8,
  ],
  [
    'committed entries behind the end of the log of a deposed leader',
    [
      { log: [4, 5, 6], rows: 5, isDeposed: true },
      { log: [4, 8, 9], rows: 6 },
    ],
    9,
  ],
  [
    'doubtful rows ahead of a log',
    [
      { log: [4, 7, 7], rows: 7 },
      { rows: 8, doubtful: true },
    ],
    7,
  ],
  ['doubtful rows ahead of others', [{ rows: 7 }, { rows: 8, doubtful: true }], 7],
  [
    'doubtful rows and the log of another',
    [{ log: [6, 9, 9] }, { rows: 7, doubtful: true }, { rows: 5 }],
    5,
  ],
  [
    'doubtful rows and their own log',
    [{ log: [4, 8, 9], rows: 8, doubtful: true }, { rows: 7 }],
    9,
  ],
])('a rescue takes the newest that is whole: %s', async (_, left, index) => {
  const folders = await Promise.all(left.map(folderOf))
  for (const order of [folders, folders.toReversed()]) {
    const rescue = await Rescue.open(order, 1, 0, null)
    const values: number[] = []
    for await (const rows of rescue.rows(1)) values.push(...rows.map(({ value }) => value![0]!))
    expect(values).toEqual(index === null ? [] : [index, ...between(1, index)])
    expect(rescue.missing).toEqual(index === null ? [1] : [])
  }
})

test('a rescue says where log and store do not fit, and which rows stand alone', async () => {
  const left: Left[] = [
    { log: [4, 6, 6], rows: 8 },
    { log: [4, 6, 6], rows: 6 },
  ]
  const rescue = await Rescue.open(await Promise.all(left.map(folderOf)), 1, 0, null)
  expect([rescue.misfitsIn('n1'), rescue.aloneFrom('n1')]).toEqual([[1], [1]])
  expect([rescue.misfitsIn('n2'), rescue.aloneFrom('n2')]).toEqual([[], []])
})

const doubtful: Left = { rows: 8, doubtful: true }
const replaced: Left = { rows: 5, isReplaced: true }

test.each<[string, Left[], { doubtful: number[]; outdated: number[] }]>([
  ['doubtful rows alone', [doubtful], { doubtful: [1], outdated: [] }],
  ['with the log of another', [doubtful, { log: [4, 9, 9] }], { doubtful: [1], outdated: [] }],
  ['with their own', [{ ...doubtful, log: [4, 9, 9] }], { doubtful: [], outdated: [] }],
  [
    'with their own that is too short, after starts',
    [{ ...doubtful, log: [4, 6, 6], rewound: [5, 4], hasLostTail: true }],
    { doubtful: [1], outdated: [] },
  ],
  ['a replaced store alone', [replaced], { doubtful: [], outdated: [1] }],
  ['with a log that goes on', [replaced, { log: [4, 9, 9] }], { doubtful: [], outdated: [] }],
  ['beside newer doubtful rows', [replaced, doubtful], { doubtful: [1], outdated: [] }],
])('a rescue says what it takes for want of better: %s', async (_, left, told) => {
  const rescue = await Rescue.open(await Promise.all(left.map(folderOf)), 1, 0, null)
  expect(rescue).toMatchObject(told)
})
