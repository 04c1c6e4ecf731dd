import type { Op } from '../op.ts'
import { indexesOf, returnTime } from '../operations.ts'
import type { History, Operation } from '../operations.ts'
import type { Checker } from './checker.ts'
import { judgeSurvivors } from './survivors.ts'
import { judgeFiles } from './surviving-files.ts'
import { answerOf, fields } from './topic-log.ts'
import { Findings } from './verdict.ts'

/** What an operator does, in README.md under `--model recovery`. */
const steps = new Set(['rescue', 'restore', 'accept-loss', 'serve'])
/** The exit code of a command that will not, and says why. */
const refused = 9
/** A store shrinks when it merges its files, but not to less than so much of what it was. */
const minShareKept = 0.25

/**
 * What docs/operating/lost-majority.md promises. All that every node had is there after the procedure, unless nothing sound
 * was left of it and the rescue has said so. Of what came later, each topic has a beginning. Nothing else is promised.
 */
export const recovery: Checker = {
  name: 'recovery',
  says: 'after a disaster, the documented procedure brings back what the disks still had, and says what it cannot.',
  check(history) {
    const findings = new Findings('recovery')
    const disaster = history.facts.find(({ f }) => f === 'disaster')
    const kept = history.facts.findLast(({ f }) => f === 'kept')
    const last = history.operations.findLast(({ invoke }) => steps.has(invoke.f))
    const broken = history.facts.find(({ f }) => f === 'broken-off')
    if (broken) findings.doubt(String(fields(broken)['why']))
    if (!disaster || !kept || !last) {
      findings.doubt('the history lacks the line `kept`, the disaster, or what the operator did')
      return findings.verdict()
    }
    const { isHopeless = false, withoutCopy = [] } = fields(disaster) as Happened
    judgeFolders(history, findings)
    const givenUp = judgeRescues(history.named('rescue'), isHopeless, findings)
    if (last.outcome === 'ok') {
      judgeSurvivors(history, { keptAt: kept.time, givenUp }, findings)
      const admitted = filesAdmitted(history.named('rescue'))
      judgeFiles(history, { keptAt: kept.time, givenUp, withoutCopy, admitted }, findings)
      // An account lies in several partitions.
      if (givenUp.size === 0) judgeAccounts(history, kept.time, findings)
    } else if (isHopeless && last.invoke.f === 'rescue' && answerOf(last)['code'] === refused) {
      findings.count('refused')
    } else {
      const says = `${last.invoke.f} has failed: ${last.complete?.error}`
      findings.anomaly({ kind: 'not-recovered', invariant: 'R1', says, ops: indexesOf(last) })
    }
    return findings.verdict()
  },
}

function judgeFolders(history: History, findings: Findings): void {
  const earlier = new Map<string | undefined, Op>()
  for (const now of history.facts.filter(({ f }) => f === 'stored')) {
    const before = earlier.get(now.node) ?? now
    earlier.set(now.node, now)
    const [had, has] = [Number(fields(before)['bytes']), Number(fields(now)['bytes'])]
    if (has >= had * minShareKept) continue
    findings.anomaly({
      kind: 'folder-emptied',
      invariant: 'R4',
      says: `the stores of ${now.node} had ${had} bytes, and have ${has} after the ${String(fields(now)['after'])}`,
      ops: [before.index, now.index],
    })
  }
}

/** Returns the partitions that the restored rescue does not vouch for. */
function judgeRescues(
  rescues: readonly Operation[],
  isHopeless: boolean,
  findings: Findings,
): ReadonlySet<string> {
  const [first, ...later] = rescues.slice(Math.max(0, rescues.findIndex(isOk)))
  if (!first || !isOk(first)) return new Set()
  const { has, lacking = [], doubtful = [] } = answerOf(first) as Rescued
  const ops = indexesOf(first)
  const { words = [] } = fields(first.invoke) as { words?: readonly string[] }
  if (lacking.length > 0 && !words.includes('--incomplete')) {
    const says = `the rescue lacks ${lacking.join(', ')}, and has ended with 0 without --incomplete`
    findings.anomaly({ kind: 'not-stopped', invariant: 'R3', says, ops })
  }
  const givenUp = new Set([...lacking, ...doubtful])
  findings.count('partitions-given-up', givenUp.size)
  if (givenUp.size > 0 && !isHopeless) {
    const says = `the rescue does not vouch for ${[...givenUp].join(', ')}, though a sound copy was left`
    findings.anomaly({ kind: 'given-up', invariant: 'R1', says, ops })
  }
  for (const again of later) {
    const { has: hasNow = 'nothing' } = answerOf(again) as Rescued
    if (hasNow === has) continue
    const says = `the rescue found ${has}, and in the same folders once more ${hasNow}`
    const both = [...ops, ...indexesOf(again)]
    findings.anomaly({ kind: 'rescue-differs', invariant: 'R4', says, ops: both })
  }
  return givenUp
}

function filesAdmitted(rescues: readonly Operation[]): number {
  const restored = rescues.find(isOk)
  return (restored && (answerOf(restored) as Rescued).missingFiles) ?? 0
}

interface Happened {
  readonly isHopeless?: boolean
  readonly withoutCopy?: readonly string[]
}

interface Rescued {
  readonly has?: string
  readonly lacking?: readonly string[]
  readonly doubtful?: readonly string[]
  readonly missingFiles?: number
}

function judgeAccounts(history: History, keptAt: number, findings: Findings): void {
  const tries = new Map(history.named('get-in').map((it) => [it.invoke.key ?? '', it]))
  for (const [key, tried] of tries) {
    const deletion = history.named('delete-account').find(({ invoke }) => invoke.key === key)
    const mayBeGone = deletion !== undefined && deletion.outcome !== 'fail'
    // It was deleted in the last moments: it may be there, or gone, or half of each.
    if (mayBeGone && returnTime(deletion) >= keptAt) continue
    findings.count('accounts')
    const { by = [] } = answerOf(tried) as { by?: readonly string[] }
    const ops = [...indexesOf(tried), ...(deletion ? indexesOf(deletion) : [])]
    if (mayBeGone && by.length > 0) {
      const says = `the deleted account gets in by ${by.join(' and ')}`
      findings.anomaly({ kind: 'account-back', invariant: 'R1', key, says, ops })
    } else if (!mayBeGone && !(by.includes('password') && by.includes('token'))) {
      const says = `the account gets in by ${by[0] ?? 'nothing'}, and not by both password and token`
      findings.anomaly({ kind: 'account-lost', invariant: 'R1', key, says, ops })
    }
  }
}

function isOk({ outcome }: Operation): boolean {
  return outcome === 'ok'
}
