import { editedBy } from '../../src/chat/edits.ts'
import { decodeMember } from '../../src/chat/member.ts'
import { decodeMessage } from '../../src/chat/message-row.ts'
import type { StoredMessage } from '../../src/chat/message-row.ts'
import { tables } from '../../src/chat/tables.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBytes } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { decodeEffects } from '../../src/partition/effect.ts'
import { entityKey, rowKeyOffset } from '../../src/partition/rows.ts'
import type { Entry } from '../../src/raft/entry.ts'
import type { ChaosClient, Oracle, Sent } from './chaos-client.ts'
import { ReadRights } from './chaos-rights.ts'

/** What has become of the tries to publish one body. */
export interface Attempt {
  readonly topic: TopicName
  tries: number
  refused: number
  readonly seqs: number[]
}

/**
 * Knows what has committed, in which order and when: whatever leaves a node is held against it at
 * once (P1, P3, P5), the rest at the end.
 */
export class Truth implements Oracle {
  readonly wrongs: string[] = []
  readonly attempts = new Map<string, Attempt>()
  /** Rows of each group after all that has committed, as hex. */
  readonly rows = new Map<string, string>()
  /** seqs that somebody asked to delete for everybody. */
  readonly deleted = new Map<TopicName, Set<number>>()
  /** By user and topic: seqs that he asked to delete for himself or for everybody. */
  readonly hidden = new Map<string, Set<number>>()
  readonly leavers = new Set<string>()
  readonly #rights = new ReadRights()
  readonly #messages = new Map<string, Map<number, StoredMessage>>()
  readonly #stored = new Set<string>()
  readonly #places = new Map<TopicName, string>()
  note: (line: () => string) => void = () => {}

  wrong = (what: string): void => {
    this.note(() => `WRONG ${what}`)
    if (this.wrongs.length < 20) this.wrongs.push(what)
  }

  attempt(topic: TopicName, body: string): Attempt {
    let attempt = this.attempts.get(body)
    if (attempt === undefined)
      this.attempts.set(body, (attempt = { topic, tries: 0, refused: 0, seqs: [] }))
    attempt.tries++
    return attempt
  }

  committed(group: number, entry: Entry): void {
    if (entry.data.length === 0) return
    const effects = decodeEffects(entry.data, new Uint8Array(0))
    const sizes = new Map([...this.#messages].map(([place, { size }]) => [place, size]))
    for (const { key, value } of effects) {
      const hex = Buffer.from(key).toString('hex')
      const place = `${group}/${hex}`
      if (value === null) this.rows.delete(place)
      else this.rows.set(place, Buffer.from(value).toString('hex'))
      if (key[0] !== 0x10 || key[rowKeyOffset - 1] !== tables.messages || value === null) continue
      const seq = Number(Buffer.from(key).readBigUInt64BE(rowKeyOffset))
      this.#message(hex.slice(2, 36), seq, decodeMessage(value))
    }
    // Behind the messages of the same entry: nobody knows which of them came before.
    for (const { key, value } of effects) this.#member(key, value, sizes)
  }

  messages(topic: TopicName): Map<number, StoredMessage> {
    return this.#of(this.#place(topic))
  }

  #place(topic: TopicName): string {
    let place = this.#places.get(topic)
    if (place === undefined) {
      this.#places.set(topic, (place = Buffer.from(entityKey(topic)).toString('hex')))
    }
    return place
  }

  accepted({ id, topic, command, seq }: Sent): void {
    const stored = this.messages(topic).get(seq)
    const content = command.kind === 'pub' ? command.content : ''
    if (stored?.content !== content) {
      this.wrong(`${id} was accepted as ${seq}: ${content}, which is ${stored?.content}`)
    }
  }

  /** What the user must have seen when message `end` came to him begins behind the result. */
  readsFrom(uid: UserId, topic: TopicName, end = Infinity): number {
    return this.#rights.readsFrom(`${uid} ${this.#place(topic)}`, end)
  }

  /** True if the message must come to this session, which has been there since before it. */
  isOwed({ uid, sid }: ChaosClient, topic: TopicName, seq: number, end = Infinity): boolean {
    const message = this.messages(topic).get(seq)
    const isOwn = message?.noecho === true && message.producer === sid
    return !isOwn && !this.isDeleted(uid, topic, seq) && seq > this.readsFrom(uid, topic, end)
  }

  /** True if somebody has asked for a deletion that would hide the message from this user, or from all. Edits go with their message. */
  isDeleted(uid: UserId | '', topic: TopicName, seq: number): boolean {
    const edited = editedBy(this.messages(topic).get(seq)?.head ?? null) ?? 0
    return (
      this.deleted.get(topic)?.has(seq) === true ||
      this.hidden.get(`${uid} ${topic}`)?.has(seq) === true ||
      (edited > 0 && edited < seq && this.isDeleted(uid, topic, edited))
    )
  }

  isStored(content: string): boolean {
    return this.#stored.has(content)
  }

  /** True if the user was there for a while without the right to read. */
  wasBlind(uid: UserId, topic: TopicName): boolean {
    return this.#rights.wasBlind(`${uid} ${this.#place(topic)}`)
  }

  data(client: ChaosClient, topic: TopicName, seq: number, content: unknown): void {
    if (this.#rights.isBarred(`${client.uid} ${this.#place(topic)}`, seq)) {
      this.wrong(`${client.sid} got ${seq} of ${topic}, which he may not read`)
    }
    const stored = this.messages(topic).get(seq)
    if (stored?.content !== JSON.stringify(content)) {
      this.wrong(
        `${client.sid} got ${seq} of ${topic}: ${JSON.stringify(content)}, which is ${stored?.content}`,
      )
    }
  }

  #member(key: Uint8Array, value: Uint8Array | null, sizes: Map<string, number>): void {
    const own = key.subarray(rowKeyOffset)
    if (key[0] !== 0x10 || key[rowKeyOffset - 1] !== tables.member || own.length !== 8) return
    const place = Buffer.from(key.subarray(1, rowKeyOffset - 1)).toString('hex')
    const rights = value === null ? { mode: 0, updated: 0 } : decodeMember(own, value)
    const who = `${userIdFromBytes(own)} ${place}`
    const [before, messages] = [sizes.get(place) ?? 0, this.#of(place)]
    this.#rights.changed(who, rights, before, messages.size, messages.get(before + 1)?.ts)
  }

  #message(place: string, seq: number, message: StoredMessage): void {
    const messages = this.#of(place)
    if (messages.has(seq)) this.wrong(`seq ${seq} was given out twice`)
    if (seq !== messages.size + 1) this.wrong(`seq ${seq} comes after ${messages.size}`)
    if (this.#stored.has(message.content)) this.wrong(`${message.content} is stored twice`)
    this.#stored.add(message.content)
    if (!this.attempts.has(JSON.parse(message.content)))
      this.wrong(`${message.content} was never sent`)
    messages.set(seq, message)
  }

  #of(place: string): Map<number, StoredMessage> {
    let messages = this.#messages.get(place)
    if (messages === undefined) this.#messages.set(place, (messages = new Map()))
    return messages
  }
}
