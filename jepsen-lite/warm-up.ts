import { throughputWindowNs } from './checker/coverage.ts'
import type { HistoryWriter } from './history.ts'
import { isFact } from './operations.ts'
import { sleep } from './sleep.ts'

/** V8 needs some half a minute on a small machine to compile what nodes run. Longer: the faults begin, and the run is unknown. ms */
const maxWarmUpMs = 30_000
const lookMs = 250
/** The first fault begins a moment later, and the rate must still be there then. */
const margin = 1.1

/** Waits until clients finish `due` operations a second, and puts the end of the run off by as long. */
export async function warmUp(
  history: Pick<HistoryWriter, 'ops'>,
  due: number,
  end: { at: number },
  say: (line: string) => void,
): Promise<void> {
  for (
    let waited = 0;
    waited < maxWarmUpMs && latestRate(history) < due * margin;
    waited += lookMs
  ) {
    if (waited === 0)
      say(`faults wait for ${due} operations a second, ${maxWarmUpMs / 1000} s at most`)
    end.at += lookMs
    await sleep(lookMs)
  }
}

/** Operations that were ok, per second, as `coverage` counts them. */
function latestRate({ ops }: Pick<HistoryWriter, 'ops'>): number {
  const to = ops.at(-1)?.time ?? 0
  const from = Math.max(
    ops.find(({ type }) => type === 'invoke')?.time ?? to,
    to - throughputWindowNs,
  )
  const latest = ops.slice(ops.findLastIndex(({ time }) => time <= from) + 1)
  const ended = latest.filter((op) => op.type === 'ok' && !isFact(op))
  return to > from ? ended.length / ((to - from) / 1e9) : 0
}
