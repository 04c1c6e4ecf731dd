import type { Checker } from './checker.ts'
import { clusterStates } from './cluster-states.ts'
import type { GroupState } from './cluster-states.ts'
import { Findings } from './verdict.ts'

/** Sampled, so it sees only what lasted; the simulator looks after every event. */
export const leaders: Checker = {
  name: 'leaders',
  says: 'I14, I16: at most one leader per group and term; term, commit and applied never go back.',
  check(history) {
    const findings = new Findings('leaders')
    const leaderOf = new Map<string, GroupState>()
    const lastOf = new Map<string, GroupState>()
    for (const state of history.derived(clusterStates)) {
      findings.count('samples')
      const { node, group, term, op } = state
      if (state.role === 'leader') {
        const other = leaderOf.get(`${group}@${term}`)
        if (other && other.node !== node)
          findings.anomaly({
            kind: 'two-leaders',
            invariant: 'I14',
            key: group,
            says: `${other.node} and ${node} both lead group ${group} in term ${term}`,
            ops: [other.op.index, op.index],
          })
        leaderOf.set(`${group}@${term}`, state)
      }
      const place = `${group}/${node}`
      const last = lastOf.get(place)
      const before = last && !beginsAnew(last, state) ? last : undefined
      if (before) checkForward(before, state, findings)
      checkApplied(state, findings)
      lastOf.set(place, { ...state, storedTerm: storedTermOf(before, state) })
    }
    return findings.verdict()
  },
}

/**
 * A replica that was moved away and came back, or begins as a learner, knows nothing of before; nor
 * does one whose data a fault has taken. What a node forgot by itself is no excuse.
 */
function beginsAnew(before: GroupState, now: GroupState): boolean {
  return now.anew || now.role === 'learner' || now.data !== before.data
}

/**
 * A node shows a new term at once, but acts on it only when it is on disk. It may die in between. So a term counts as stored
 * when the node says so or leads in it. It stays so, unless its loss has just been reported.
 */
function storedTermOf(before: GroupState | undefined, now: GroupState): number {
  if (now.role === 'leader') return now.term
  return Math.max(now.storedTerm, Math.min(before?.storedTerm ?? 0, now.term))
}

/** The lowest term that the replica may have now. */
function dueTerm(before: GroupState, now: GroupState): number {
  return now.boot === before.boot ? before.term : before.storedTerm
}

function checkForward(before: GroupState, now: GroupState, findings: Findings): void {
  const report = (what: string, from: number, to: number): void =>
    findings.anomaly({
      kind: `${what}-went-back`,
      invariant: 'I16',
      key: now.group,
      says: `on ${now.node}, the ${what} of group ${now.group} went from ${from} to ${to}`,
      ops: [before.op.index, now.op.index],
    })
  const due = dueTerm(before, now)
  if (now.term < due) report('term', due, now.term)
  // A replica that left and came back between two looks counts from nothing, as one of a new process does.
  if (now.boot !== before.boot || now.opened !== before.opened) return
  if ((now.commit ?? Infinity) < (before.commit ?? 0))
    report('commit', before.commit ?? 0, now.commit ?? 0)
  if ((now.applied ?? Infinity) < (before.applied ?? 0))
    report('applied', before.applied ?? 0, now.applied ?? 0)
}

function checkApplied({ node, group, applied, commit, op }: GroupState, findings: Findings): void {
  if (applied === undefined || commit === undefined || applied <= commit) return
  findings.anomaly({
    kind: 'applied-beyond-commit',
    invariant: 'I16',
    key: group,
    says: `${node} applied ${applied} of group ${group}, where only ${commit} is committed`,
    ops: [op.index],
  })
}
