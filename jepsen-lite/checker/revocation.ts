import type { History } from '../operations.ts'
import type { Checker } from './checker.ts'
import { faultBands } from './fault-bands.ts'
import { fields } from './topic-log.ts'
import { Findings } from './verdict.ts'

/** So long after the answer to a revocation something may still be accepted, ns: where nodes reach each other, with room for a busy machine. */
const connectedBound = 2e9
/** Where a fault may have kept a node from hearing of it: 14 s (docs/internals/edge.md, Logins), with the same room. */
const cutOffBound = 15e9

/** What the harness's own revoked accounts tried (workload/revoked-accounts.ts). */
export const revocation: Checker = {
  name: 'revocation',
  says: 'P10: nothing of a deleted account, or of a login whose password was changed, is accepted later than its bound.',
  check(history) {
    const findings = new Findings('revocation')
    const revoked = new Map(
      history.facts.filter(({ f }) => f === 'revoked').map((op) => [op.key, op] as const),
    )
    if (revoked.size > 0) findings.count('revoked', revoked.size)
    let latest = 0
    let tries = 0
    for (const op of history.facts) {
      if (op.f === 'accepted-revoked') tries++
      if (op.f === 'refused-revoked') tries += Number(fields(op)['count'] ?? 0)
      const since = op.f === 'accepted-revoked' ? revoked.get(op.key) : undefined
      if (!since) continue
      const { tookMs, what } = fields(op)
      // When it was asked: an answer may come late to what was accepted in time.
      const late = op.time - Number(tookMs) * 1e6 - since.time
      latest = Math.max(latest, late)
      if (late <= boundOf(history, since.time, op.time)) continue
      findings.anomaly({
        kind: 'accepted-revoked',
        invariant: 'P10',
        says: `${op.node} accepted a ${String(what)} of ${op.key} ${(late / 1e9).toFixed(1)} s after its ${String(fields(since)['how'])}`,
        ops: [since.index, op.index],
      })
    }
    if (revoked.size > 0) {
      findings.count('tries', tries)
      findings.count('latest-accepted-ms', Math.round(latest / 1e6))
      if (tries === 0) findings.doubt('nobody tried anything with a revoked login')
    }
    const failed = history.facts.filter(({ f }) => f === 'not-revoked').length
    if (revoked.size === 0 && failed > 0) findings.doubt(`none of ${failed} revocations was done`)
    return findings.verdict()
  },
}

/** Another fault between the two, or shortly before, may have cut nodes off. */
function boundOf(history: History, from: number, to: number): number {
  const isHit = history
    .derived(faultBands)
    .some((band) => band.scope !== 'client' && band.from < to && band.to + connectedBound > from)
  return isHit ? cutOffBound : connectedBound
}
