import { expect, test } from 'vitest'
import type { Vitals } from '../../src/admin/vitals.ts'
import { diagnose } from '../../src/cli/cluster/diagnosis.ts'
import type { Examined } from '../../src/cli/cluster/examined.ts'

const mib = 2 ** 20

/** A node that answers only its peers. `liveMib` null: its version does not tell of its heap. */
function node(liveMib: number | null, n: number): Examined {
  const heap = liveMib === null ? {} : { heap: { liveBytes: liveMib * mib, limitBytes: 256 * mib } }
  const syncs = { bounds: [], counts: [] }
  const heard = { ready: true, reasons: [], syncs, ...heap } as unknown as Vitals
  const clientPort = { address: '', isOpen: true, certificateEnds: null }
  return { name: `n${n + 1}`, role: 'data', said: null, heard, clientPort }
}

const nearlyFull = 'n2: its heap is nearly full: 193 of 256 MiB. When it is full, the node ends'

test.for<[(number | null)[], string[]]>([
  [
    [40, 192],
    ['good', 'no heap is nearly full'],
  ],
  [
    [40, 193],
    ['care', nearlyFull],
  ],
  [
    [null, 193],
    ['care', nearlyFull],
  ],
  [
    [null, 40],
    ['good', 'no heap is nearly full, but only 1 of 2 nodes tell'],
  ],
  [[null, null], []],
])('doctor judges heaps with %j MiB in use', ([heaps, expected]) => {
  const found = diagnose(heaps.map(node), 0).filter(({ what }) => what === 'memory')
  expect(found.flatMap(({ grade, says }) => [grade, says])).toEqual(expected)
})
