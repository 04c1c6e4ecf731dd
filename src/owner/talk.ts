import { sometimes } from '../assert.ts'
import type { Actor, Command } from '../chat/command.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { Partition } from '../partition/partition.ts'
import type { Clock } from '../ports.ts'
import { commandsOf } from '../wire/publish-runs.ts'
import type { Post, PublishRun } from '../wire/topic-messages.ts'
import type { OwnerReads } from './history-reads.ts'
import type { Refuse } from './interests.ts'
import { acceptedRun, talkMessage } from './outcome-message.ts'
import type { OwnerTopics } from './owner-topics.ts'

/** Publishes and notes at their owner. Neither attaches a session or waits for other partitions, and only an edit in a channel reads rows. */
export class Talk {
  readonly #topics: OwnerTopics
  readonly #reads: OwnerReads
  readonly #post: Post
  readonly #clock: Clock
  readonly #refuse: Refuse

  constructor(
    topics: OwnerTopics,
    reads: OwnerReads,
    deps: { post: Post; clock: Clock },
    refuse: Refuse,
  ) {
    this.#topics = topics
    this.#reads = reads
    this.#post = deps.post
    this.#clock = deps.clock
    this.#refuse = refuse
  }

  one(call: number, topic: TopicName, partition: Partition, actor: Actor, command: Command): void {
    const from = actor.node
    partition.command(topic, actor, command, {
      released: (outcome, _receipts, after) => {
        const { events, lookUp } = outcome
        if (lookUp !== undefined && command.kind === 'pub')
          return this.#reads.lookUp(actor, call, topic, partition, lookUp, after, (found) =>
            this.one(call, topic, partition, actor, { ...command, found }),
          )
        const listened = events.length === 0 ? undefined : this.#topics.heard(topic, partition.id)
        const reach = listened?.presence.listeners ?? 0
        this.#post(from, talkMessage(call, this.#clock.now(), outcome, partition.term, reach))
        listened?.publish(events)
        if (command.kind === 'note') this.#topics.overhear(topic, events)
      },
      refused: (why) => {
        this.#refuse(from, call, topic, why)
        if (why === 'queue-full' && command.kind === 'note' && command.event === 'hang-up')
          this.#topics.find(topic)?.missedHangUp(actor.sid, command.seq)
      },
    })
  }

  /** As `one` for each of its publishes. If all were stored, one answer says so. */
  run(run: PublishRun, partition: Partition, actor: Actor): void {
    const [from, topic] = [actor.node, run[2]]
    const { calls, commands } = commandsOf(run)
    partition.publishRun(topic, actor, commands, {
      released: ({ each, events }) => {
        const listened = events.length === 0 ? undefined : this.#topics.heard(topic, partition.id)
        const listeners = listened?.presence.listeners ?? 0
        const now = this.#clock.now()
        const answer = acceptedRun(calls, now, each, listeners)
        sometimes(answer === null, 'owner: the publishes of a run got answers of their own')
        if (answer !== null) this.#post(from, answer)
        else {
          for (const [i, outcome] of each.entries()) {
            const reach = outcome.events.length === 0 ? 0 : listeners
            this.#post(from, talkMessage(calls[i]!, now, outcome, partition.term, reach))
          }
        }
        listened?.publish(events)
      },
      refused: (why) => {
        for (const call of calls) this.#refuse(from, call, topic, why)
      },
    })
  }
}
