import type { Checker } from './checker.ts'
import { fields } from './topic-log.ts'
import { Findings } from './verdict.ts'

/** Observer's facts `violation`: node, value {says}. Clients write them down, because no operation shows them. */
export const frames: Checker = {
  name: 'frames',
  says: 'clients get only messages of the protocol, only of their topics, one answer to a publish, and pages newest first.',
  check(history) {
    const findings = new Findings('frames')
    findings.count('operations', history.operations.length)
    for (const op of history.facts) {
      if (op.f !== 'violation') continue
      const says = `${op.node} sent ${String(fields(op)['says'])}`
      findings.anomaly({ kind: 'wrong-frame', invariant: 'I2', says, ops: [op.index] })
    }
    return findings.verdict()
  },
}
