import type { Result, Verdict } from '../checker/verdict.ts'

/** What one disaster has come to, as `--json` prints it. */
export interface DisasterResult {
  /** With `+start` if the damaged nodes were started before the operator acted. */
  readonly name: string
  readonly result: Result
  readonly seconds: number
  /** What was done to which file. */
  readonly harms: readonly string[]
  /** The operator's commands, each with its exit code. */
  readonly steps: readonly string[]
  readonly verdict: Verdict
  readonly folder: string
  /** The command line that does it once more. */
  readonly again: string
}

const head = ['disaster', 'verdict', 'owed', 'found', 'last lost', 's', 'operator', 'wrong']

/** A line for each disaster. */
export function resultTable(results: readonly DisasterResult[]): string {
  const rows = [head, ...results.map(rowOf)]
  const widths = head.map((_, i) => Math.max(...rows.map((row) => row[i]?.length ?? 0)))
  const lines = rows.map((row) => row.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join('  '))
  return lines.map((line) => line.trimEnd()).join('\n')
}

function rowOf({ name, result, seconds, steps, verdict }: DisasterResult): string[] {
  const { counts, anomalies } = verdict
  const kinds = new Set(anomalies.map(({ kind }) => kind))
  const figures = ['owed', 'found', 'last-moments-lost'].map((figure) =>
    'found' in counts ? String(counts[figure] ?? 0) : '–',
  )
  const wrong = [...kinds].map((kind) => `${counts[kind]} ${kind}`)
  return [name, result, ...figures, String(seconds), steps.join(', '), wrong.join(', ')]
}
