import { unreachable } from '../assert.ts'
import { soleUser } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { modeText, selfTopicMode } from './access-mode.ts'
import { isRequestOf } from './entity-requests.ts'
import type { EntityRequest } from './ask.ts'
import { isOffered } from './verbs.ts'
import { columnsWeight } from './columns.ts'
import type { Actor, Command, Json } from './command.ts'
import type { Entity, Env, Row, EntityResult } from './entity.ts'
import type { Fact } from './fact.ts'
import { acceptable, isTooLong, mergeJson, put, sameJson } from './json-merge.ts'
import type { Outcome, Write } from './outcome.ts'
import {
  acs,
  draft,
  malformedReply,
  nothing,
  refuse,
  replies,
  respond,
  tooDeep,
} from './replies.ts'
import type { Draft } from './replies.ts'
import { fromJsonRow, jsonRow } from './row-bytes.ts'
import { tables } from './tables.ts'

/**
 * The stored part of a user's `fnd`: the search text that all the user's devices share (`private`).
 * The text of one session (`public`) stays at its edge, which also searches.
 */
export class SearchState implements Entity {
  readonly name: TopicName
  #private: Json | undefined
  #privateBytes = 0
  #updated = 0
  #dirty = false

  constructor(name: TopicName, rows: readonly Row[]) {
    this.name = name
    const row = rows[0]
    if (row === undefined) return
    const stored = fromJsonRow(row.value) as { v?: Json; updated: number }
    this.#private = stored.v
    this.#privateBytes = columnsWeight({ private: stored.v }, row.value)
    this.#updated = stored.updated
  }

  evaluate(actor: Actor, command: Command, env: Env): Outcome {
    if (actor.uid !== soleUser(this.name)) return refuse(command, replies.topicNotFound)
    if (!isOffered('search', command)) return refuse(command, replies.denied)
    const d = draft()
    switch (command.kind) {
      case 'sub':
        d.parts.push(replies.ok)
        if (!actor.attached) d.attach = { want: selfTopicMode, given: selfTopicMode, seq: 0 }
        this.#get(d, command.get?.what ?? [])
        break
      case 'leave':
        if (command.unsub) d.parts.push(replies.denied)
        else {
          d.parts.push(actor.attached ? replies.ok : replies.notJoined)
          d.detach = actor.attached
        }
        break
      case 'get':
        if (command.query.what.length === 0) d.parts.push(malformedReply('say in what: desc'))
        this.#get(d, command.query.what)
        break
      case 'set': {
        const wasEmpty = this.#updated === 0
        d.parts.push(this.#set(command.desc?.private, command.desc !== undefined, env.now))
        // A session may write just after the deletion of its account. Such an account answers this with its state; none lists `fnd`.
        const fact: Fact = { kind: 'list', topic: this.name, gone: true, at: env.now, former: true }
        if (wasEmpty && this.#updated !== 0) d.outbox.push({ to: actor.uid, fact })
        break
      }
      default:
        unreachable(command)
    }
    return d
  }

  ask(ask: EntityRequest): EntityResult {
    if (!isRequestOf('search', ask)) return respond(null)
    ask.kind satisfies 'search-text'
    return respond(typeof this.#private === 'string' ? this.#private : null)
  }

  /** The user's account is gone. */
  fact(fact: Fact): EntityResult {
    if (fact.kind !== 'user-state' || fact.state !== 'del') return respond(null)
    this.#private = undefined
    this.#updated = 0
    this.#dirty = true
    return respond(null)
  }

  takeWrites(): readonly Write[] {
    if (!this.#dirty) return []
    this.#dirty = false
    const isEmpty = this.#updated === 0
    const value = isEmpty ? null : jsonRow({ v: this.#private, updated: this.#updated })
    this.#privateBytes = columnsWeight({ private: this.#private }, value)
    return [{ table: tables.self, key: new Uint8Array(0), value }]
  }

  weight(): number {
    return 500 + this.#privateBytes
  }

  #get(d: Draft, what: readonly string[]): void {
    for (const word of what) {
      if (word === 'desc') this.#desc(d)
      else if (word === 'data') d.parts.push(replies.denied)
      else if (word === 'cred' || word === 'aux') d.parts.push(replies.notAllowed)
      else d.parts.push(nothing(word))
    }
  }

  #desc(d: Draft): void {
    const value: { [key: string]: Json } = {
      updated: this.#updated,
      defacs: { auth: modeText(0), anon: modeText(0) },
      acs: acs(selfTopicMode, selfTopicMode),
    }
    put(value, 'private', this.#private)
    d.parts.push({ kind: 'meta', part: 'desc', value })
  }

  #set(said: Json | undefined, anything: boolean, now: number): Draft['parts'][number] {
    if (!anything) return malformedReply('say in desc.private what to find')
    if (!acceptable(said)) return tooDeep('private')
    const value = mergeJson(this.#private, said)
    if (isTooLong(value, this.#private)) return replies.tooLarge
    if (!sameJson(value, this.#private)) {
      this.#private = value
      this.#updated = now
      this.#dirty = true
    }
    return replies.ok
  }
}
