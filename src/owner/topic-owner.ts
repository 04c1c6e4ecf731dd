import type { EntityRequest } from '../chat/ask.ts'
import type { Actor } from '../chat/command.ts'
import { draft, replies } from '../chat/replies.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { partitionOf } from '../ids/routing-key.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock, Logger, Metrics, Timers } from '../ports.ts'
import type { OwnerError } from '../errors.ts'
import type { Partition } from '../partition/partition.ts'
import type { PartitionListener } from '../partition/partition-deps.ts'
import type { Term } from '../raft/entry.ts'
import type {
  EntityRequestMessage,
  OutboxBatch,
  Post,
  Publish,
  PublishRun,
  Request,
  OwnerMessage,
} from '../wire/topic-messages.ts'
import { pubCommandOf, pubTermOf } from '../wire/publish-fields.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import { publishesOf } from '../wire/publish-runs.ts'
import { outcomeMessage } from './outcome-message.ts'
import { Talk } from './talk.ts'
import { Commands } from './commands.ts'
import { isGrowing } from './growing.ts'
import { Interests } from './interests.ts'
import type { Refuse } from './interests.ts'
import { LargeAnswers, shareOf } from './large-answers.ts'
import type { LargeAnswersDeps } from './large-answers.ts'
import { OwnerTopics } from './owner-topics.ts'
import type { Overhearers } from './owner-topics.ts'
import { whenDelivered } from './delivery.ts'
import { OwnerReads } from './history-reads.ts'
import type { OwnerReadsDeps } from './history-reads.ts'
import { Revocations } from './revocations.ts'
import type { RevocationsDeps } from './revocations.ts'

export interface TopicOwnerDeps
  extends RevocationsDeps, LargeAnswersDeps, OwnerReadsDeps, Overhearers {
  /** The number of partitions in the cluster. */
  readonly partitions: number
  /** The owner of a partition, as far as this node knows; node 0 if it knows of none. */
  ownerOf(partition: GroupId): { readonly node: NodeIndex; readonly term: Term }
  /** This node has become the owner of the partition. A message would not do: a full queue drops it. */
  owned(partition: GroupId, term: Term): void
  /** False: the disks of the partition are full, so nothing that grows is taken. */
  mayGrow(partition: GroupId): boolean
  /** Who votes in the partition now. Undefined: this node is not a replica. */
  votersOf(partition: GroupId): readonly NodeIndex[] | undefined
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  readonly metrics: Metrics
  /** How long after the last sign of a user the others learn that the user is offline, ms. */
  readonly graceMs: number
  /** True: they learn it at once. */
  readonly isHeapFull: () => boolean
}

/** Takes requests of edges, lets partitions evaluate them, and sends the answers and streams. */
export class TopicOwner implements PartitionListener {
  readonly #partitions = new Map<GroupId, Partition>()
  readonly #topics: OwnerTopics
  readonly #interests: Interests
  readonly #talk: Talk
  readonly #commands: Commands
  readonly #reads: OwnerReads
  readonly #large: LargeAnswers
  readonly #revocations: Revocations
  readonly #count: number
  readonly #post: Post
  readonly #clock: Clock
  readonly #deps: TopicOwnerDeps

  constructor(deps: TopicOwnerDeps) {
    this.#count = deps.partitions
    this.#post = deps.post
    this.#clock = deps.clock
    this.#deps = deps
    this.#topics = new OwnerTopics({
      ...deps,
      seen: (uid, ua) =>
        this.#askSelf(uid as string as TopicName, { kind: 'seen', when: this.#clock.now(), ua }),
      endCall: (name, seq, isLate, tooBusy) =>
        this.#askSelf(name, { kind: 'call-end', seq, isLate }, tooBusy),
    })
    const refuse: Refuse = (from, call, name, why) => this.#refuse(from, call, name, why)
    this.#interests = new Interests(this.#topics, deps.post, refuse)
    this.#revocations = new Revocations(deps)
    this.#large = new LargeAnswers(deps)
    this.#reads = new OwnerReads(deps, this.#large, (from, call, id, why) =>
      this.#refuseIn(from, call, id, why),
    )
    this.#talk = new Talk(this.#topics, this.#reads, deps, refuse)
    this.#commands = new Commands({
      ...deps,
      topics: this.#topics,
      reads: this.#reads,
      large: this.#large,
      revocations: this.#revocations,
      refuse,
      again: (from, request) => this.#request(from, request),
    })
  }

  add(partition: Partition): void {
    this.#partitions.set(partition.id, partition)
  }

  /** The partition has left this node. What was proposed may still commit elsewhere, so all who wait learn of no outcome. May be called twice. */
  remove(id: GroupId): void {
    const partition = this.#partitions.get(id)
    if (partition === undefined) return
    this.#partitions.delete(id)
    this.#reads.end(partition)
    if (partition.isOwner) partition.follow(partition.term, 0)
    this.#topics.end(id)
  }

  /** This node owns the partition now: tells the other nodes. */
  owned(partition: Partition, term: Term): void {
    this.#topics.begin(partition.id, term)
    // If it begins anew in its term, a refusal that is still on its way to its own edge would be the last word there.
    const isAgain = this.#deps.ownerOf(partition.id).term === term
    for (const node of [...(isAgain ? [this.#deps.self] : []), ...this.#deps.nodes()]) {
      this.#post(node, [topicKinds.leads, [[partition.id, term]]])
    }
    this.#deps.owned(partition.id, term)
  }

  lost(partition: Partition): void {
    this.#topics.end(partition.id)
  }

  readonly happened: PartitionListener['happened'] = (...news) => this.#topics.tell(...news)

  released(_partition: Partition): void {
    this.#topics.flush()
  }

  online(entity: string, uid: string): boolean {
    return this.#topics.find(entity)?.online(uid as UserId) ?? false
  }

  active(entity: string): boolean {
    return this.#topics.find(entity)?.isActive ?? false
  }

  isHere(entity: string, uid: string): boolean {
    return this.#topics.mayBeHere(entity, uid as UserId)
  }

  sessions(entity: string): number {
    return this.#topics.find(entity)?.presence.sessions ?? 0
  }

  /** The partitions that this node owns. */
  get led(): Partition[] {
    return [...this.#partitions.values()].filter((p) => p.isOwner)
  }

  owns(id: GroupId): boolean {
    return this.#partitions.get(id)?.isOwner === true
  }

  /** True if the user has a session attached to the topic, as far as its owner knows. */
  reads(topic: TopicName, uid: UserId): boolean {
    return this.#topics.find(topic)?.presence.attached(uid) === true
  }

  get topicCount(): number {
    return this.#topics.size
  }

  /** How many of those topics belong to one partition. */
  topicsIn(partition: GroupId): number {
    return this.#topics.sizeOf(partition)
  }

  /** The sessions and watchers of those topics, on all nodes. */
  countListeners(): number {
    return this.#topics.countListeners()
  }

  /** The link to a node is up: tells it which partitions this node owns. */
  nodeUp(node: NodeIndex): void {
    const leads = this.led.map((p) => [p.id, p.term] as const)
    this.#post(node, [topicKinds.leads, leads, true])
  }

  nodeDown(node: NodeIndex): void {
    this.#commands.nodeDown(node)
    this.#topics.nodeDown(node)
  }

  /** Takes a message of one of the `ownerKinds`. */
  receive(from: NodeIndex, m: OwnerMessage): void {
    switch (m[0]) {
      case topicKinds.publish:
        return this.#publish(from, m)
      case topicKinds.publishRun:
        return this.#publishRun(from, m)
      case topicKinds.request:
        return this.#request(from, m)
      case topicKinds.interest:
        return this.#interests.interest(from, m, this.#ownerIn(m[5], m[2], from, m[1]))
      case topicKinds.reporting:
        return this.#topics.reporting(from, m)
      case topicKinds.watch:
        return this.#interests.watch(from, m, this.#ownerIn(m[7], m[2], from, m[1]))
      case topicKinds.unwatch:
        this.#topics.find(m[1])?.unwatch(from, m[2])
        return this.#topics.flush()
      case topicKinds.dropped:
        return this.#commands.dropped(from, m)
      case topicKinds.numbersOnly:
        return this.#topics.find(m[1])?.presence.setNumbersOnly(from, m[2])
      case topicKinds.catchUp:
        return this.#reads.catchUp(from, m, this.#owner(m[2], from, m[1]))
      case topicKinds.list: {
        const partition = this.#partitions.get(m[2])
        if (partition?.isOwner !== true) return this.#refuseIn(from, m[1], m[2], 'not-owner')
        return this.#reads.list(from, m, partition)
      }
      case topicKinds.entityRequest:
        return this.#ask(from, m)
      case topicKinds.outbox:
        return this.#messages(from, m)
    }
  }

  #publish(from: NodeIndex, m: Publish): void {
    const [, call, topic, uid, level, sid] = m
    const partition = this.#ownerIn(pubTermOf(m), topic, from, call, true)
    if (partition === null) return
    if (this.#revocations.refuses(uid, sid, m[14])) return this.#refuse(from, call, topic, 'denied')
    const actor: Actor = { uid, level, sid, node: from, asChan: false, attached: true }
    this.#talk.one(call, topic, partition, actor, pubCommandOf(m))
  }

  #publishRun(from: NodeIndex, m: PublishRun): void {
    const [, , topic, uid, level, sid] = m
    const partition = this.#partitions.get(partitionOf(topic, this.#count))
    const isTaken = partition?.isOwner === true && this.#deps.mayGrow(partition.id)
    if (!isTaken || isPast(pubTermOf(m), partition) || this.#revocations.refuses(uid, sid, m[14])) {
      for (const publish of publishesOf(m)) this.#publish(from, publish) // each gets its refusal
      return
    }
    this.#talk.run(m, partition, { uid, level, sid, node: from, asChan: false, attached: true })
  }

  #request(from: NodeIndex, m: Request): void {
    const [, call, topic, [uid, level, sid, asChan, attached, principal], command] = m
    const term = command.kind === 'sub' ? m[6] : undefined
    const partition = this.#ownerIn(term, topic, from, call, isGrowing(command))
    if (partition === null) return
    if (this.#revocations.refuses(uid, sid, principal)) return this.#deny(from, call, partition)
    const realUser = principal?.[0] ?? undefined
    const serial = realUser === undefined ? principal?.[1] : undefined
    const actor: Actor = { uid, level, sid, node: from, asChan, attached, realUser, serial }
    if (command.kind === 'note') this.#talk.one(call, topic, partition, actor, command)
    else this.#commands.evaluate(m, partition, actor)
  }

  /** Asks an entity for what the owner does by itself. If there is another owner now, that one finds it out. */
  #askSelf(name: TopicName, ask: EntityRequest, tooBusy?: () => void): void {
    this.#partitions.get(partitionOf(name, this.#count))?.ask(name, ask, {
      released: ({ events }) => this.#topics.tell(name, events),
      refused: (why) => {
        if (why === 'queue-full') tooBusy?.()
      },
    })
  }

  #ask(from: NodeIndex, [, call, entity, ask, term]: EntityRequestMessage): void {
    const partition = this.#ownerIn(term, entity, from, call, isGrowing(ask))
    if (partition === null) return
    const by = 'sentBy' in ask ? ask.sentBy : undefined
    if (by !== undefined && this.#revocations.refuses(by.uid, by.sid, [null, by.serial]))
      return this.#refuse(from, call, entity, 'denied')
    if (ask.kind === 'audit-list') return this.#reads.audit({ from, call, partition }, entity, ask)
    if (ask.kind === 'hidden-messages')
      return this.#reads.hiddenMessages({ from, call, partition }, entity)
    const reader = shareOf(entity, ask)
    const cameAt = this.#clock.monotonic()
    partition.ask(entity, ask, {
      released: (result, receipts) => {
        const { events } = result
        // Only now: the voters may have changed between the rule and its commit.
        const namesVoters = 'namesVoters' in ask && result.response === 'ok'
        const response = (namesVoters ? this.#deps.votersOf(partition.id) : null) ?? result.response
        this.#revocations.tell(result)
        const send = (): void => {
          const answer = [topicKinds.entityResponse, call, response] as const
          if (reader === null) this.#post(from, answer)
          else if (!this.#large.send(from, reader, answer))
            this.#refuse(from, call, entity, 'queue-full')
        }
        if (receipts.length === 0) send()
        else whenDelivered(partition, receipts, this.#deps, cameAt, send)
        this.#topics.tell(entity, events)
      },
      refused: (why) => this.#refuse(from, call, entity, why),
    })
  }

  #messages(from: NodeIndex, [, call, source, target, messages]: OutboxBatch): void {
    const partition = this.#partitions.get(target)
    if (partition?.isOwner !== true) return this.#refuseIn(from, call, target, 'not-owner')
    partition.receiveOutbox(
      source,
      messages,
      (upTo) => this.#post(from, [topicKinds.taken, call, upTo]),
      (entity, result) => {
        this.#topics.tell(entity, result.events)
        this.#revocations.tell(result)
      },
    )
  }

  /** The login behind the request is void. The answer is the same as for a missing right. */
  #deny(from: NodeIndex, call: number, { term }: Partition): void {
    this.#post(from, outcomeMessage(call, this.#clock.now(), draft(replies.denied), term, 0))
  }

  /** Null: the request was refused. `grows`: it makes the partition larger. */
  #owner(entity: string, from: NodeIndex, call: number, grows = false): Partition | null {
    const id = partitionOf(entity, this.#count)
    const partition = this.#partitions.get(id)
    if (partition === undefined || !partition.isOwner) this.#refuseIn(from, call, id, 'not-owner')
    else if (grows && !this.#deps.mayGrow(id)) this.#refuse(from, call, entity, 'disk-full')
    else return partition
    return null
  }

  /**
   * As `#owner`, but refuses a call that was meant for an earlier term. Its node may have given it up, and told an owner in
   * between what came next: that somebody has gone, that a key is revoked, or a later publish (P2). A node that still waits asks again.
   */
  #ownerIn(term: Term | undefined, name: string, from: NodeIndex, call: number, grows = false) {
    const partition = this.#owner(name, from, call, grows)
    if (partition === null || !isPast(term, partition)) return partition
    this.#refuse(from, call, name, 'not-owner')
    return null
  }

  #refuse(from: NodeIndex, call: number, entity: string, why: OwnerError): void {
    this.#refuseIn(from, call, partitionOf(entity, this.#count), why)
  }

  /** Names the node to ask instead. This node names itself only while it owns the partition. */
  #refuseIn(from: NodeIndex, call: number, id: GroupId, why: OwnerError): void {
    const { node, term } = this.#deps.ownerOf(id)
    const isFormer = node === this.#deps.self && !this.owns(id)
    this.#post(from, [topicKinds.refused, call, why, isFormer ? 0 : node, term])
  }
}

/** `term`: the one for which a call was meant. Undefined from older nodes. */
function isPast(term: Term | undefined, partition: Partition): boolean {
  return term !== undefined && term < partition.term
}
