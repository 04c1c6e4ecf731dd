import { rounded } from '../load/latencies.ts'
import { printTable } from '../../src/cli/output.ts'
import { rangeText } from './comparison.ts'
import type { Compared, Spread } from './comparison.ts'
import type { LoadFigures } from './load-figures.ts'
import { remarksOn } from './remarks.ts'
import type { System } from './system.ts'

/** What the columns are called in which the two measurements differ. */
export interface TableWords<F> {
  /** Head of the column of `of`: what a figure of the system stands for. */
  readonly meaning: string
  readonly of: (system: System) => string
  readonly setting: string
  readonly rate: string
  readonly each: string
  /** Of the server's CPU for each. */
  readonly cpuDigits: number
  /** Where deliveries are counted: the worst of them. */
  readonly worst?: (figures: Compared<F>['figures']) => { missing: number; disorder: number }
}

/** One line for a system at one setting. `rateOf`: the figure that the ratio is of. */
export function printComparison<F extends LoadFigures>(
  rows: readonly Compared<F>[],
  systems: readonly System[],
  rateOf: keyof F,
  words: TableWords<F>,
): void {
  const meaning = new Map(systems.map((system) => [system.name, words.of(system)]))
  const head = ['system', words.meaning, words.setting, words.rate, 'min–max', 'p50 ms', 'p99 ms']
  head.push(`server µs/${words.each}`, 'client cpu %', 'flushes/s', '× flotilla', '')
  printTable(
    head,
    rows.map(({ system, setting, figures, ratio }) => {
      const rate: Spread = figures[rateOf]
      const load: { readonly [K in keyof LoadFigures]: Spread } = figures
      return [
        system,
        meaning.get(system),
        setting,
        rounded(rate.median, 0),
        rangeText(rate),
        rounded(load.p50Ms.median),
        rounded(load.p99Ms.median),
        rounded(load.serverCpuUs.median, words.cpuDigits),
        rounded(load.clientCpuPercent.median, 0),
        rounded(load.flushesPerS.median, 0),
        ratio === undefined ? null : rounded(ratio),
        remarksOn({
          clientCpuPercent: load.clientCpuPercent.median,
          stealPercent: load.stealPercent.max,
          errors: load.errors.max,
          ...words.worst?.(figures),
        }),
      ]
    }),
  )
}
