import type { Checker } from './checker.ts'
import { fields } from './topic-log.ts'
import { Findings } from './verdict.ts'

/** Observer's facts `log`: node, value {pattern, line}; `log-read`: a node whose log was searched; `log-missing`: a node whose log is gone. */
export const logLines: Checker = {
  name: 'log-lines',
  says: 'no node logged an uncaught exception, an unhandled rejection, a broken invariant or lost messages between partitions.',
  check(history) {
    const findings = new Findings('log-lines')
    for (const op of history.facts) {
      if (op.f === 'log-read') findings.count('logs')
      if (op.f === 'log-missing') findings.doubt(`the log of ${op.node} is missing`)
      if (op.f !== 'log') continue
      const { pattern, line } = fields(op)
      const did = pattern === 'unexpected end' ? 'had an' : 'logged'
      findings.anomaly({
        kind: 'log-pattern',
        invariant: 'P11',
        says: `${op.node} ${did} ${String(pattern)}: ${String(line).slice(0, 300)}`,
        ops: [op.index],
      })
    }
    return findings.verdictOrNotChecked('no logs were read')
  },
}
