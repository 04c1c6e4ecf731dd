import { sometimes } from '../assert.ts'
import { topicFromKey, topicKey } from '../ids/topic-key.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { isRequestOf } from './entity-requests.ts'
import type { EntityRequest } from './ask.ts'
import type { Entity, Env, Row, EntityResult } from './entity.ts'
import type { Fact } from './fact.ts'
import type { Outcome, Write } from './outcome.ts'
import { draft, replies, respond } from './replies.ts'
import { rowVersion } from './row-bytes.ts'
import { tables } from './tables.ts'

/** Users and groups that a tag remembers. Above: it does not find further ones. */
export const maxCarriers = 100_000

/** A tag (`tag:travel`): who has it. */
export class Tag implements Entity {
  readonly name: string
  readonly #carriers = new Set<TopicName>()
  readonly #dirty = new Set<TopicName>()

  constructor(name: string, rows: readonly Row[]) {
    this.name = name
    this.read(rows)
  }

  read(rows: readonly Row[]): void {
    for (const { key } of rows) this.#carriers.add(topicFromKey(key))
  }

  evaluate(): Outcome {
    return draft(replies.topicNotFound)
  }

  ask(ask: EntityRequest, _env: Env): EntityResult {
    if (!isRequestOf('tag', ask)) return respond(null)
    ask.kind satisfies 'tag-find'
    const found: TopicName[] = []
    for (const topic of ask.among ?? this.#carriers) {
      if (found.length >= ask.limit) break
      if (this.#carriers.has(topic)) found.push(topic)
    }
    return respond(found)
  }

  fact(fact: Fact): EntityResult {
    if (fact.kind === 'tag') {
      const { target, gone } = fact
      const full = !gone && this.#carriers.size >= maxCarriers
      sometimes(full, 'chat: a tag had too many carriers')
      const changed = gone ? this.#carriers.delete(target) : !full && !this.#carriers.has(target)
      if (changed && !gone) this.#carriers.add(target)
      if (changed) this.#dirty.add(target)
    }
    return respond(null)
  }

  takeWrites(): readonly Write[] {
    const writes: Write[] = []
    for (const topic of this.#dirty) {
      const value = this.#carriers.has(topic) ? Uint8Array.of(rowVersion) : null
      writes.push({ table: tables.carrier, key: topicKey(topic), value })
    }
    this.#dirty.clear()
    return writes
  }

  weight(): number {
    return 300 + this.#carriers.size * 100
  }
}
