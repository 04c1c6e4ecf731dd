import type { CallOutcome } from './outcome.ts'
import type { Data } from './protocol.ts'

/** The least deadline of a search, ms. It may ask hundreds of owners, and say nothing until it has found something. */
export const searchTimeoutMs = 30_000

/** The answer to a search. */
export interface SearchAnswer {
  readonly outcome: CallOutcome
  readonly params: object
  /** The messages that came meanwhile, each once. Others than those that were found may be among them. */
  readonly heard: readonly Data[]
}

export interface FoundInTopic {
  readonly outcome: CallOutcome
  /** Newest first. */
  readonly messages: readonly Data[]
  /** Search again with this for older ones. Missing: there are none. */
  readonly before?: number
}

export interface FoundInAll {
  readonly outcome: CallOutcome
  /** Newest first. */
  readonly messages: readonly Data[]
  /** There are no others. */
  readonly isAll: boolean
}

export function foundInTopic(topic: string, answer: SearchAnswer): FoundInTopic {
  const { outcome, params, heard } = answer
  const { found = [], before } = params as { found?: readonly number[]; before?: number }
  const messages = heard
    .filter((message) => message.topic === topic && found.includes(message.seq))
    .toSorted((a, b) => b.seq - a.seq)
  return { outcome, messages, ...(before === undefined ? {} : { before }) }
}

export function foundInAll({ outcome, params, heard }: SearchAnswer): FoundInAll {
  const { found = {}, more = false } = params as {
    found?: Readonly<Record<string, readonly number[]>>
    more?: boolean
  }
  const messages = heard
    .filter(({ topic, seq }) => found[topic]?.includes(seq))
    .toSorted((a, b) => Date.parse(b.ts) - Date.parse(a.ts))
  return { outcome, messages, isAll: outcome.kind === 'ok' && !more }
}
