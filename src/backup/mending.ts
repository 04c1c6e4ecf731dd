import type { Row } from '../chat/entity.ts'
import type { Fact } from '../chat/fact.ts'
import { claimsOf, namesInFact, namesInRow } from '../chat/held-names.ts'
import { holderInRow, loginNameOf } from '../chat/name.ts'
import type { Held } from '../chat/name.ts'
import { isNobody } from '../chat/open-group.ts'
import type { OutboxItem } from '../chat/outcome.ts'
import { ifReadable, jsonRow } from '../chat/row-bytes.ts'
import { aliasesOf } from '../chat/tag-list.ts'
import { tables } from '../chat/tables.ts'
import { TopicState } from '../chat/topic-state.ts'
import { UserRecord } from '../chat/user-record.ts'
import type { Account } from '../chat/user-record.ts'
import { stateOf } from '../chat/user-set.ts'
import type { GroupId } from '../ids/group-id.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { topicFromKey } from '../ids/topic-key.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { parseUserId } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Effect } from '../partition/effect.ts'
import {
  entityKey,
  entityOf,
  isFileRow,
  isNameRow,
  rowKey,
  rowKeyOffset,
} from '../partition/rows.ts'
import { ChangedRows } from './changed-rows.ts'
import { FileCounts } from './file-counts.ts'
import type { NewPlaces } from './new-places.ts'
import type { Repository } from './repository.ts'
import { keyText, rowsIn } from './row-facts.ts'
import type { VerifiedBackup } from './verify.ts'

/** What a restore adds to a backup whose cluster has lost something. */
export interface Mends {
  /** Rows of unique names that come or go, with their partitions in the backup. */
  readonly rows: readonly (readonly [GroupId, Effect])[]
  readonly mail: readonly OutboxItem[]
  /** Users who get their login name back. Their passwords were lost with it. */
  readonly withoutPassword: readonly UserId[]
}

/** Reads all rows once more, unless there is no sign of a loss. `places` has seen them. `now`: wall time, ms. */
export async function findMends(
  { usable, showsLoss }: Pick<VerifiedBackup, 'usable' | 'showsLoss'>,
  from: Repository,
  places: NewPlaces,
  now: number,
): Promise<Mends> {
  const { partitions, isRescued = false } = usable
  if (!showsLoss && !isRescued) return { rows: [], mail: [], withoutPassword: [] }
  const mending = new Mending(partitions.length, now)
  for (const [i, chunks] of partitions.entries()) {
    const entities = new ChangedRows((name, rows) => (mending.takeEntity(name, rows), []))
    for (const chunk of chunks) {
      const rows = rowsIn(await from.get(chunk))
      entities.take(rows)
      for (const row of rows) {
        if (isNameRow(row.key)) mending.takeNameRow(i + 1, row)
        if (isFileRow(row.key)) mending.files.takeManifest(row)
      }
    }
    entities.end()
  }
  for (const item of places.underWay()) mending.takeMail(item)
  return mending.mends()
}

interface SeenUser extends Pick<Account, 'state' | 'erased'> {
  /** The names of its topics, with spaces between. One text takes far less memory than a set. */
  readonly list: string
}

interface SeenTopic {
  readonly name: TopicName
  readonly suspended: readonly UserId[]
  readonly owner: string
}

/**
 * Finds where entities disagree. Accounts and groups decide about their names and tags, topics about who is a member, and
 * accounts about their state. An entity that cannot be parsed decides nothing.
 */
class Mending {
  readonly files = new FileCounts()
  readonly #partitions: number
  readonly #now: number
  readonly #users = new Map<UserId, SeenUser>()
  /** The live topics that have this user as a member. */
  readonly #memberOf = new Map<UserId, SeenTopic[]>()
  readonly #unreadable = new Set<string>()
  /** The unique names that have a row, by their keys. */
  readonly #held = new Map<string, { partition: GroupId; holder: string }>()
  /** Pairs of a name's key and who has that name, or is about to. */
  readonly #had = new Set<string>()
  /** The rows that unique names need, by name. */
  readonly #claims = new Map<string, Held>()
  /** Pairs of a tag's key and whom it finds. */
  readonly #found = new Set<string>()
  readonly #tagged: (readonly [tag: string, target: TopicName])[] = []

  constructor(partitions: number, now: number) {
    this.#partitions = partitions
    this.#now = now
  }

  /** `rows`: all tables below messages. */
  takeEntity(name: TopicName, rows: readonly Row[]): void {
    if (kindOf(name) === 'fnd') return
    const uid = parseUserId(name)
    const isRead = ifReadable(() => {
      if (uid === null) this.#takeTopic(new TopicState(name, rows))
      else this.#takeUser(uid, new UserRecord(rows))
      for (const row of rows) this.#has(name, namesInRow(name, row))
      return true
    })
    if (isRead !== true) this.#unreadable.add(name)
  }

  takeNameRow(partition: GroupId, { key, value }: Effect): void {
    const [entity, table] = [keyText(entityOf(key)), key[rowKeyOffset - 1]]
    if (table === tables.carrier) this.#found.add(entity + topicFromKey(key, rowKeyOffset))
    if (table !== tables.self || value === null) return
    const holder = ifReadable(() => holderInRow(value))
    if (holder === undefined) this.files.takeQuota(entity, value)
    else this.#held.set(entity, { partition, holder })
  }

  /** Give it these after all rows. */
  takeMail(item: OutboxItem): void {
    const { to, fact } = item
    this.files.takeMail(item)
    // A lost account would neither take its new name nor give it up.
    const isRenamed = fact.kind === 'secret-changed' && this.#users.has(to as UserId)
    if (fact.kind === 'account' || isRenamed) this.#has(to, namesInFact(item))
  }

  mends(): Mends {
    const files = [...this.files.names(this.#now), ...this.files.quotas(this.#users.keys())]
    const mail = [...files, ...this.#tags(), ...this.#memberships(), ...this.#lostMembers()]
    return { ...this.#names(), mail }
  }

  #takeUser(uid: UserId, record: UserRecord): void {
    const { account } = record
    if (account === null) return
    const { state, erased, tags } = account
    const list = [...record.list].flatMap(([topic, { left }]) => (left > 0 ? [] : topic)).join(' ')
    this.#users.set(uid, { state, ...(erased && { erased }), list })
    this.files.takeNames(account)
    for (const [name, held] of claimsOf(uid, account, record)) this.#claims.set(name, held)
    for (const tag of tags) this.#tagged.push([tag, uid as string as TopicName])
  }

  #takeTopic(s: TopicState): void {
    if (!s.live) return
    const { owner, suspended, tags, epoch = 0 } = s.description
    const topic = { name: s.name, suspended, owner }
    const { attachments, scheduled } = s.rare
    this.files.takeNames(s.description, [...attachments.all(), ...scheduled.files()])
    for (const member of s.members.all()) {
      if (!member.subscribed || isNobody(s, member)) continue
      const topics = this.#memberOf.get(member.uid) ?? []
      topics.push(topic)
      this.#memberOf.set(member.uid, topics)
    }
    for (const alias of aliasesOf(tags)) this.#claims.set(`nam:${alias}`, { holder: s.name, epoch })
    for (const tag of tags) this.#tagged.push([tag, s.name])
  }

  #has(holder: string, names: readonly string[]): void {
    for (const name of names) {
      if (name.startsWith('nam:')) this.#had.add(keyText(entityKey(name)) + holder)
    }
  }

  /** A name that its holder does not have is free. Then each free name goes to who has it. */
  #names(): Pick<Mends, 'rows' | 'withoutPassword'> {
    const rows = new Map<string, readonly [GroupId, Effect]>()
    const put = (partition: GroupId, entity: string, value: Uint8Array | null): void => {
      const key = rowKey(Buffer.from(entity, 'latin1'), tables.self, new Uint8Array(0))
      rows.set(entity, [partition, { key, value }])
    }
    for (const [entity, { partition, holder }] of this.#held) {
      if (this.#had.has(entity + holder) || this.#unreadable.has(holder)) continue
      this.#held.delete(entity)
      put(partition, entity, null)
    }
    const withoutPassword: UserId[] = []
    for (const [name, held] of this.#claims) {
      const entity = keyText(entityKey(name))
      if (this.#held.has(entity)) continue
      put(partitionOf(name, this.#partitions), entity, jsonRow(held))
      if (name.startsWith(loginNameOf(''))) withoutPassword.push(held.holder as UserId)
    }
    return { rows: [...rows.values()], withoutPassword }
  }

  /** A tag learns of the carriers that it lacks. Lost ones do no harm: a search asks each before it shows them. */
  *#tags(): Generator<OutboxItem> {
    for (const [tag, target] of this.#tagged) {
      const to = `tag:${tag}`
      if (this.#found.has(keyText(entityKey(to)) + target)) continue
      yield { to, fact: { kind: 'tag', target, gone: false } }
    }
  }

  /** Each list gets exactly the topics that have its user as a member. These hear the state of the account, if they have missed it. */
  *#memberships(): Generator<OutboxItem> {
    const at = this.#now
    for (const [uid, user] of this.#users) {
      const unmatched = new Set(user.list === '' ? [] : (user.list.split(' ') as TopicName[]))
      for (const { name: topic, suspended } of this.#memberOf.get(uid) ?? []) {
        const assumed = suspended.includes(uid) ? 'susp' : 'ok'
        if (user.state !== assumed) yield { to: topic, fact: stateOf(uid, user) }
        if (unmatched.delete(topic) || user.state === 'del') continue
        const fact: Fact = { kind: 'list', topic, gone: false, at }
        yield { to: uid, fact: user.state === 'susp' ? { ...fact, suspended: true } : fact }
      }
      for (const topic of unmatched) {
        if (this.#unreadable.has(topic)) continue
        yield { to: uid, fact: { kind: 'list', topic, gone: true, at } }
      }
    }
  }

  /**
   * A group hears of a lost member as of a deleted one. No topic is told if that could delete it: an older backup may bring
   * the account back, but not the newer messages.
   */
  *#lostMembers(): Generator<OutboxItem> {
    for (const [uid, topics] of this.#memberOf) {
      if (this.#users.has(uid) || this.#unreadable.has(uid)) continue
      for (const { name, owner } of topics) {
        // If the owner is deleted, this member may inherit the group first.
        const mayOwn = uid === owner || this.#users.get(owner as UserId)?.state === 'del'
        if (kindOf(name) !== 'grp' || mayOwn) continue
        yield { to: name, fact: stateOf(uid, { state: 'del' }) }
      }
    }
  }
}
