import type { PubCommand } from '../chat/command.ts'
import type { Term } from '../raft/entry.ts'
import type { PrincipalTuple, PrincipalWithTerm, Publish, PublishRun } from './topic-messages.ts'

export function withTerm(principal: PrincipalTuple, term: Term): PrincipalWithTerm {
  return [principal[0], principal[1], term]
}

export function pubTermOf(m: Publish | PublishRun): Term | undefined {
  return m[14]?.[2]
}

/** Of a run: that of its first publish. */
export function pubCommandOf(m: Publish | PublishRun): PubCommand {
  return {
    kind: 'pub',
    producer: m[6],
    n: m[7],
    hash: m[8],
    head: m[9],
    content: m[10],
    noecho: m[11],
    alone: m[12] ?? undefined,
    files: m[13] ?? undefined, // missing from older nodes, as what follows
    requestHash: m[15] ?? undefined,
    idempotencyKey: m[16] ?? undefined,
    writtenAt: m[17] ?? undefined,
  }
}
