import { expect, test } from 'vitest'
import { diagnose } from '../../src/cli/cluster/diagnosis.ts'
import type { Examined } from '../../src/cli/cluster/examined.ts'

test.for([
  { postponedSweep: undefined, says: [] },
  { postponedSweep: null, says: [] },
  {
    postponedSweep: { files: 12, partition: 7 },
    says: ['care', 'n1: 12 stay, because partition 7 did not answer'],
  },
])('doctor tells of unused files that stay: $postponedSweep', ({ postponedSweep, says }) => {
  const said = {
    readiness: { ready: true, reasons: [] },
    status: { node: { name: 'n1' }, members: [], groups: [], shares: {}, postponedSweep },
    clock: { source: 'machine', aheadMs: 0 },
    ring: { partitions: [] },
    nodes: { nodes: [] },
    vitals: null,
  } as unknown as Examined['said']
  const clientPort = { address: '', isOpen: true, certificateEnds: null }
  const findings = diagnose([{ name: 'n1', role: 'data', said, clientPort }], 0)
  const found = findings.filter(({ what }) => what === 'unused files')
  expect(found.flatMap((it) => [it.grade, it.says])).toEqual(says)
})
