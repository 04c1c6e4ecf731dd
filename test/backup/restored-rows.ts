import { keyText, nameOf, topicRowOf } from '../../src/backup/row-facts.ts'
import { O } from '../../src/chat/access-mode.ts'
import type { Row } from '../../src/chat/entity.ts'
import { decodeManifest, usageOf, usageOfAll } from '../../src/chat/file-manifest.ts'
import type { Manifest } from '../../src/chat/file-manifest.ts'
import { claimsOf } from '../../src/chat/held-names.ts'
import type { Held } from '../../src/chat/name.ts'
import { isNobody } from '../../src/chat/open-group.ts'
import { fromJsonRow } from '../../src/chat/row-bytes.ts'
import { shownFiles } from '../../src/chat/shown-files.ts'
import { tables } from '../../src/chat/tables.ts'
import { aliasesOf } from '../../src/chat/tag-list.ts'
import { TopicState } from '../../src/chat/topic-state.ts'
import { UserRecord } from '../../src/chat/user-record.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { topicFromKey } from '../../src/ids/topic-key.ts'
import { kindOf } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { Effect } from '../../src/partition/effect.ts'
import { entityKey, entityOf, isFileRow, isNameRow } from '../../src/partition/rows.ts'
import { outboxItemKey, rowKeyOffset } from '../../src/partition/rows.ts'

/** The rows of each partition. */
export type Rows = readonly (readonly Effect[])[]

const hashOf = (name: string): string => keyText(entityKey(name))

/** All entities of a world, read from its rows. */
export class RestoredRows {
  readonly users = new Map<UserId, UserRecord>()
  /** Also deleted ones. */
  readonly topics = new Map<TopicName, TopicState>()
  readonly files = new Map<string, Manifest>()
  /** The row of a name or a quota, by its hash. */
  readonly #hashed = new Map<string, any>()
  readonly #carriers = new Set<string>()
  /** Messages in outboxes. */
  underWay = 0

  constructor(all: Rows) {
    const rowsOf = new Map<TopicName, Row[]>()
    for (const row of all.flat()) {
      const { key, value } = row
      const [found, entity, table] = [topicRowOf(row), entityOf(key), key[rowKeyOffset - 1]]
      if (key[0] === outboxItemKey(1, 1)[0]) this.underWay++
      if (isFileRow(key)) this.files.set(fileIdFromBytes(entity, 1), decodeManifest(value!))
      if (isNameRow(key) && table === tables.carrier)
        this.#carriers.add(keyText(entity) + topicFromKey(key, rowKeyOffset))
      if (isNameRow(key) && table === tables.self && key.length === rowKeyOffset)
        this.#hashed.set(keyText(entity), fromJsonRow(value!))
      if (found !== null && found.table < tables.stop)
        rowsOf.set(nameOf(found), [...(rowsOf.get(nameOf(found)) ?? []), found])
    }
    for (const [name, rows] of rowsOf) {
      if (kindOf(name) === 'me') this.users.set(name as string as UserId, new UserRecord(rows))
      else if (kindOf(name) !== 'fnd') this.topics.set(name, new TopicState(name, rows))
    }
  }

  /** Where they disagree. `isRescued`: without what docs/operating/lost-majority.md says is not mended. */
  *wrongs(isRescued: boolean): Generator<string> {
    if (this.underWay > 0) yield `mail: ${this.underWay} stuck`
    yield* this.#names(isRescued)
    yield* this.#members(isRescued)
    yield* this.#files(isRescued)
  }

  get #live(): TopicState[] {
    return [...this.topics.values()].filter(({ live }) => live)
  }

  *#names(isRescued: boolean): Generator<string> {
    const claims: (readonly [string, Held])[] = []
    const tagged: string[][] = []
    for (const [uid, record] of this.users) {
      if (record.account === null) continue
      claims.push(...claimsOf(uid, record.account, record))
      tagged.push(...record.account.tags.map((tag) => [tag, uid]))
    }
    for (const { name: holder, description } of this.#live) {
      claims.push(...aliasesOf(description.tags).map((it) => [`nam:${it}`, { holder }] as const))
      tagged.push(...description.tags.map((tag) => [tag, holder]))
    }
    const pairs = new Set(claims.map(([name, { holder }]) => hashOf(name) + holder))
    for (const [name, { holder }] of claims) {
      const held: Held | undefined = this.#hashed.get(hashOf(name))
      const isShared = isRescued && pairs.has(hashOf(name) + held?.holder)
      if (held?.holder !== holder && !isShared)
        yield `name: ${name} of ${holder} has ${held?.holder}`
    }
    // Other names may be claimed and not used. The next who wants one asks its holder.
    for (const [hash, { holder, secret }] of this.#hashed)
      if (secret !== undefined && !pairs.has(hash + holder)) yield `login: ${holder} has one more`
    for (const [tag, target] of tagged)
      if (!this.#carriers.has(hashOf(`tag:${tag}`) + target)) yield `tag: ${tag} lacks ${target}`
    if (!isRescued && this.#carriers.size !== tagged.length) yield 'tag: one finds too many'
  }

  *#members(isRescued: boolean): Generator<string> {
    for (const s of this.#live) {
      const { name, kind, description } = s
      const members = [...s.members.all()].filter((it) => it.subscribed)
      const owners = members.filter(({ mode }) => (mode & O) !== 0).map(({ uid }) => uid)
      if (kind === 'grp' && owners.join() !== description.owner)
        yield `owner: ${name} has ${owners.join()}`
      for (const { uid } of members.filter((it) => !isNobody(s, it))) {
        const user = this.users.get(uid)
        const assumed = description.suspended.includes(uid) ? 'susp' : 'ok'
        if (user === undefined && isRescued) continue
        if (user?.account?.state !== assumed)
          yield `state: ${name} takes ${uid} (${user?.account?.state}) for ${assumed}`
        else if (user.list.get(name)?.left !== 0) yield `list: ${uid} lacks ${name}`
      }
    }
    for (const [uid, { list }] of this.users)
      for (const [name, { left }] of list) {
        const s = this.topics.get(name)
        if (left === 0 && !(s?.live && s.members.subscribed(uid)))
          yield `stale list: ${uid} has ${name}`
      }
  }

  *#files(isRescued: boolean): Generator<string> {
    const accounts = [...this.users.values()].flatMap(({ account }) => account ?? [])
    const cards = [...accounts, ...this.#live.map(({ description }) => description)]
    const names: string[] = [
      ...cards.flatMap((it) => [...shownFiles(it.public), ...(it.files ?? [])]),
      ...this.#live.flatMap(({ rare }) => [...rare.attachments.all(), ...rare.scheduled.files()]),
    ]
    for (const [id, { named, isTakenDown }] of this.files) {
      const count = names.filter((it) => it === id).length
      if (named < count && !isTakenDown) yield `file low: ${id} counts ${named} of ${count}`
      if (named > count && !isRescued) yield `file high: ${id} counts ${named} of ${count}`
    }
    for (const uid of [null, ...this.users.keys()]) {
      const own = [...this.files.values()].filter((it) => uid === null || it.uid === uid)
      const sum = own.reduce((bytes, { file }) => bytes + (file?.size ?? 0), 0)
      const name = uid === null ? usageOfAll : usageOf(uid)
      const bytes = this.#hashed.get(hashOf(name))?.bytes ?? 0
      if (bytes !== sum) yield `quota: ${name} counts ${bytes} of ${sum}`
    }
  }
}
