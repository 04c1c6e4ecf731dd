import type { Command, GetQuery } from '../chat/command.ts'
import type { ReplyPart } from '../chat/outcome.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { Timers } from '../ports.ts'
import type { Proxies } from './proxies.ts'
import type { Subscriber, TopicRequest } from './topics.ts'

/** Makes the news of a topic wait for the lists and descriptions that would undo them (protocol.md 6.2). */
export class NewsHolds {
  readonly #proxies: Pick<Proxies, 'get'>
  readonly #timers: Timers
  /** Each ends a hold. */
  readonly #ends = new WeakMap<TopicRequest, (() => void)[]>()

  constructor(proxies: Pick<Proxies, 'get'>, timers: Timers) {
    this.#proxies = proxies
    this.#timers = timers
  }

  /** The request leaves. Its answer may wait at the owner behind that to an earlier change, and later news do not. */
  asked(from: Subscriber, request: TopicRequest): void {
    const { topic, command } = request
    const isUndoing = queryIn(command)?.what.some((word) => word === 'sub' || word === 'desc')
    const isAttached = this.#proxies.get(topic)?.sessions.get(from.sid)?.live
    if (isUndoing === true && isAttached === true && kindOf(topic) !== 'me')
      this.#hold(from, request)
  }

  /** These parts are still to be written. */
  answered(from: Subscriber, request: TopicRequest, parts: readonly ReplyPart[]): void {
    if (mayUndoNews(parts, searchOf(request.command))) this.#hold(from, request)
    else this.end(request)
  }

  /** The answer is written, or there is none. */
  end(request: TopicRequest): void {
    for (const end of this.#ends.get(request)?.splice(0) ?? []) end()
  }

  #hold({ sid }: Subscriber, request: TopicRequest): void {
    const end = this.#proxies.get(request.topic)?.sessions.get(sid)?.holdNews(this.#timers)
    if (end !== undefined) this.#ends.set(request, [...(this.#ends.get(request) ?? []), end])
  }
}

/** Messages undo no news, whether history or a search brings them. */
export function mayUndoNews(parts: readonly ReplyPart[], search: GetQuery['data']): boolean {
  return parts.some(({ kind }) => kind === 'meta' || (kind === 'list' && search === undefined))
}

export function queryIn(command: Command): GetQuery | undefined {
  if (command.kind === 'sub') return command.get
  return command.kind === 'get' ? command.query : undefined
}

export function searchOf(command: Command): GetQuery['data'] {
  const data = command.kind === 'get' ? command.query.data : undefined
  return data?.search === undefined && data?.time === undefined ? undefined : data
}
