import { deletedBy } from './deletions.ts'
import { guarded } from './guarded.ts'
import type { LiveSession } from './live-session.ts'
import {
  isFinal,
  notSent,
  outcomeOf,
  unfit,
  type CallOutcome,
  type FailOutcome,
} from './outcome.ts'
import type { Ctrl, Data, Meta, RequestVerb, ServerObject } from './protocol.ts'
import { longTimeoutMs, type RequestAnswer } from './requests.ts'
import type { Subscription, TopicHandlers } from './subscription.ts'
import type { ClientDeps } from './client-deps.ts'

/**
 * Keeps every subscription attached and complete: attaches again after a reconnect, and fetches
 * what was missed. Several parts of a program may read the same topic, each from a place of its own:
 * every one asks the server to go on from there, and passes over what it has.
 */
export class Feeds {
  readonly #session: LiveSession
  readonly #deps: ClientDeps
  readonly #subscriptions = new Map<string, Set<Subscription>>()

  constructor(session: LiveSession, deps: ClientDeps) {
    this.#session = session
    this.#deps = deps
  }

  /** Those who read the topic now. */
  of(topic: string): readonly Subscription[] {
    return [...(this.#subscriptions.get(topic) ?? [])]
  }

  /** Attaches for the first time. If the outcome is not ok, the subscription is over. */
  open(subscription: Subscription, done: (outcome: CallOutcome) => void): void {
    if (!Number.isSafeInteger(subscription.lastSeq))
      return done(unfit('since must be a whole number'))
    this.#add(subscription)
    subscription.wentOn = () => this.#fetch(subscription)
    this.#attach(subscription, (outcome) => {
      if (outcome.kind !== 'ok') this.drop(subscription)
      done(outcome)
    })
  }

  /** Ends the subscription here. The server does not hear of it. */
  drop(subscription: Subscription): void {
    this.#remove(subscription)
    subscription.dropped()
  }

  close(): void {
    for (const subscription of this.#all()) this.drop(subscription)
  }

  /** Drops it and tells its reader, unless it is over already. */
  end(subscription: Subscription, why: CallOutcome): void {
    if (!this.#isOpen(subscription)) return
    this.drop(subscription)
    guarded(() => subscription.handlers.ended?.(why))
  }

  /** There is a new connection: attach everything again. */
  ready(): void {
    for (const subscription of this.#all()) this.#reattach(subscription)
  }

  /** As after a reconnect, for readers who have missed something. */
  attachAgain(topic: string): void {
    for (const subscription of this.of(topic)) this.#attachAnew(subscription)
  }

  lost(): void {
    for (const subscription of this.#all()) subscription.putOut()
  }

  /**
   * Until a topic is attached again, the node answers as to a stranger: it refuses, leaves out what members see, or says 304 and
   * changes nothing (protocol.md 5.6). The program gets a failure that passes in the place of such an answer. If it has
   * not subscribed at all, a refusal says so.
   */
  ifAttached(verb: RequestVerb, topic: string, answer: RequestAnswer): RequestAnswer {
    const readers = this.of(topic)
    const { code, text } = answer.outcome
    const isRefused = text === 'must attach first' && readers.length > 0
    // Nodes up to 0.4.3 detach from a deleted topic without a word. The next attach ends this refusal, or the subscription.
    if (isRefused && readers[0]!.isAttached) this.attachAgain(topic)
    const isOut = readers.some((it) => it.isOut) && !readers.some((it) => it.isAttached)
    const mayDiffer =
      (verb === 'get' || verb === 'set') &&
      (code === 403 || code === 304 || answer.metas.length > 0)
    if (isRefused || (isOut && mayDiffer))
      return { outcome: notSent('not attached yet'), metas: [] }
    if (verb !== 'get' || readers.length > 0 || code !== 403) return answer
    const params = {
      cure: 'subscribe to the topic first',
      ...(answer.outcome as FailOutcome).params,
    }
    return { ...answer, outcome: outcomeOf({ code, text, params }) }
  }

  object(object: ServerObject): void {
    const { ctrl, data, meta, pres, info } = object
    if (data !== undefined) this.#arrived(data)
    if (ctrl !== undefined) this.#evicted(ctrl)
    const isDeleted = deletedBy(object)
    if (isDeleted) for (const reader of this.of((pres ?? meta)!.topic)) reader.forget(isDeleted)
    if (meta !== undefined) this.#takeMeta(meta)
    if (info !== undefined)
      for (const reader of this.of(info.topic)) this.#tell(reader, (it) => it.info?.(info))
    for (const reader of this.of(withOtherRights(object, this.#session.user) ?? ''))
      this.#tell(reader, (it) => it.rights?.())
    if (pres === undefined) return
    // On nodes up to 0.4.3 a deleted topic tells only `me`. The notice may be old, so an attach decides.
    if (pres.what === 'gone') this.attachAgain(pres.src!)
    for (const subscription of this.of(pres.topic)) {
      this.#tell(subscription, (it) => it.pres?.(pres))
      if (pres.what === 'term') this.#comeBack(subscription)
    }
  }

  #all(): readonly Subscription[] {
    return [...this.#subscriptions.values()].flatMap((readers) => [...readers])
  }

  #add(subscription: Subscription): void {
    const { topic } = subscription
    const readers = this.#subscriptions.get(topic) ?? new Set()
    this.#subscriptions.set(topic, readers.add(subscription))
  }

  #remove(subscription: Subscription): void {
    const readers = this.#subscriptions.get(subscription.topic)
    readers?.delete(subscription)
    if (readers?.size === 0) this.#subscriptions.delete(subscription.topic)
  }

  /** The handler that was called before may have ended this subscription. */
  #tell(subscription: Subscription, call: (handlers: TopicHandlers) => void): void {
    if (this.#isOpen(subscription)) guarded(() => call(subscription.handlers))
  }

  #isOpen(subscription: Subscription): boolean {
    return this.#subscriptions.get(subscription.topic)?.has(subscription) === true
  }

  /**
   * Attaches. If the cursor has a place, the server goes on from there. Otherwise the subscription begins behind
   * the topic's latest seq, and from then on nothing can be missed. A server that knows no cursors
   * answers without `params.seq`; its description tells the seq, a moment later.
   */
  #attach(subscription: Subscription, done: (outcome: CallOutcome) => void): void {
    const { topic, handlers, place, wasAttached } = subscription
    // Only the first time is the user's doing. A later one must not undo a block, a removal or another change since.
    const body = {
      topic: subscription.visited ?? topic,
      set: wasAttached ? undefined : handlers.set,
    }
    const extra = { cursor: place ?? beyondAll, ...(wasAttached && { attachOnly: true }) }
    subscription.isAttaching = true
    this.#session.request(
      'sub',
      body,
      { extra, ...(wasAttached && { timeoutMs: longTimeoutMs }) },
      ({ outcome }) => {
        subscription.isAttaching = false
        // `use other`: nothing is attached. A member has used the name by which readers know a channel.
        if (outcome.kind === 'ok' && outcome.code === 303) return done({ ...outcome, kind: 'fail' })
        if (outcome.kind !== 'ok' || !this.#isOpen(subscription)) {
          done(outcome)
          return
        }
        this.#rename(subscription, outcome.topic ?? topic)
        subscription.isAttached = true
        subscription.isOut = false
        const { seq } = outcome.params
        subscription.isResumed = typeof seq === 'number'
        if (place !== null && typeof seq === 'number') {
          subscription.resumed(seq, place)
          subscription.wasAttached = true
          this.#tell(subscription, (it) => it.attached?.(outcome))
          return done(outcome)
        }
        if (typeof seq === 'number') subscription.learnSeq(seq)
        this.#learnSeq(subscription, (known) => {
          if (known) {
            subscription.wasAttached = true
            this.#tell(subscription, (it) => it.attached?.(outcome))
            this.#fetch(subscription)
          }
          // One that has ended meanwhile needs no seq.
          const isSettled = known || !this.#isOpen(subscription)
          done(isSettled ? outcome : { kind: 'unknown', code: outcome.code, text: 'seq not known' })
        })
      },
    )
  }

  #reattach(subscription: Subscription, pauseMs?: number): void {
    // One that was never attached still has its first request under way, and that decides.
    if (!subscription.wasAttached || subscription.isAttached || subscription.isAttaching) return
    this.#attach(subscription, (outcome) => {
      if (outcome.kind === 'ok') return
      if (isFinal(outcome)) this.end(subscription, outcome)
      else this.#later(subscription, (next) => this.#reattach(subscription, next), pauseMs)
    })
  }

  #learnSeq(subscription: Subscription, done: (known: boolean) => void): void {
    const { topic } = subscription
    this.#session.request('get', { topic, what: 'desc' }, {}, ({ outcome, metas }) => {
      // If the node was shutting down, another one has answered, where nothing is attached.
      const known = outcome.kind === 'ok' && subscription.isAttached
      // A user without the right to read gets no seq, and has nothing to miss.
      if (known) subscription.learnSeq(metas[0]?.desc?.seq ?? 0)
      done(known)
    })
  }

  #takeMeta(meta: Meta): void {
    for (const subscription of this.of(meta.topic)) {
      // A `{meta}` without an id answers nothing: the server sends from a cursor, and says what is
      // deleted.
      if (meta.id === undefined) {
        for (const { low, hi } of meta.del?.delseq ?? []) subscription.deleted(low, hi ?? low + 1)
      }
      this.#tell(subscription, (it) => it.meta?.(meta))
    }
  }

  #arrived(data: Data): void {
    for (const subscription of this.of(data.topic)) {
      subscription.arrived(data)
      this.#fetch(subscription)
    }
  }

  /** Asks history for the next hole, unless there is none or a fetch is under way. */
  #fetch(subscription: Subscription, pauseMs?: number): void {
    const span = subscription.nextFetch()
    if (span === null) return
    const { topic } = subscription
    const query = { topic, what: 'data', data: { ...span, limit: span.before - span.since } }
    this.#session.request('get', query, { timeoutMs: longTimeoutMs }, ({ outcome }) => {
      // If it was detached meanwhile, the next attach shows whether it can go on.
      if (!subscription.fetched(span, outcome.kind === 'ok')) return
      if (outcome.kind === 'ok') this.#fetch(subscription)
      // Without R it waits like any other stream from a cursor.
      else if (outcome.code === 403 && subscription.isResumed) this.#attachAnew(subscription)
      else if (isFinal(outcome)) this.end(subscription, outcome)
      else this.#later(subscription, (next) => this.#fetch(subscription, next), pauseMs)
    })
  }

  #evicted(ctrl: Ctrl): void {
    if (ctrl.code !== 205 || ctrl.topic === undefined || ctrl.id !== undefined) return
    for (const subscription of this.of(ctrl.topic)) {
      // A reader is also evicted to become a member. An attach tells that from a removal.
      if (ctrl.params?.['unsub'] !== true || ctrl.topic.startsWith('chn'))
        this.#comeBack(subscription)
      else this.end(subscription, outcomeOf(ctrl))
    }
  }

  /** The node has detached the session. */
  #comeBack(subscription: Subscription): void {
    subscription.putOut()
    this.#attachAnew(subscription)
  }

  #attachAnew(subscription: Subscription): void {
    subscription.detached()
    this.#later(subscription, () => {
      subscription.detached() // an attach that was under way may have ended meanwhile, and is too old to decide
      this.#reattach(subscription)
    })
  }

  /**
   * Tries again after a pause, unless the subscription is over by then or a reconnect attaches it
   * anyway. `again` gets the pause for the time after.
   */
  #later(subscription: Subscription, again: (nextMs: number) => void, pauseMs = retryMs): void {
    this.#deps.timers.after(pauseMs, () => {
      if (this.#isOpen(subscription) && this.#session.state === 'ready')
        again(Math.min(2 * pauseMs, maxRetryMs))
    })
  }

  #rename(subscription: Subscription, topic: string): void {
    if (topic === subscription.topic) return
    this.#remove(subscription)
    subscription.topic = topic
    this.#add(subscription)
  }
}

/** The topic in which the user has other rights now. The session that has changed them learns it only from its answer, however late. */
function withOtherRights({ ctrl, pres }: ServerObject, user: string | null): string | undefined {
  if (pres?.what === 'acs' && (!pres.src || pres.src === user)) return pres.topic
  return ctrl?.params?.['acs'] && !ctrl.params['user'] ? ctrl.topic : undefined
}

/** Pause before repeating a request that the server could not answer, ms. It doubles with each failure. */
const retryMs = 200
const maxRetryMs = 3_200

/** A cursor for which the server sends only new messages, and says behind which seq they begin. */
const beyondAll = 2 ** 53 - 1
