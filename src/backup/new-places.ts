import { sometimes } from '../assert.ts'
import { appKeysName } from '../chat/app-keys.ts'
import { auditName } from '../chat/audit.ts'
import { usageOfAll } from '../chat/file-manifest.ts'
import { namesInFact, namesInRow, senderOf } from '../chat/held-names.ts'
import { keyEntities, keyEntityName } from '../chat/idempotency-keys.ts'
import { invitationsName } from '../chat/invitations.ts'
import type { OutboxItem } from '../chat/outcome.ts'
import { ifReadable } from '../chat/row-bytes.ts'
import { tables } from '../chat/tables.ts'
import { fileIdFromBytes } from '../ids/file-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { topicFromKey } from '../ids/topic-key.ts'
import { userIdFromBytes } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Effect } from '../partition/effect.ts'
import { decodeOutboxItem, encodeOutboxItem } from '../partition/outbox.ts'
import {
  counterValue,
  entityKey,
  entityOf,
  isEntityRow,
  isFileRow,
  isTopicRow,
  outboxCounterKey,
  outboxItemKey,
  readMailRow,
} from '../partition/rows.ts'
import { keyText, nameOf, topicRowOf, userKeyBytes } from './row-facts.ts'
import type { TopicRow } from './row-facts.ts'

const monthMs = 31 * 86_400_000

interface UnderWay {
  readonly source: GroupId
  readonly counter: number
  readonly item: OutboxItem
}

/**
 * Where everything of a backup belongs in a cluster with another number of partitions. It must have seen all rows before it is asked.
 *
 * Both numbers are powers of two, and a partition is the lowest bits of a hash. So with fewer partitions the old one tells the new one.
 * With more it does not, and rows of names and tags hold only a hash of their name. Then the names come from the users and
 * topics that have them. A name that nobody has is left out: it is free.
 */
export class NewPlaces {
  readonly #from: number
  readonly #to: number
  readonly #erased: ReadonlySet<UserId>
  /** The partitions of entities whose names do not follow from their keys, by key. Only if the number grows. */
  readonly #named = new Map<string, GroupId>()
  /** Outbox messages that had not been taken, by the partitions between which they were. */
  readonly #sent = new Map<string, UnderWay[]>()
  readonly #taken = new Map<string, number>()

  /** `now`: wall time, ms. `erased`: the users who were taken out of the backup. */
  constructor(from: number, to: number, now: number, erased: readonly UserId[] = []) {
    this.#erased = new Set(erased)
    this.#from = from
    this.#to = to
    if (!this.#grows) return
    for (const name of [usageOfAll, invitationsName, appKeysName]) this.#know(name)
    for (let n = 0; n < keyEntities; n++) this.#know(keyEntityName(n))
    for (let at = 0; at <= now + monthMs; at += monthMs / 2) this.#know(auditName(at))
  }

  /** Takes a row of the backup. Rows of a partition come in the order of their keys. */
  take(partition: GroupId, row: Effect): void {
    const found = topicRowOf(row)
    if (found?.table === tables.member) this.#tellIfErased(partition, found)
    if (this.#grows && found?.table === tables.self) {
      for (const name of ifReadable(() => namesInRow(nameOf(found), found)) ?? []) this.#know(name)
    }
    if (isEntityRow(row.key) || row.value === null) return
    const mail = readMailRow(row.key, row.value)
    if (mail.kind === 'inbox') this.#taken.set(`${mail.source} ${partition}`, mail.counter)
    if (mail.kind !== 'item') return
    const { counter, target } = mail
    const item = decodeOutboxItem(row.value)
    if (this.#grows) for (const name of namesInFact(item)) this.#know(name)
    this.#send(`${partition} ${target}`, { source: partition, counter, item })
  }

  /** The partition of an entity's row that was in `old`. Null: it is left out. */
  of(old: GroupId, { key }: Effect): GroupId | null {
    if (!this.#grows) return this.#lower(old)
    if (isTopicRow(key)) return partitionOf(topicFromKey(key, 1), this.#to)
    if (isFileRow(key)) return partitionOf(fileIdFromBytes(key, 2), this.#to)
    const place = this.#named.get(keyText(entityOf(key)))
    sometimes(place === undefined, 'backup: a name that nobody has was left out')
    return place ?? null
  }

  /**
   * The outboxes of the new cluster: what had been sent and not taken, numbered anew. Messages from one entity to another keep their
   * order, also with those that will follow. `added` come behind them, each from the sender that it names.
   */
  mail(added: readonly OutboxItem[] = []): ReadonlyMap<GroupId, readonly Effect[]> {
    const rows = new Map<GroupId, Effect[]>()
    const last = new Map<string, number>()
    const send = (from: GroupId, item: OutboxItem): void => {
      const target = partitionOf(item.to, this.#to)
      const next = (last.get(`${from} ${target}`) ?? 0) + 1
      last.set(`${from} ${target}`, next)
      const of = rows.get(from) ?? []
      of.push({ key: outboxItemKey(target, next), value: encodeOutboxItem(item) })
      of.push({ key: outboxCounterKey(target), value: counterValue(next) })
      rows.set(from, of)
    }
    for (const { source, item } of this.#notTaken()) {
      const sender = this.#grows ? senderOf(item.fact, item.to) : null
      send(sender === null ? this.#lower(source) : partitionOf(sender, this.#to), item)
    }
    for (const item of added) {
      send(partitionOf(senderOf(item.fact, item.to) ?? item.to, this.#to), item)
    }
    return rows
  }

  /** What had been sent and not taken. */
  underWay(): OutboxItem[] {
    return this.#notTaken().map(({ item }) => item)
  }

  #notTaken(): UnderWay[] {
    return [...this.#sent].flatMap(([lane, waiting]) =>
      waiting.filter(({ counter }) => counter > (this.#taken.get(lane) ?? 0)),
    )
  }

  /** An account that was erased in the backup has not told its topics. They hear it after the restore, as from a living cluster. */
  #tellIfErased(source: GroupId, row: TopicRow): void {
    if (this.#erased.size === 0 || row.key.length !== userKeyBytes) return
    const uid = userIdFromBytes(row.key)
    if (!this.#erased.has(uid)) return
    const fact = { kind: 'user-state', uid, state: 'del', erased: true } as const
    this.#send('erased', { source, counter: 1, item: { to: nameOf(row), fact } })
  }

  #send(lane: string, message: UnderWay): void {
    const waiting = this.#sent.get(lane) ?? []
    waiting.push(message)
    this.#sent.set(lane, waiting)
  }

  get #grows(): boolean {
    return this.#to > this.#from
  }

  #lower(old: GroupId): GroupId {
    return ((old - 1) & (this.#to - 1)) + 1
  }

  #know(name: string): void {
    this.#named.set(keyText(entityKey(name)), partitionOf(name, this.#to))
  }
}
