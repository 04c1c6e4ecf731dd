import type { FileId } from '../ids/file-id.ts'
import { topicFromKey, topicKey } from '../ids/topic-key.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { ownJson } from '../limits.ts'
import { selfTopicMode } from './access-mode.ts'
import type { AccessMode } from './access-mode.ts'
import { columnsWeight, descColumns, pickColumns } from './columns.ts'
import type { DescColumns } from './columns.ts'
import type { AuthLevel } from './command.ts'
import { Devices } from './devices.ts'
import { ProvedAddresses } from './proved-addresses.ts'
import type { Row } from './entity.ts'
import type { NewAccount } from './fact.ts'
import { FirstToLeave } from './first-to-leave.ts'
import type { Write } from './outcome.ts'
import type { Defaults } from './rights.ts'
import { RowReader, RowWriter, fromJsonRow, jsonRow } from './row-bytes.ts'
import { tables } from './tables.ts'

/**
 * Topics that a user has left, and of which the user's devices may still have to hear. Above: the
 * first are forgotten.
 */
export const maxGoneTopics = 1_024
/**
 * Topics in a user's list to which others may add. Above: invitations to groups are refused. Whoever logs in has to read the whole list, so
 * somebody else could make that slow for them.
 */
export const maxInvited = 2_048
/**
 * Groups and channels in a user's list. Above: the user makes and joins no further one. Others cannot bring that about: they add
 * to groups only up to {@link maxInvited}, and chats of two do not count.
 */
export const maxGroups = 16_384

/** The serial of an account whose logins nobody has ended yet. */
export const firstSerial = 1

/** An account, as it is stored. */
export interface Account extends DescColumns {
  state: 'ok' | 'susp' | 'del'
  level: AuthLevel
  created: number
  updated: number
  defaults: Defaults
  tags: readonly string[]
  /** Tokens with another serial are revoked. */
  serial: number
  /** The next serial is not below this. The cluster that a restore has replaced may have made tokens with lower ones. */
  leastSerial?: number
  /** The rights that users want on their own `me`. Without P others do not see them online. */
  want: AccessMode
  /** When data changed that only the user sees. */
  privateUpdated: number
  login?: string
  /** It is back from a backup, and gets the tag `basic:…` when it has its login name again. */
  awaitsLoginTag?: true
  /** As in NewAccount. */
  externalId?: string
  /** Files that the user listed beside the description. */
  files?: readonly FileId[]
  /** Methods (`email`, `tel`) by which the user must have proved an address. */
  needs?: readonly string[]
  /** The user wants to be forgotten: older backups must not have them either (backup/erase.ts). */
  erased?: true
  /** Keys of the latest requests of administrators and programs that were carried out (Repeatable, Keyed). */
  orders?: readonly string[]
  /** The epoch of the user's claims of unique tags. Missing: 0, none was given up yet. */
  epoch?: number
  /** Numbers that restores of the whole cluster have left out since the account began. Missing: 0. */
  leap?: number
}

/** A topic in a user's list. `left` 0: it is in the list now. */
export interface Listed {
  readonly updated: number
  readonly left: number
}

const key = {
  account: new Uint8Array(0),
  seen: Uint8Array.of(1),
  credentials: Uint8Array.of(2),
  devices: Uint8Array.of(3),
} as const

/** The whole state of a user, and which of its rows have changed. */
export class UserRecord {
  account: Account | null = null
  seen: { readonly when: number; readonly ua: string } | null = null
  readonly list = new Map<TopicName, Listed>()
  readonly credentials: ProvedAddresses
  readonly devices: Devices
  #accountBytes = 0
  #accountDirty = false
  #seenDirty = false
  readonly #dirty = new Set<TopicName>()
  #gone = 0
  #groups = 0
  readonly #firstGone = new FirstToLeave(this.list)

  constructor(rows: readonly Row[]) {
    const self = ([name]: Uint8Array): Row | undefined =>
      rows.find((row) => row.table === tables.self && row.key[0] === name)
    this.credentials = new ProvedAddresses(self(key.credentials))
    this.devices = new Devices(self(key.devices))
    for (const row of rows) {
      if (row.table === tables.self && row.key.length === 0) {
        this.account = fromJsonRow(row.value) as Account
        this.#accountBytes = columnsWeight(this.account, row.value)
      } else if (row.table === tables.self && row.key[0] === key.seen[0]) {
        this.seen = fromJsonRow(row.value) as { when: number; ua: string }
      }
    }
    this.read(rows.filter(({ table }) => table === tables.list))
  }

  /** Takes stored rows of the list. */
  read(rows: readonly Row[]): void {
    for (const row of rows) {
      const reader = new RowReader(row.value)
      const listed = { updated: reader.varint(), left: reader.varint() }
      const topic = topicFromKey(row.key)
      this.list.set(topic, listed)
      if (listed.left > 0) this.#gone++
      else this.#countGroup(topic, 1)
    }
  }

  begin(said: NewAccount): void {
    const account = ownJson(said)
    const { level, at, defacs, tags, login, externalId, files, needs } = account
    this.account = {
      state: 'ok',
      level,
      created: at,
      updated: at,
      defaults: defacs,
      tags,
      serial: firstSerial,
      want: selfTopicMode,
      privateUpdated: at,
      ...(login === undefined ? {} : { login }),
      ...(externalId === undefined ? {} : { externalId }),
      ...(files === undefined ? {} : { files }),
      ...(needs === undefined ? {} : { needs }),
      ...pickColumns(account, descColumns),
    }
    for (const address of account.addresses ?? []) this.credentials.expect(address, at)
    this.#accountDirty = true
  }

  touchAccount(): void {
    this.#accountDirty = true
  }

  see(when: number, ua: string): void {
    this.seen = { when, ua }
    this.#seenDirty = true
  }

  /** Returns true if the list has changed. */
  setListed(topic: TopicName, gone: boolean, at: number): boolean {
    const before = this.list.get(topic)
    if (before === undefined && gone) return false
    const was = before !== undefined && before.left === 0
    this.list.set(topic, { updated: at, left: gone ? at : 0 })
    this.#dirty.add(topic)
    if (was === gone) this.#countGroup(topic, gone ? -1 : 1)
    if (was && gone) this.#gone++
    if (before !== undefined && !was && !gone) this.#gone--
    if (this.#gone > maxGoneTopics) this.#forgetOne(at)
    return was === gone
  }

  /** A topic still knows the user, and so must hear if the account is suspended or deleted. A restored account has forgotten it. */
  rememberLeft(topic: TopicName, at: number): void {
    if (this.list.has(topic)) return
    this.setListed(topic, false, at)
    this.setListed(topic, true, at)
  }

  /** They must be in the list. */
  forgetTopics(topics: Iterable<TopicName>): void {
    for (const topic of topics) {
      if (this.list.get(topic)!.left > 0) this.#gone--
      else this.#countGroup(topic, -1)
      this.list.delete(topic)
      this.#dirty.add(topic)
    }
  }

  /** Into an empty list. The rows stay as they are. */
  takeOverList(before: UserRecord): void {
    for (const [topic, listed] of before.list) this.list.set(topic, listed)
    this.#gone = before.#gone
    this.#groups = before.#groups
  }

  forgetSeen(): void {
    this.seen = null
    this.#seenDirty = true
  }

  /** How many topics are in the list. */
  get topics(): number {
    return this.list.size - this.#gone
  }

  /** How many of them are groups or channels. */
  get groups(): number {
    return this.#groups
  }

  /** Approximate bytes in memory. */
  get weight(): number {
    return 2_000 + this.#accountBytes + this.list.size * 150 + this.devices.weight
  }

  takeWrites(): Write[] {
    const writes: Write[] = []
    if (this.#accountDirty && this.account !== null) {
      const value = jsonRow(this.account)
      writes.push({ table: tables.self, key: key.account, value })
      this.#accountBytes = columnsWeight(this.account, value)
    }
    if (this.#seenDirty) {
      const value = this.seen === null ? null : jsonRow(this.seen)
      writes.push({ table: tables.self, key: key.seen, value })
    }
    if (this.credentials.dirty) {
      const value = jsonRow(this.credentials.encode())
      writes.push({ table: tables.self, key: key.credentials, value })
      this.credentials.dirty = false
    }
    if (this.devices.dirty) {
      const devices = this.devices.encode()
      const value = devices === null ? null : jsonRow(devices)
      writes.push({ table: tables.self, key: key.devices, value })
      this.devices.dirty = false
    }
    for (const topic of this.#dirty) {
      const listed = this.list.get(topic)
      const value =
        listed === undefined
          ? null
          : new RowWriter().varint(listed.updated).varint(listed.left).done()
      writes.push({ table: tables.list, key: topicKey(topic), value })
    }
    this.#accountDirty = false
    this.#seenDirty = false
    this.#dirty.clear()
    return writes
  }

  #countGroup(topic: TopicName, by: 1 | -1): void {
    if (kindOf(topic) === 'grp') this.#groups += by
  }

  #forgetOne(at: number): void {
    const topic = this.#firstGone.find(at)
    if (topic !== undefined) this.forgetTopics([topic])
  }
}
