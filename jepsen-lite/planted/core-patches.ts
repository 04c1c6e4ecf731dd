import type { Patch } from './patch.ts'

/** The bugs of core-mutants.ts, as changes of src/raft. */
export const corePatches: readonly Patch[] = [
  {
    plants: 'K1',
    file: 'src/raft/election.ts',
    find: 'core.afterStore.push(answer)',
    replace: "if (mutant('K1')) core.messages.push(answer)\n else $&",
  },
  {
    plants: 'K2',
    file: 'src/raft/outbox.ts',
    find: 'if (isSameLeader) afterStore[ackSlot] = m',
    replace: "if (mutant('K2')) core.messages.push(m)\n else $&",
  },
  {
    plants: 'K2',
    file: 'src/raft/replication.ts',
    find: 'core.afterStore.push(m)',
    replace: "if (mutant('K2')) onStored(core, m)\n $&",
  },
  {
    plants: 'K4',
    file: 'src/raft/replication.ts',
    find: 'if (index < leader.termStart) return false',
    replace: "if (index < leader.termStart && !mutant('K4')) return false",
  },
  {
    plants: 'K5',
    file: 'src/raft/replication.ts',
    find: 'log.commitTo(Math.min(m.commit, verified))',
    replace: "log.commitTo(Math.min(m.commit, mutant('K5') ? log.lastIndex : verified))",
  },
  {
    plants: 'K6',
    file: 'src/raft/replication.ts',
    find: 'const first = log.firstNew(entries)',
    replace: `const first = mutant('K6') ? 0 : log.firstNew(entries)
      if (mutant('K6') && m.index < log.lastIndex) log.truncate(m.index + 1)`,
  },
  {
    plants: 'K7',
    file: 'src/raft/election.ts',
    find: "core.role = 'follower'",
    replace: "if (mutant('K7')) core.vote = none\n $&",
  },
  {
    plants: 'K8',
    file: 'src/raft/election.ts',
    find: 'return core.log.isUpToDate(m.index, m.logTerm)',
    replace: "if (mutant('K8')) return m.index >= core.log.lastIndex\n $&",
  },
  {
    plants: 'K9, K12',
    file: 'src/raft/election.ts',
    find: 'return voteResult(voters, outgoing, core.votes)',
    replace: `if (mutant('K9')) return countedByMessage(core, granted)
      return voteResult(voters, mutant('K12') ? null : outgoing, core.votes)`,
  },
  {
    plants: 'K10',
    file: 'src/raft/read-index.ts',
    find: 'const upTo = committedIndex(voters, outgoing, leader.readAcks)',
    replace: `const quorum = committedIndex(voters, outgoing, leader.readAcks)
      const upTo = mutant('K10') ? core.readRound : quorum`,
  },
  {
    plants: 'K11',
    file: 'src/raft/read-index.ts',
    find: 'if (round <= peer.readAcked || round > core.readRound) return',
    replace: "if (mutant('K11')) round = core.readRound\n $&",
  },
  {
    plants: 'K12, K13, K22',
    file: 'src/raft/replication.ts',
    find: 'return committedIndex(voters, outgoing, leader.matches)',
    replace: `if (mutant('K13') || mutant('K22')) return indexIgnoringMembership(core, leader)
      return committedIndex(voters, mutant('K12') ? null : outgoing, leader.matches)`,
  },
  {
    plants: 'K13',
    file: 'src/raft/membership.ts',
    find: 'return { term: core.term, index: appendConfChange(core, leader, data) }',
    replace: "if (mutant('K13')) countBeforeAdopted(core, leader, change)\n $&",
  },
  {
    plants: 'K22',
    file: 'src/raft/membership.ts',
    find: 'trackMembers(core, leader, Math.max(core.log.lastIndex, 1))',
    replace: `const before22 = mutant('K22') ? leader.peers : []
      $&
      keepCounting(leader, before22)`,
  },
  {
    plants: 'K23',
    file: 'src/raft/outbox.ts',
    find: 'm.rejectHint = hint.index',
    replace: "$&\n if (mutant('K23')) m.term = 0",
  },
  {
    plants: 'K23',
    file: 'src/raft/replication.ts',
    find: 'answer.context = m.context',
    replace: "$&\n if (mutant('K23')) answer.term = 0",
  },
  {
    // The bug must not be found out by the answers of healthy members, which do carry a term.
    plants: 'K23',
    file: 'src/raft/raft.ts',
    find: '!termless.has(m.kind)',
    replace: "!(mutant('K23') && m.kind === 'heartbeat-response') && $&",
  },
  {
    plants: 'K24',
    file: 'src/raft/progress.ts',
    find: 'this.inflights.reset()',
    replace: "if (!mutant('K24')) $&",
  },
]
