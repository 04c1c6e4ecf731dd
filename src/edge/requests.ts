import type { EntityRequest } from '../chat/ask.ts'
import { verbs } from '../chat/verbs.ts'
import type { Claims, Command, UserCards, SessionId } from '../chat/command.ts'
import type { ReplyPart } from '../chat/outcome.ts'
import type { CtrlPart } from '../chat/replies.ts'
import { errors } from '../errors.ts'
import type { ErrorCode } from '../errors.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { limits } from '../limits.ts'
import type { Clock, Logger } from '../ports.ts'
import { addressee, madeAddressee, payerOf, principalOf, resumed } from './addressee.ts'
import { Answering } from './answering.ts'
import type { AnsweringDeps } from './answering.ts'
import type { Attachment } from './attachment.ts'
import type { Calls, OwnerCaller } from './calls.ts'
import { approaches, Cards, withBareCards, withColumnsOfCard } from './cards.ts'
import type { AskEntity } from './cards.ts'
import type { AnswerMessage } from '../wire/topic-messages.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import { claimAlias } from './claim-alias.ts'
import { changedMember } from './crossed-rights.ts'
import type { IsDeleted } from './heard-deletions.ts'
import type { KeptPages } from './kept-pages.ts'
import { NewsHolds, queryIn, searchOf } from './news-holds.ts'
import { awaitOwnNews } from './own-news.ts'
import type { Proxies } from './proxies.ts'
import { AwaitedPage, pageOf } from './reads.ts'
import { errorMessage, replyMessage } from './render.ts'
import type { EndCommand, Subscriber, TopicRequest } from './topics.ts'
import { changeWork, work } from './work-debts.ts'
import type { WorkDebts } from './work-debts.ts'

interface RequestsDeps extends Omit<AnsweringDeps, 'cards'> {
  readonly proxies: Proxies
  /** For what answers show. Commands must not take somebody who cannot be read for nobody. */
  readonly askIfReadable: AskEntity
  readonly logger: Logger
}

/** Sends requests of sessions to the owners of their topics, and writes the answers. */
export class Requests {
  readonly #count: number
  readonly #calls: Calls
  readonly #proxies: Proxies
  readonly #ask: AskEntity
  readonly #cards: Cards
  readonly #answering: Answering
  readonly #clock: Clock
  readonly #holds: NewsHolds
  readonly #logger: Logger
  readonly #debts: WorkDebts
  readonly #pages: KeptPages

  constructor(deps: RequestsDeps) {
    this.#count = deps.partitions
    this.#calls = deps.calls
    this.#proxies = deps.proxies
    this.#ask = deps.ask
    this.#cards = new Cards(deps.ask)
    const ask = deps.askIfReadable
    this.#answering = new Answering({ ...deps, ask, cards: new Cards(ask) })
    this.#clock = deps.clock
    this.#holds = new NewsHolds(deps.proxies, deps.timers)
    this.#logger = deps.logger
    this.#debts = deps.debts
    this.#pages = deps.pages
  }

  forget(sid: SessionId): void {
    this.#answering.forget(sid)
  }

  /** The session can take more: its long answers go on. */
  eased(sid: SessionId): void {
    this.#answering.eased(sid)
  }

  /**
   * `place`: for a `{sub}`, the attachment that is about to begin; for all others, whether the
   * session is attached. `until`: the deadline, monotonic ms, however many calls the request takes.
   * `isDoubted`: the request was sent before with fewer facts, and nobody knows its outcome.
   */
  command(
    from: Subscriber,
    request: TopicRequest,
    command: Command,
    place: Attachment | boolean,
    done: EndCommand,
    until = this.#clock.monotonic() + limits.requestDeadlineMs,
    isDoubted = false,
  ): void {
    let awaited: AwaitedPage | null = null
    const isDeleted = this.#deletedFromNow(from, request)
    const change = awaitOwnNews(this.#proxies, from, request)
    this.#holds.asked(from, request)
    const partition = partitionOf(request.topic, this.#count)
    const caller: OwnerCaller = {
      subject: subjectOf(from, request.topic, command),
      make: (call, isDoubtful, term) => [
        topicKinds.request,
        call,
        request.topic,
        actorOf(from, request, place === true || awaited !== null),
        awaited?.command ?? marked(withBareCards(command), isDoubtful || isDoubted),
        limits.historyPageBytes,
        term,
      ],
      answered: (m, _isLast, isDoubtful) => {
        const doubt = isDoubtful || isDoubted
        if (m[0] === topicKinds.page) {
          if (awaited === null) return 'more' // its answer was lost with a link, and comes again
          awaited.take(pageOf(m), payerOf(from), this.#debts.waitingOf(payerOf(from)))
          return 'done'
        }
        if (m[0] !== topicKinds.answer) return 'more'
        change?.settle(false)
        if (isSilent(command)) {
          this.#charge(from, command, m)
          done()
          return 'done'
        }
        const history = m[3].find((part) => part.kind === 'history')
        if (awaited !== null) {
          if (history !== undefined) return 'more'
          awaited.take(undefined)
          return 'done'
        }
        if (m[6] !== null && !('facts' in command)) {
          change?.end(false)
          this.#withFacts(from, request, command, place, m[6], done, until, doubt)
          return 'done'
        }
        if (m[7] !== null && !isClaimed(command, m[7])) {
          change?.end(false)
          this.#withClaims(from, request, command, place, m[7], done, until, doubt)
          return 'done'
        }
        const isDenied = isNoMember(command, m)
        if (isDenied || (doubt && isUnknown(command, m))) {
          this.#unanswered(from, request, place, isDenied ? 'denied' : 'no-answer', done)
          return 'done'
        }
        if (history !== undefined) awaited = new AwaitedPage(history, isDeleted, this.#pages)
        // Apps believe what comes last, and ask only for deletions behind the highest number that they know.
        if (change !== undefined || command.kind === 'sub') from.sendKept?.()
        this.#answered(from, request, place, withColumnsOfCard(command, m), awaited, done, until)
        change?.end(m[3].some((part) => part.kind === 'ctrl' && part.code === 200))
        return history === undefined ? 'done' : 'more'
      },
      failed: (why) => {
        if (awaited !== null) return awaited.take(undefined)
        change?.settle(!errors[why].definite)
        change?.end(!errors[why].definite)
        this.#unanswered(from, request, place, truly(why, command, isDoubted), done)
      },
    }
    const repeat = 'key' in command ? 'again' : verbs[command.kind].repeat
    this.#calls.begin(partition, caller, until - this.#clock.monotonic(), repeat, payerOf(from))
  }

  /** Undefined if the request brings no messages. */
  #deletedFromNow({ sid }: Subscriber, { topic, command }: TopicRequest): IsDeleted | undefined {
    if (command.kind !== 'get' && command.kind !== 'sub') return undefined
    return this.#proxies.get(topic)?.sessions.get(sid)?.deletedFromNow(topic)
  }

  #unanswered(
    from: Subscriber,
    request: TopicRequest,
    place: Attachment | boolean,
    why: ErrorCode,
    done: EndCommand,
  ): void {
    this.#notEntered(from, request, place)
    this.fail(from, request, why)
    this.#holds.end(request)
    done(why)
  }

  #withFacts(
    from: Subscriber,
    request: TopicRequest,
    command: Command,
    place: Attachment | boolean,
    users: readonly UserId[],
    done: EndCommand,
    until: number,
    doubt: boolean,
  ): void {
    if (approaches(command) && from.mayApproach?.() === false) {
      return this.#unanswered(from, request, place, 'rate-limited', done)
    }
    const cards =
      command.kind === 'set'
        ? this.#cards.invited(users, from.uid, payerOf(from), until)
        : this.#cards.facts(users, payerOf(from), until)
    cards.then(
      (facts: UserCards | undefined) => {
        if (facts !== undefined) {
          const completed = { ...command, facts } as Command
          return this.command(from, request, completed, place, done, until, doubt)
        }
        this.#unanswered(from, request, place, truly('no-owner', command, doubt), done)
      },
      (error: unknown) => this.#logger.error({ error: String(error) }, 'cards could not be asked'),
    )
  }

  /** Claims unique tags at the partitions of their names before the topic takes them. */
  #withClaims(
    from: Subscriber,
    request: TopicRequest,
    command: Command,
    place: Attachment | boolean,
    claims: Claims,
    done: EndCommand,
    until: number,
    doubt: boolean,
  ): void {
    const { tags, epoch } = claims
    const ask = (entity: string, it: EntityRequest) => this.#ask(entity, it, until, payerOf(from))
    Promise.all(tags.map((tag) => claimAlias(ask, tag, request.topic, epoch))).then(
      (answers) => {
        const claimed: Claims = { tags: tags.filter((_, i) => answers[i]), epoch }
        if (!answers.includes(undefined)) {
          const completed = { ...command, claimed } as Command
          return this.command(from, request, completed, place, done, until, doubt)
        }
        // A requested name may have been claimed by now.
        this.#unanswered(from, request, place, 'no-answer', done)
      },
      (error: unknown) => this.#logger.error({ error: String(error) }, 'names could not be asked'),
    )
  }

  #answered(
    from: Subscriber,
    request: TopicRequest,
    place: Attachment | boolean,
    answer: AnswerMessage,
    awaited: AwaitedPage | null,
    done: () => void,
    until: number,
  ): void {
    const write = (): void => this.#write(from, request, place, answer, awaited, done, until)
    const attach = answer[4]
    this.#charge(from, request.command, answer)
    if (attach !== null) this.#proxies.granted(request, from.uid, attach)
    if (attach === null || kindOf(request.topic) !== 'me') write()
    else this.#proxies.watch(from, attach, answer[2], until, write)
  }

  /** For the work that the owner has counted. */
  #charge(from: Subscriber, { kind }: Command, answer: AnswerMessage): void {
    const { 8: outboxMessages = 0, 9: deliveries = 0, 10: tookMs = 0 } = answer
    const ms = changeWork(kind, outboxMessages) + deliveries * work.delivery + tookMs
    this.#debts.charge(payerOf(from), ms)
  }

  #write(
    from: Subscriber,
    request: TopicRequest,
    place: Attachment | boolean,
    [, , ts, answered, attach, detach]: AnswerMessage,
    awaited: AwaitedPage | null,
    done: () => void,
    until: number,
  ): void {
    if (place === true && isSearchUnknown(request, answered)) {
      this.fail(from, request, 'not-implemented')
      return done()
    }
    const { to, parts } = madeAddressee(
      from,
      request,
      resumed(request, answered, attach),
      attach?.[3] === true,
    )
    this.#answering.came(from.sid, request.topic, parts)
    const rest = this.#answering.writeNow(from, to, ts, parts)
    this.#holds.answered(from, request, rest)
    if (attach === null) this.#notEntered(from, request, place)
    else if (typeof place === 'object') this.#proxies.entered(from, request, place, attach, ts)
    if (detach) this.#proxies.expelled(from.sid, request.topic)
    if (rest.length === 0) return done()
    // Later requests need not wait for the lists of a `{sub}`, unless too many answers are open.
    const isAnswered = request.command.kind === 'sub'
    const isEarly = isAnswered && !this.#answering.isCrowded(from.sid)
    // But a session that ends when all is answered must wait for them.
    const written = isEarly ? from.begin?.(false, false) : done
    if (isEarly) done()
    const { topic, asChan } = request
    const reader = { topic, partition: partitionOf(topic, this.#count), asChan, subscriber: from }
    const search = searchOf(request.command)
    const { react, onePage } = queryIn(request.command) ?? {}
    const isDeleted = awaited?.isDeleted
    this.#answering
      .writeRest(
        { reader, to, ts, until, isAnswered, search, react, onePage, isDeleted },
        rest,
        () => awaited?.handOver() ?? nothing,
      )
      .catch((error: unknown) => {
        this.#logger.error({ error: String(error) }, 'an answer could not be written')
        this.fail(from, request, 'internal')
      })
      .finally(() => {
        void awaited?.handOver()
        this.#holds.end(request)
        written?.()
      })
  }

  #notEntered(from: Subscriber, { topic }: TopicRequest, place: Attachment | boolean): void {
    if (typeof place === 'object') this.#proxies.notEntered(from, topic, place)
  }

  fail(from: Subscriber, request: TopicRequest, why: ErrorCode): void {
    if (isSilent(request.command)) return
    from.deliver(errorMessage(addressee(from, request), why, this.#clock.now()))
  }

  say(from: Subscriber, request: TopicRequest, reply: CtrlPart, done: () => void): void {
    from.deliver(replyMessage(addressee(from, request), reply, this.#clock.now()))
    done()
  }
}

function actorOf(from: Subscriber, { asChan }: TopicRequest, isAttached: boolean) {
  return [from.uid, from.level, from.sid, asChan, isAttached, principalOf(from)] as const
}

/** Changes of different members may change places: an app invites many at once. */
function subjectOf({ sid, uid }: Subscriber, topic: string, command: Command): string | undefined {
  const isOwn = command.kind === 'sub' && command.mode !== undefined
  const member = isOwn ? uid : changedMember(command, uid)
  return command.kind === 'set' || member ? `${sid} ${topic} ${member ?? ''}` : undefined
}

function marked(command: Command, isDoubtful: boolean): Command {
  const isMarked = isDoubtful && verbs[command.kind].repeat === 'marked'
  return isMarked ? ({ ...command, again: true } as Command) : command
}

/**
 * After a doubtful attempt most refusals say nothing about that attempt. But what is wrong with the
 * request itself was wrong with it then, too.
 */
function isUnknown({ kind }: Command, [, , , parts]: AnswerMessage): boolean {
  const first = parts[0]
  if (verbs[kind].repeat !== 'marked' || first?.kind !== 'ctrl') return false
  return first.code >= 300 && first.code !== 400 && first.code !== 413
}

/** Owners answer `again` of somebody who is not in with "unknown". If no attempt could change anything, that is a plain no. */
function isNoMember(command: Command, [, , , [first]]: AnswerMessage): boolean {
  const attachOnly = command.kind === 'sub' && command.attachOnly === true
  return attachOnly && first?.kind === 'ctrl' && first.error === 'no-answer'
}

/** An owner of version 0.1.0 does not know what a search in `me` is, and denies it. */
function isSearchUnknown({ topic, command }: TopicRequest, [part]: readonly ReplyPart[]): boolean {
  const isSearch = kindOf(topic) === 'me' && searchOf(command)?.search !== undefined
  return isSearch && part?.kind === 'ctrl' && part.code === 403
}

/** True if the sender gets no answer, whatever happens. */
function isSilent({ kind }: Command): boolean {
  return verbs[kind].answeredBy === 'nobody'
}

/** True if the tags were claimed for this command. The holder's epoch must not have changed. */
function isClaimed(command: Command, { epoch }: Claims): boolean {
  return 'claimed' in command && command.claimed?.epoch === epoch
}

/** Returns `why`, unless something may have been carried out: an earlier attempt, or the claim of names, which everybody can see. */
function truly(why: ErrorCode, command: Command, isDoubted: boolean): ErrorCode {
  const hasNames = 'claimed' in command && (command.claimed?.tags.length ?? 0) > 0
  return isDoubted || hasNames ? 'no-answer' : why
}

const nothing = Promise.resolve(undefined)
