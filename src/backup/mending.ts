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
import { entityKey, entityOf, isNameRow, rowKey, rowKeyOffset } from '../partition/rows.ts'
import { ChangedRows } from './changed-rows.ts'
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
      for (const row of rows) if (isNameRow(row.key)) mending.takeNameRow(i + 1, row)
    }
    entities.end()
  }
  for (const item of places.underWay()) mending.takeMail(item)
  return mending.mends()
}

interface SeenUser extends Pick<Account, 'state' | 'erased'> {
  readonly list: Set<TopicName>
}

interface SeenTopic {
  readonly members: ReadonlySet<UserId>
  readonly suspended: readonly UserId[]
  readonly owner: string
}

/**
 * Finds where entities disagree. Accounts and groups decide about their names and tags, topics about who is a member, and
 * accounts about their state. An entity that cannot be parsed decides nothing.
 */
class Mending {
  readonly #partitions: number
  readonly #now: number
  readonly #users = new Map<UserId, SeenUser>()
  /** Those that are live. */
  readonly #topics = new Map<TopicName, SeenTopic>()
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
    if (holder !== undefined) this.#held.set(entity, { partition, holder })
  }

  /** Give it these after all rows. */
  takeMail(item: OutboxItem): void {
    const { to, fact } = item
    if (fact.kind === 'account' || fact.kind === 'secret-changed') this.#has(to, namesInFact(item))
  }

  mends(): Mends {
    return { ...this.#names(), mail: [...this.#tags(), ...this.#lists(), ...this.#members()] }
  }

  #takeUser(uid: UserId, record: UserRecord): void {
    const { account } = record
    if (account === null) return
    const { state, erased, tags } = account
    const list = new Set([...record.list].flatMap(([topic, { left }]) => (left > 0 ? [] : topic)))
    this.#users.set(uid, { state, ...(erased && { erased }), list })
    for (const [name, held] of claimsOf(uid, account, record)) this.#claims.set(name, held)
    for (const tag of tags) this.#tagged.push([tag, uid as string as TopicName])
  }

  #takeTopic(s: TopicState): void {
    if (!s.live) return
    const { owner, suspended, tags, epoch = 0 } = s.description
    const members = [...s.members.all()].filter((it) => it.subscribed && !isNobody(s, it))
    this.#topics.set(s.name, { members: new Set(members.map(({ uid }) => uid)), suspended, owner })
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

  /** A topic leaves the list of whoever is no member. */
  *#lists(): Generator<OutboxItem> {
    for (const [uid, { list }] of this.#users) {
      for (const topic of list) {
        if (this.#topics.get(topic)?.members.has(uid) || this.#unreadable.has(topic)) continue
        yield { to: uid, fact: { kind: 'list', topic, gone: true, at: this.#now } }
      }
    }
  }

  /**
   * A topic enters the list of each member, and hears what has become of them. It is not told of a lost account if that would
   * delete it: an older backup may bring the account back, but not the newer messages.
   */
  *#members(): Generator<OutboxItem> {
    for (const [topic, { members, suspended, owner }] of this.#topics) {
      for (const uid of members) {
        if (this.#unreadable.has(uid)) continue
        const user = this.#users.get(uid)
        if (user === undefined) {
          const mayOwn = uid === owner || this.#users.get(owner as UserId)?.state === 'del'
          if (kindOf(topic) !== 'grp' || mayOwn) continue
          yield { to: topic, fact: stateOf(uid, { state: 'del' }) }
          continue
        }
        const assumed = suspended.includes(uid) ? 'susp' : 'ok'
        if (user.state !== assumed) yield { to: topic, fact: stateOf(uid, user) }
        if (user.state === 'del' || user.list.has(topic)) continue
        const fact: Fact = { kind: 'list', topic, gone: false, at: this.#now }
        yield { to: uid, fact: user.state === 'susp' ? { ...fact, suspended: true } : fact }
      }
    }
  }
}
