import { endTime, indexesOf, returnTime } from '../operations.ts'
import type { History, Operation } from '../operations.ts'
import { stalledFor, stoodStill } from './availability.ts'
import type { Checker } from './checker.ts'
import { throughputBeforeFaults } from './coverage.ts'
import { faultBands } from './fault-bands.ts'
import type { FaultBand } from './fault-bands.ts'
import { Findings } from './verdict.ts'
import type { Anomaly } from './verdict.ts'

/** So many of the publishes beside a crowd may end without an ack: a change of leaders costs some. */
const mostUnacknowledged = 0.02
/** Fewer say nothing about such a share. */
const fewestPublishes = 50
/** If the machine stood still for more than this share of a turn, what went wrong in it is a doubt and no anomaly. */
const mostStalled = 0.1

/**
 * A fault calls a crowd, and stays until all have caught up, or have had more than enough time. So a `catch-up` must be ok before
 * its fault ends. The publishes of that time are counted one by one: `availability` is content while any node serves, and a jam
 * may hold only what crosses one line.
 */
export const crowd: Checker = {
  name: 'crowd',
  says: 'P10: readers who come back over narrow links get all that they missed, and 98 % of the publishes of others are acknowledged meanwhile.',
  check(history, options) {
    const findings = new Findings('crowd')
    const isTooSlow = throughputBeforeFaults(history) < options.minThroughput
    const turns = history.derived(faultBands).flatMap((band) => turnOf(history, band))
    for (const turn of turns) {
      if (turn.publishes.length < fewestPublishes)
        findings.doubt(`only ${turn.publishes.length} publishes were begun beside the crowd`)
      const isStalled =
        stalledFor(history, turn.from, turn.to) > mostStalled * (turn.to - turn.from)
      for (const found of [...leftBehind(turn), ...crowdedOut(turn)])
        if (isTooSlow || isStalled)
          findings.doubt(`${found.says}; but the machine is too busy to judge that`)
        else findings.anomaly({ ...found, invariant: 'P10' })
    }
    if (turns.length > 0) count(turns, findings)
    return findings.verdict()
  },
}

/** One time that a crowd came back. */
interface Turn {
  readonly band: FaultBand
  /** Until the last had all, or the fault ended; ns. */
  readonly from: number
  readonly to: number
  readonly readers: readonly Operation[]
  /** Those that were begun meanwhile, but for those that failed while the machine stood still. */
  readonly publishes: readonly Operation[]
}

type Found = Omit<Anomaly, 'invariant'>

function turnOf(history: History, band: FaultBand): Turn[] {
  const begun = (f: string, from: number, to: number): Operation[] =>
    history.named(f).filter(({ invoke }) => from <= invoke.time && invoke.time < to)
  const readers = begun('catch-up', band.from, band.to)
  const from = readers[0]?.invoke.time
  if (from === undefined) return []
  const to = Math.min(band.to, history.end, Math.max(...readers.map(returnTime)))
  const publishes = begun('publish', from, to).filter(
    (it) => it.outcome === 'ok' || !stoodStill(history, it.invoke.time, endTime(it)),
  )
  return [{ band, from, to, readers, publishes }]
}

function leftBehind({ band, from, to, readers }: Turn): Found[] {
  const late = readers.filter((reader) => returnTime(reader) > to)
  if (late.length === 0) return []
  const says = `${late.length} of ${readers.length} readers did not have all that they had missed after ${Math.round((to - from) / 1e9)} s of ${band.name}`
  return [{ kind: 'left-behind', says, ops: late.flatMap(indexesOf) }]
}

function crowdedOut({ publishes }: Turn): Found[] {
  const lost = publishes.filter(({ outcome }) => outcome !== 'ok')
  if (publishes.length < fewestPublishes || lost.length <= mostUnacknowledged * publishes.length)
    return []
  const says = `${lost.length} of ${publishes.length} publishes were not acknowledged while readers caught up`
  return [{ kind: 'crowded-out', says, ops: lost.flatMap(indexesOf) }]
}

function count(turns: readonly Turn[], findings: Findings): void {
  const publishes = turns.flatMap((turn) => turn.publishes)
  const waitsMs = publishes
    .filter(({ outcome }) => outcome === 'ok')
    .map((publish) => Math.round((returnTime(publish) - publish.invoke.time) / 1e6))
    .toSorted((a, b) => a - b)
  findings.count('readers', turns.flatMap(({ readers }) => readers).length)
  findings.count(
    'longest-ms',
    Math.round(Math.max(...turns.map(({ from, to }) => to - from)) / 1e6),
  )
  findings.count('publishes', publishes.length)
  findings.count('unacknowledged', publishes.length - waitsMs.length)
  findings.count('ack-p99-ms', waitsMs[Math.ceil(waitsMs.length * 0.99) - 1] ?? 0)
}
