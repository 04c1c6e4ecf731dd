import type { Judgement } from './checker/run-checkers.ts'
import { isIdle } from './checker/verdict.ts'
import type { Verdict } from './checker/verdict.ts'

/** Anomalies and doubts written out per checker; the JSON and the report have more. */
const maxLines = 8

/** A judgement for a terminal, the verdict last, where the eye is. */
export function judgementText({ result, verdicts }: Judgement): string {
  const idle = verdicts.filter(isIdle).map(({ checker }) => checker)
  const lines = verdicts.filter((verdict) => !isIdle(verdict)).flatMap(verdictLines)
  if (idle.length > 0) lines.push(`– nothing to judge for ${idle.join(', ')}`)
  return [...lines, '', `verdict: ${result}`].join('\n')
}

function verdictLines(verdict: Verdict): string[] {
  const { checker, result, anomalies, total, doubts, remarks = [], notChecked } = verdict
  if (notChecked !== undefined) return [`– ${checker}: not checked, ${notChecked}`]
  const shown = anomalies.slice(0, maxLines).map(({ kind, invariant, key, says, ops }) => {
    const where = key === undefined ? '' : ` (${key})`
    return `    ${invariant} ${kind}${where}: ${says}\n        operations ${ops.join(', ')}`
  })
  const rest = total - shown.length
  return [
    `${mark[result]} ${checker}${total > 0 ? `: ${total} anomalies` : ''}`,
    ...shown,
    ...(rest > 0 ? [`    and ${rest} more`] : []),
    ...doubts.slice(0, maxLines).map((doubt) => `    unknown: ${doubt}`),
    ...(doubts.length > maxLines ? [`    and ${doubts.length - maxLines} more doubts`] : []),
    ...remarks.map((remark) => `    note: ${remark}`),
  ]
}

const mark = { valid: '✓', invalid: '✗', unknown: '?' } as const
