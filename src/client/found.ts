import { deletedBy } from './deletions.ts'
import type { CallOutcome } from './outcome.ts'
import type { Data, ServerObject } from './protocol.ts'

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

/** Collects what comes during a search. */
export class Finds {
  readonly #heard = new Map<string, Data>()
  readonly #deletions: ((one: Data) => boolean)[] = []

  take(one: Data): void {
    this.#heard.set(`${one.topic} ${one.seq}`, one)
  }

  /** Leaves out what the object calls deleted, also if that comes later: the caller has heard of it, and would show it again. */
  forget(object: ServerObject): void {
    const isDeleted = deletedBy(object)
    const { pres, meta } = object
    const about = pres?.topic === 'me' ? pres.src : (meta ?? pres)?.topic
    if (isDeleted) this.#deletions.push(({ topic, seq }) => topic === about && isDeleted(seq))
  }

  heard(): Data[] {
    return [...this.#heard.values()].filter((one) => !this.#deletions.some((has) => has(one)))
  }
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
