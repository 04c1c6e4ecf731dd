import { returnTime } from '../operations.ts'
import type { History } from '../operations.ts'
import type { Checker, CheckOptions } from './checker.ts'
import { faultBands } from './fault-bands.ts'
import { fields, topicLogs } from './topic-log.ts'
import type { TopicLog } from './topic-log.ts'
import { Findings } from './verdict.ts'

/** A run in which too little happened proves nothing: these rules turn a pass into unknown. */
export const coverage: Checker = {
  name: 'coverage',
  says: 'every kind of operation succeeded at least once, faults had effects, final reads finished, subscribers caught up.',
  check(history, options) {
    const findings = new Findings('coverage')
    if (history.operations.length === 0) findings.doubt('the history has no operations')
    checkSuccesses(history, options, findings)
    if (options.effectsRequired) checkFaults(history, findings)
    checkThroughput(history, options, findings)
    checkFinalReads(history, findings)
    for (const log of history.derived(topicLogs).values()) checkCaughtUp(log, findings)
    return findings.verdict()
  },
}

function checkSuccesses(history: History, options: CheckOptions, findings: Findings): void {
  for (const f of new Set([...history.names, ...options.mustSucceed])) {
    const all = history.named(f)
    for (const outcome of ['ok', 'fail', 'info'] as const) {
      const count = all.filter((operation) => operation.outcome === outcome).length
      if (count > 0) findings.count(`${f} ${outcome}`, count)
    }
    if (!all.some((operation) => operation.outcome === 'ok'))
      findings.doubt(`no ${f} of ${all.length} was ok`)
  }
}

function checkFaults(history: History, findings: Findings): void {
  const bands = history.derived(faultBands)
  // Each of them may do nothing, but not all.
  if (bands.length > 0 && bands.every(({ optional, effects }) => optional && effects.length === 0))
    findings.doubt(
      'faults were asked for, and none had an effect; give it more time, or another seed',
    )
  for (const band of bands) {
    findings.count(`fault ${band.name}`)
    if (band.effects.length === 0 && !band.optional)
      findings.doubt(
        `the fault ${band.name} on ${band.targets.join(', ') || 'nobody'} (operation ${band.index}) had no effect`,
      )
  }
  for (const op of history.facts)
    if (op.process === 'nemesis' && op.f === 'skip')
      findings.doubt(`the fault ${op.key} was skipped: ${String(fields(op)['why'] ?? op.value)}`)
}

/** Processes that have just started are slow; so only the end of the quiet time counts. ns */
export const throughputWindowNs = 3e9

/** Until then the cluster may have been warming up, ns. 0: there was no fault. */
export function warmFrom(history: History): number {
  const [first] = history.derived(faultBands)
  return first === undefined ? 0 : first.from - throughputWindowNs
}

/** Operations that were ok, per second, in the last seconds before the first fault began; without a fault, in the best seconds. */
export function throughputBeforeFaults(history: History): number {
  const to = history.derived(faultBands)[0]?.from ?? endOfBestWindow(history)
  const from = Math.max(history.operations[0]?.invoke.time ?? 0, to - throughputWindowNs)
  const done = history.operations.filter((operation) => {
    const time = returnTime(operation)
    return time > from && time <= to
  }).length
  return to > from ? Math.round(done / ((to - from) / 1e9)) : 0
}

/** Not simply the end of the history: its last seconds hold only the final reads, which are few and long. ns */
function endOfBestWindow(history: History): number {
  const earliest = Math.min(
    history.end,
    (history.operations[0]?.invoke.time ?? 0) + throughputWindowNs,
  )
  const ends = history.operations
    .map(returnTime)
    .filter((time) => time < Infinity)
    .sort((a, b) => a - b)
  let best = { to: earliest, count: 0 }
  let first = 0
  for (const [i, time] of ends.entries()) {
    while ((ends[first] as number) <= time - throughputWindowNs) first++
    if (i + 1 - first > best.count) best = { to: Math.max(time, earliest), count: i + 1 - first }
  }
  return best.to
}

function checkThroughput(history: History, options: CheckOptions, findings: Findings): void {
  const perSecond = throughputBeforeFaults(history)
  findings.count('ops-per-second-before-faults', perSecond)
  if (perSecond < options.minThroughput)
    findings.doubt(`${perSecond} ${tooSlow}; ${options.minThroughput} are due`)
}

const tooSlow = 'operations per second before the first fault'

/** Whether this doubt says that the run was under its floor of throughput. */
export function isAboutThroughput(doubt: string): boolean {
  return doubt.includes(tooSlow)
}

function checkFinalReads(history: History, findings: Findings): void {
  const finished = new Map<string, boolean>()
  for (const { invoke, outcome } of history.named('read-all')) {
    const place = `${invoke.key} on ${invoke.node ?? '?'}`
    finished.set(place, finished.get(place) === true || outcome === 'ok')
  }
  for (const [place, ok] of finished)
    if (!ok) findings.doubt(`the final read of ${place} did not finish`)
}

/** A run waits for each subscriber who has a cursor. One who is never let in again leaves no gap, and no stream that is silent. */
function checkCaughtUp(
  { topic, attaches, deliveries, finals }: TopicLog,
  findings: Findings,
): void {
  const end = Math.max(0, ...finals.map(({ messages }) => messages.at(-1)?.seq ?? 0))
  const reached = new Map<string, number>()
  for (const { subscriber, cursor } of attaches)
    if (cursor !== undefined) reached.set(subscriber, cursor)
  for (const { subscriber, seq } of deliveries)
    if (seq > (reached.get(subscriber) ?? Infinity)) reached.set(subscriber, seq)
  for (const [subscriber, seq] of reached)
    if (seq < end)
      findings.doubt(`${subscriber} got only ${seq} of the ${end} messages of ${topic}`)
}
