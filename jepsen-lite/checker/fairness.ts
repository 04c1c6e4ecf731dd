import type { History, Operation } from '../operations.ts'
import { isCounted } from './availability.ts'
import type { Checker } from './checker.ts'
import { throughputBeforeFaults, warmFrom } from './coverage.ts'
import { faultBands } from './fault-bands.ts'
import { Findings } from './verdict.ts'

/** Under attack the 99th percentile may be so many times that of the quiet. */
const mostTimes = 2
/** Nobody notices a smaller difference, ms. */
const slackMs = 50
/**
 * If operations take longer than this in the quiet, ms, all processes wait for a processor most of the
 * time. Any load at all then doubles that, so less than `mostTimesBusy` is a doubt and no anomaly.
 */
const busyMs = 250
const mostTimesBusy = 5
/** Above such a share of operations without an answer, users are locked out, however busy the machine is. */
const mostUnanswered = 0.5
/** A part of the run with fewer operations is left out. */
const fewestOperations = 10
/** For so long after its end another fault may still slow operations down, and an attack, too, ns. */
const afterFault = 3e9
const afterAttack = 1e9

/**
 * Compares the operations of one run in the parts with attackers and in those without, outside of all
 * other faults. Other work on the machine slows down some part or other. So it is an anomaly only if
 * each attacked part was slower than each quiet one.
 */
export const fairness: Checker = {
  name: 'fairness',
  says: 'P10: while others do their worst, an operation takes at most twice as long as in the quiet of the same run (p99).',
  check(history, options) {
    const findings = new Findings('fairness')
    const attacks = attacksOf(history)
    if (attacks.length === 0) return findings.verdict()
    const { quiet, attacked } = partsOf(history, attacks)
    findings.count('quiet-parts', quiet.length)
    findings.count('attacked-parts', attacked.length)
    if (quiet.length === 0 || attacked.length === 0) {
      findings.doubt('there were too few operations outside of other faults to judge fairness')
      return findings.verdict()
    }
    const before = median(quiet.map(({ p99Ms }) => p99Ms))
    const under = median(attacked.map(({ p99Ms }) => p99Ms))
    findings.count('quiet-p99-ms', Math.round(before))
    findings.count('attacked-p99-ms', Math.round(under))
    findings.count('attacked-percent-of-quiet', Math.round((under / before) * 100))
    const unfair = (says: string): void =>
      findings.anomaly({ kind: 'unfair', invariant: 'P10', says, ops: [] })
    const lost = median(attacked.map(({ unanswered }) => unanswered))
    if (lost > mostUnanswered && quiet.some(({ unanswered }) => unanswered < lost / 4)) {
      unfair(`${Math.round(lost * 100)} % of the operations got no answer under attack`)
      return findings.verdict()
    }
    const isWorse =
      Math.min(...attacked.map(({ p99Ms }) => p99Ms)) > Math.max(...quiet.map(({ p99Ms }) => p99Ms))
    if (!isWorse || under <= Math.max(before * mostTimes, before + slackMs)) {
      return findings.verdict()
    }
    const says = `99 % of the operations took up to ${Math.round(under)} ms under attack, and ${Math.round(before)} ms in the quiet`
    const isBusy = before > busyMs && under <= before * mostTimesBusy
    const isTooSlow = isBusy || throughputBeforeFaults(history) < options.minThroughput
    if (isTooSlow) findings.doubt(`${says}; but the machine is too busy to judge that`)
    else unfair(says)
    return findings.verdict()
  },
}

/** A time in which attackers were at work, ns. */
interface Attack {
  /** When they began to prepare. */
  readonly from: number
  readonly atWork: number
  readonly to: number
}

interface Part {
  readonly p99Ms: number
  /** Share of the operations that got no answer in time. */
  readonly unanswered: number
}

/** `hostile`, and what the selftest has of it. */
function isHostile(fault: string | undefined): boolean {
  return fault?.startsWith('hostile') === true
}

/**
 * The lanes that make accounts send several passwords a second from one address. To a node that is a flood, which gives way to everybody.
 * They are few, but slow enough to be the 99th percentile: of an attack, which convicts a fair cluster, or of the quiet, which excuses any.
 */
function isFlood({ invoke }: Operation): boolean {
  return invoke.key?.startsWith('login:') === true
}

function attacksOf(history: History): Attack[] {
  const effects = history.facts.filter(({ f, key }) => f === 'effect' && isHostile(key))
  return history
    .derived(faultBands)
    .filter(({ name }) => isHostile(name))
    .map(({ from, to }) => {
      const atWork = effects.find(({ time }) => time >= from && time <= to)?.time ?? to
      return { from, atWork, to }
    })
}

function partsOf(
  history: History,
  attacks: readonly Attack[],
): { readonly quiet: readonly Part[]; readonly attacked: readonly Part[] } {
  const others = history.derived(faultBands).filter(({ name }) => !isHostile(name))
  const warm = warmFrom(history)
  // The n-th quiet part is the one before the n-th attack.
  const quiet: Done[][] = [[], ...attacks.map(() => [])]
  const attacked: Done[][] = attacks.map(() => [])
  for (const operation of history.operations) {
    const { invoke, complete, outcome } = operation
    if (!complete || !isCounted(operation) || isFlood(operation) || invoke.time < warm) continue
    const [from, to] = [invoke.time, complete.time]
    if (others.some((band) => band.from < to && band.to + afterFault > from)) continue
    const done = { ms: (to - from) / 1e6, isAnswered: outcome !== 'info' }
    const now = attacks.findIndex((attack) => attack.from <= from && attack.to + afterAttack > from)
    const attack = attacks[now]
    if (attack === undefined) {
      const next = attacks.findIndex((later) => later.from > from)
      quiet[next < 0 ? attacks.length : next]?.push(done)
    } else if (attack.atWork <= from && from < attack.to) attacked[now]?.push(done)
  }
  return { quiet: quiet.flatMap(partOf), attacked: attacked.flatMap(partOf) }
}

interface Done {
  readonly ms: number
  readonly isAnswered: boolean
}

function partOf(done: readonly Done[]): Part[] {
  if (done.length < fewestOperations) return []
  const sorted = done.map(({ ms }) => ms).toSorted((a, b) => a - b)
  const unanswered = done.filter(({ isAnswered }) => !isAnswered).length / done.length
  return [{ p99Ms: sorted[Math.ceil(sorted.length * 0.99) - 1] ?? 0, unanswered }]
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)] ?? 0
}
