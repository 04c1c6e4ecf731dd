import type { Actor, Command } from '../chat/command.ts'
import type { Outcome } from '../chat/outcome.ts'
import { replies } from '../chat/replies.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { Partition } from '../partition/partition.ts'
import type { Clock, Timers } from '../ports.ts'
import type { Term } from '../raft/entry.ts'
import type { AnswerMessage, Dropped, Post, Request } from '../wire/topic-messages.ts'
import { AnswerOrder } from './answer-order.ts'
import { whenDelivered } from './delivery.ts'
import { Entering } from './entering.ts'
import type { OwnerReads } from './history-reads.ts'
import type { Refuse } from './interests.ts'
import type { LargeAnswers } from './large-answers.ts'
import { outcomeMessage } from './outcome-message.ts'
import { isUnseen } from './owner-topic.ts'
import type { OwnerTopics } from './owner-topics.ts'
import type { Revocations } from './revocations.ts'

export interface CommandsDeps {
  readonly topics: OwnerTopics
  readonly reads: OwnerReads
  readonly large: LargeAnswers
  readonly revocations: Revocations
  readonly post: Post
  readonly clock: Clock
  readonly timers: Timers
  readonly refuse: Refuse
  /** Takes a request as if it had just come. Meanwhile the partition may be lost, or the login revoked. */
  again(from: NodeIndex, request: Request): void
}

/**
 * The commands at their owner that are no `Talk`. They may attach or detach their session, read history, and wait until other
 * partitions have heard of them.
 */
export class Commands {
  readonly #deps: CommandsDeps
  readonly #order = new AnswerOrder()
  readonly #entering = new Entering()

  constructor(deps: CommandsDeps) {
    this.#deps = deps
  }

  evaluate(m: Request, partition: Partition, actor: Actor): void {
    const { topics, reads, refuse } = this.#deps
    const [, call, topic, , command] = m
    const { node: from, sid, uid } = actor
    // From now on this node gets the stream, so that it misses nothing after the evaluation.
    if (command.kind === 'sub') topics.open(partition.id, topic).presence.listen(from)
    const { term } = partition
    const cameAt = this.#deps.clock.monotonic()
    // Edges and apps ask what has changed since an answer. The time of its release would hide what was evaluated behind it.
    const ts = this.#deps.clock.now()
    const line = lineOf(from, sid, topic)
    const entered = command.kind === 'sub' ? this.#entering.begin(from, line) : undefined
    partition.command(topic, actor, command, {
      released: (outcome, receipts, after) => {
        const { dropped, isCutOff = false } = entered?.() ?? {}
        const { lookUp, attach } = outcome
        if (lookUp !== undefined && command.kind === 'del')
          return reads.lookUp(actor, call, topic, partition, lookUp, after, (found) =>
            this.#deps.again(from, [m[0], call, topic, m[3], { ...command, found }]),
          )
        // Apps would keep a message that comes behind the answer to its deletion.
        if (attach !== undefined || outcome.detach === true || command.kind === 'del')
          topics.flush()
        const send = (said: Outcome): void =>
          this.#answer(actor, m, partition, said, { term, after, ts })
        if (receipts.length === 0 && !isCutOff && !this.#order.waits(line)) send(outcome)
        else {
          const letIn = attach && topics.open(partition.id, topic).letIn(uid, attach)
          const ready = this.#order.put(line, () => {
            // Meanwhile the session may be detached, or the partition lost. If the edge asks again it learns what holds now.
            const holds = topics.find(topic)?.presence.holds(from, sid) === true
            const latest = letIn?.()
            if (latest === undefined) send(outcome)
            else if (latest !== null && holds && partition.term === term)
              send({ ...outcome, attach: latest })
            else refuse(from, call, topic, 'term-changed')
          })
          // What went to other partitions should have arrived there before the client goes on.
          if (receipts.length === 0) ready()
          else whenDelivered(partition, receipts, this.#deps, cameAt, ready)
        }
        topics.tell(topic, outcome.events)
        this.#deps.revocations.tell(outcome)
        // A later `{sub}` may be answered in this turn. This detach must not undo it.
        if (outcome.detach === true) topics.flush()
        if (isCutOff && attach !== undefined) topics.find(topic)?.trim(from)
        else this.#place(actor, partition, topic, command, outcome)
        if (dropped !== undefined) this.dropped(from, dropped)
      },
      refused: (why) => {
        entered?.()
        refuse(from, call, topic, why)
        topics.find(topic)?.trim(from)
      },
    })
  }

  /** The node says that its session is gone from the topic. */
  dropped(from: NodeIndex, m: Dropped): void {
    const { topics } = this.#deps
    this.#entering.dropped(lineOf(from, m[2], m[1]), m)
    topics.find(m[1])?.detach(from, m[2], m[3], m[4], m[5])
    topics.flush()
  }

  nodeDown(node: NodeIndex): void {
    this.#entering.nodeDown(node)
  }

  /** Sends the outcome, and then the history that it names. */
  #answer(
    actor: Actor,
    [, call, topic, , { kind }, pageBytes, , isWhole = false]: Request,
    partition: Partition,
    outcome: Outcome,
    { term, after, ts }: { readonly term: Term; readonly after: number; readonly ts: number },
  ): void {
    const { topics, reads, large, post, refuse } = this.#deps
    const { node: from, uid } = actor
    const { parts } = outcome
    const message = (said: Outcome): AnswerMessage =>
      outcomeMessage(call, ts, said, term, topics.reach(topic, outcome))
    const firstRead = parts.findIndex((part) => part.kind !== 'ctrl')
    if (firstRead < 0) post(from, message(outcome))
    else if (large.send(from, uid, message(outcome))) {
      for (const part of parts) {
        if (part.kind === 'history')
          reads.history(actor, call, topic, partition, part, after, { pageBytes, isWhole })
      }
    } else if (kind === 'get') refuse(from, call, topic, 'queue-full')
    else {
      // A `{sub}` has been carried out. Only what it wanted to read is refused.
      post(from, message({ ...outcome, parts: [...parts.slice(0, firstRead), replies.overloaded] }))
    }
  }

  /** Attaches or detaches the session, as the outcome says. */
  #place(
    { node: from, sid, uid }: Actor,
    partition: Partition,
    name: TopicName,
    command: Command,
    { attach, detach }: Outcome,
  ): void {
    const { topics } = this.#deps
    // The last listener may have gone while this session was let in, and the topic with them.
    const topic = attach === undefined ? topics.find(name) : topics.open(partition.id, name)
    if (topic === undefined) return
    const isBackground = command.kind === 'sub' && command.background === true
    if (attach !== undefined) topic.attach(from, sid, uid, isUnseen(attach), isBackground)
    else if (detach === true) topic.detach(from, sid, uid)
    topic.trim(from)
  }
}

/** Names the requests of one session about one topic. */
function lineOf(node: NodeIndex, sid: string, topic: TopicName): string {
  return `${node} ${sid} ${topic}`
}
