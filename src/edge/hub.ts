import type { EntityResponse, EntityRequest } from '../chat/ask.ts'
import type { SessionId } from '../chat/command.ts'
import { replies } from '../chat/replies.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { numberFloor } from '../ids/number-floor.ts'
import { kindOf, meTopic } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { MemoryShare } from '../limits.ts'
import type { OutboxMessage } from '../chat/outcome.ts'
import type { Logger } from '../ports.ts'
import type { Term } from '../raft/entry.ts'
import type { Attachment } from './attachment.ts'
import { KeptPages } from './kept-pages.ts'
import { LargeEvents } from './large-events.ts'
import { Calls } from './calls.ts'
import type { CallsDeps } from './calls.ts'
import type { AskEntity } from './cards.ts'
import type { EdgeMessage, LoginTuple, Post } from '../wire/topic-messages.ts'
import { expand, topicKinds } from '../wire/topic-messages.ts'
import type { Distance } from './distance.ts'
import { EntityCalls } from './entity-calls.ts'
import { GroupCounts } from './group-counts.ts'
import type { HeapRoom } from './heap-room.ts'
import { Inspection } from './inspection.ts'
import { ListRows } from './list-rows.ts'
import { Logins } from './logins.ts'
import { noteSpeaker } from './lost-signals.ts'
import type { SpanSlot } from './outgoing-publish.ts'
import { Pressure } from './pressure.ts'
import type { PressureDeps, Strain } from './pressure.ts'
import { Proxies } from './proxies.ts'
import { Publishes } from './publishes.ts'
import { Requests } from './requests.ts'
import { Searches } from './search.ts'
import type { Principal, Subscriber, TopicRequest, Topics, Unanswered } from './topics.ts'
import { withMissed } from './with-missed.ts'
import { WorkDebts, work } from './work-debts.ts'

/**
 * The edge of a node: sends requests of its sessions to the owners of their topics, and passes the
 * streams of the owners to the sessions. Edge and owner only exchange messages, so it makes no
 * difference whether both are on the same node.
 */
export class Hub implements Topics {
  readonly debts: WorkDebts
  readonly #self: NodeIndex
  readonly #calls: Calls
  readonly #entities: EntityCalls
  readonly #pressure: Pressure
  readonly #proxies: Proxies
  readonly #publishes: Publishes
  readonly #requests: Requests
  readonly #search: Searches
  readonly #logins: Logins
  readonly #groupCounts: GroupCounts
  readonly inspection: Inspection

  constructor(
    deps: Omit<PressureDeps & CallsDeps, 'tell' | 'floor'> & {
      self: NodeIndex
      bootId: number
      partitions: number
      loginLeaseMs: number
      distance: Distance
      /** See Answering. Pages that wait for their turn have half as much, and so have backlogs. */
      longAnswerBytes?: number
      heapRoom?: HeapRoom
      tracing?: SpanSlot
      post: Post
      nodes(): Iterable<NodeIndex> // the other members
      logger: Logger
    },
  ) {
    this.#self = deps.self
    const tell = ({ isLate, isWaitedFor }: Strain, isHeavy: boolean): void => {
      for (const node of deps.nodes())
        deps.post(node, [topicKinds.strain, isLate, isWaitedFor, isHeavy])
    }
    this.#pressure = new Pressure({ ...deps, tell })
    const debts = new WorkDebts({ ...deps, pressure: this.#pressure })
    this.debts = debts
    const calls = new Calls({ ...deps, floor: numberFloor(deps.bootId) })
    this.#calls = calls
    const entities = new EntityCalls({ ...deps, calls, debts })
    this.#entities = entities
    const ask: AskEntity = (...question) => entities.ask(...question)
    const askIfReadable: AskEntity = (...question) => this.askIfReadable(...question)
    const { partitions, clock, timers, metrics } = deps
    const share = (name: string, help: string): MemoryShare =>
      new MemoryShare((deps.longAnswerBytes ?? Infinity) / 2, metrics.gauge(name, help))
    const backlogs = new LargeEvents(
      share(
        'backlog_bytes',
        'Large messages and notes that wait while missed messages are fetched',
      ),
    )
    this.#proxies = new Proxies({ ...deps, calls, ask, backlogs, debts })
    const order: typeof this.order = (...request) => entities.order(...request)
    this.#publishes = new Publishes({ ...deps, calls, order, debts })
    const proxies = this.#proxies
    const pages = new KeptPages(
      share('kept_page_bytes', 'Pages of history that wait for their turn, and long search texts'),
    )
    const shared = { ...deps, calls, proxies, ask, askIfReadable, debts, pages }
    const rows = new ListRows(shared)
    this.#requests = new Requests({ ...shared, rows })
    this.#search = new Searches({
      ...shared,
      rows,
      pass: (...request) => this.request(...request),
      isAttached: (sid, topic) => this.isAttached(sid, topic),
    })
    this.#groupCounts = new GroupCounts(ask, clock)
    this.inspection = new Inspection(partitions, calls, deps.distance)
    this.#logins = new Logins({
      partitions,
      leaseMs: deps.loginLeaseMs,
      ask: order,
      clock,
      timers,
      metrics,
    })
  }

  close(): void {
    this.#logins.close()
    this.debts.close()
    this.#pressure.close()
    this.#calls.close()
  }

  /** The number of topics that sessions of this node read. */
  get topics(): number {
    return this.#proxies.size
  }

  /** Their sessions and watchers together. */
  countListeners(): number {
    let count = 0
    for (const { sessions, watchers } of this.#proxies.all()) count += sessions.size + watchers.size
    return count
  }

  ownerOf(partition: GroupId): NodeIndex {
    return this.#calls.ownerOf(partition)
  }

  termOf(partition: GroupId): Term {
    return this.#calls.termOf(partition)
  }

  // --- sessions ---

  request(from: Subscriber, request: TopicRequest, done: () => void): void {
    const { command, topic } = request
    if (command.kind === 'pub') this.debts.charge(from.uid, work.publish)
    if (!this.#logins.isSure(from.principal.sid)) {
      if (command.kind === 'pub') this.#publishes.fail(from, request, 'no-owner')
      else this.#requests.fail(from, request, 'no-owner')
      return done()
    }
    if (kindOf(topic) === 'fnd' && this.#search.takes(request)) {
      return this.#search.request(from, request, done)
    }
    const proxy = this.#proxies.get(topic)
    const attachment = proxy?.sessions.get(from.sid)
    const attached = attachment?.live === true
    noteSpeaker(proxy, from, command)
    this.#proxies.acts(from)
    if (command.kind === 'pub') {
      return this.#publishes.publish(from, request, command, attached && attachment, done)
    }
    this.#publishes.behind(from, request, done, this.#command.bind(this, from, request, done))
  }

  #command(from: Subscriber, request: TopicRequest, done: () => void, until?: number): void {
    const { command, topic } = request
    const attachment = this.#proxies.get(topic)?.sessions.get(from.sid)
    const attached = attachment?.live === true
    if (command.kind === 'leave' && !command.unsub) {
      if (kindOf(topic) === 'fnd') this.#search.forget(from.sid)
      if (attachment !== undefined) this.#proxies.depart(from.sid, topic)
      return this.#requests.say(from, request, attached ? replies.ok : replies.notJoined, done)
    }
    if (command.kind === 'sub') {
      // Only the owner knows for certain whether the session is attached: it may be about to detach it.
      const entering = this.#proxies.arrive(from, request)
      if ('code' in entering) return this.#requests.say(from, request, entering, done)
      const me = this.#proxies.get(meTopic(from.uid))?.sessions.get(from.sid)
      const whole = withMissed(me?.invited, topic, command)
      const marked = from.isBackground ? { ...whole, background: true } : whole
      return this.#groupCounts.check(from, topic, marked, (checked, withCard) =>
        this.#requests.command(from, request, checked, entering, done, until ?? withCard),
      )
    }
    const ended = attached ? this.#publishes.ahead(from, request, done) : done
    this.#requests.command(from, request, command, attached, ended, until)
  }

  act(from: Subscriber, request: TopicRequest, done: () => void): void {
    const { command } = request
    if (command.kind === 'pub') return this.#publishes.publish(from, request, command, true, done)
    this.#requests.command(from, request, command, true, done)
  }

  eased(sid: SessionId): void {
    this.#proxies.eased(sid)
    this.#requests.eased(sid)
  }

  loggedIn(principal: Principal): boolean {
    return this.#logins.begin(principal)
  }

  isSure(sid: SessionId): boolean {
    return this.#logins.isSure(sid)
  }

  loginsWithoutLease(): Iterator<LoginTuple> {
    return this.#logins.withoutLease()
  }

  isRevoked(uid: UserId, serial: number, sid: SessionId): boolean {
    return this.#logins.isVoid(uid, serial, sid)
  }

  forget(sid: SessionId): void {
    this.#logins.end(sid)
    this.#search.forget(sid)
    this.#publishes.forget(sid) // first: the owner gets what was held before it hears that the session has gone
    this.#proxies.forget(sid)
    this.#requests.forget(sid)
  }

  /** The sessions of this node that are attached to the topic now, and have the rights `needs`. */
  attachedTo(topic: TopicName, needs = 0): readonly Attachment[] {
    return this.#proxies.attachedTo(topic, needs)
  }

  /** Every topic that sessions of this node read, with their number. */
  attachedCounts(): (readonly [TopicName, number])[] {
    return [...this.#proxies.all()].map(({ name }) => [name, this.attachedTo(name).length])
  }

  isAttached(sid: SessionId, topic: TopicName): boolean {
    return this.#proxies.isAttached(sid, topic)
  }

  isInChannel(sid: SessionId, topic: TopicName): boolean {
    return this.#proxies.isInChannel(sid, topic)
  }

  ask(entity: string, ask: EntityRequest, until?: number): Promise<EntityResponse | undefined> {
    return this.#entities.ask(entity, ask, until)
  }

  order(entity: string, ask: EntityRequest, until?: number): Promise<EntityResponse | Unanswered> {
    return this.#entities.order(entity, ask, until)
  }

  /** As `ask`, for one of many: null also if the entity cannot be read. */
  askIfReadable(...question: Parameters<AskEntity>): ReturnType<AskEntity> {
    return this.#entities.askIfReadable(...question)
  }

  // --- the cluster ---

  receive(from: NodeIndex, m: EdgeMessage): void {
    switch (m[0]) {
      case topicKinds.events:
        this.#proxies.used(m[1])?.events(m[2], m[3].map(expand))
        break
      case topicKinds.passed:
        this.#proxies.used(m[1])?.passed(m[2], m[3])
        break
      case topicKinds.refused:
        this.#calls.refused(from, m)
        break
      case topicKinds.revoked: {
        const [, uid, serial, by, closed, before] = m
        this.#logins.revoked({ uid, serial, by, closed, before })
        break
      }
      case topicKinds.strain:
        this.#pressure.heard(from, { isLate: m[1], isWaitedFor: m[2] }, m[3] ?? true)
        break
      case topicKinds.leads:
        if (m[2] === true) this.#calls.answersLost(from)
        for (const [partition, term] of m[1]) this.#owner(partition, from, term)
        break
      default:
        this.#calls.answer(m[1] as number, m)
    }
  }

  nodeUp(node: NodeIndex): void {
    for (const partition of this.#calls.up(node)) this.#ownerChanged(partition)
  }

  nodeDown(node: NodeIndex): void {
    this.#calls.down(node)
  }

  /** Sends outbox messages of a partition on this node to the owner of another partition. */
  carry(
    source: GroupId,
    target: GroupId,
    messages: readonly OutboxMessage[],
    done: (upTo: number | null) => void,
  ): void {
    this.#calls.begin(target, {
      make: (call) => [topicKinds.outbox, call, source, target, messages],
      answered: (m) => {
        done(m[0] === topicKinds.taken ? m[2] : null)
        return 'done'
      },
      failed: () => done(null),
    })
  }

  /** This node has become the owner of the partition. */
  owned(partition: GroupId, term: Term): void {
    this.#owner(partition, this.#self, term)
  }

  #owner(partition: GroupId, node: NodeIndex, term: Term): void {
    if (this.#calls.owns(partition, node, term)) this.#ownerChanged(partition)
  }

  #ownerChanged(partition: GroupId): void {
    this.#logins.ownerChanged(partition)
    this.#proxies.ownerChanged(partition)
  }
}
