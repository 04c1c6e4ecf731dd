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

const head = [
  'disaster',
  'verdict',
  'messages',
  'files',
  'last lost',
  'seconds',
  'operator',
  'wrong',
]
const legend = [
  'messages, files: found after the cure / owed. More are found if some of the last moments have survived.',
  'last lost: acknowledged messages of the last moments that are gone. The documents allow that.',
  'operator: each command and its exit code. A rescue is made twice, to see that it takes nothing away.',
]

/** A line for each disaster, and what the columns mean. */
export function resultTable(results: readonly DisasterResult[]): string {
  const rows = [head, ...results.map(rowOf)]
  const widths = head.map((_, i) => Math.max(...rows.map((row) => row[i]?.length ?? 0)))
  const lines = rows.map((row) => row.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join('  '))
  return [...lines.map((line) => line.trimEnd()), '', ...legend].join('\n')
}

function rowOf({ name, result, seconds, steps, verdict }: DisasterResult): string[] {
  const { counts, anomalies } = verdict
  const kinds = new Set(anomalies.map(({ kind }) => kind))
  const of = (...names: string[]): string =>
    'found' in counts ? names.map((it) => counts[it] ?? 0).join(' / ') : '–'
  const figures = [of('found', 'owed'), of('files-found', 'files-owed'), of('last-moments-lost')]
  const wrong = [...kinds].map((kind) => `${counts[kind]} ${kind}`)
  return [name, result, ...figures, String(seconds), steps.join(', '), wrong.join(', ')]
}
