import { fileNamed } from '../chat/attachments.ts'
import { decodeManifest, usageOf, usageOfAll } from '../chat/file-manifest.ts'
import type { Manifest } from '../chat/file-manifest.ts'
import { decodeMessage, messageFacts, senderTail } from '../chat/message-row.ts'
import { Reactions } from '../chat/reactions.ts'
import { fromJsonRow, ifReadable, numberFromKey } from '../chat/row-bytes.ts'
import type { Row } from '../chat/entity.ts'
import type { OutboxItem, Write } from '../chat/outcome.ts'
import { joinSpans } from '../chat/seq-ranges.ts'
import type { Span } from '../chat/seq-ranges.ts'
import { authorIn, Scheduled } from '../chat/scheduled.ts'
import { listFiles, tellShown } from '../chat/shown-files.ts'
import { tables } from '../chat/tables.ts'
import { TopicState } from '../chat/topic-state.ts'
import { UserRecord } from '../chat/user-record.ts'
import { emptyAccount } from '../chat/user-set.ts'
import { fileIdFromBytes } from '../ids/file-id.ts'
import type { FileId } from '../ids/file-id.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { topicFromKey } from '../ids/topic-key.ts'
import { kindOf, soleUser } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { parseUserId, readWord, userIdBytes, userIdFromBytes } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { encodeEffects } from '../partition/effect.ts'
import type { Effect } from '../partition/effect.ts'
import { decodeOutboxItem, encodeOutboxItem } from '../partition/outbox.ts'
import {
  isEntityRow,
  isFileRow,
  isMessageRow,
  readMailRow,
  rowKeyOffset,
} from '../partition/rows.ts'
import { withMail } from './added-mail.ts'
import { ChangedRows } from './changed-rows.ts'
import { chunksOf } from './chunks.ts'
import type { Pages } from './chunks.ts'
import type { BackupSource } from './create.ts'
import type { BackupManifest } from './manifest.ts'
import type { Repository } from './repository.ts'
import { erasedUserIn, nameOf, rowsIn, topicRowOf, userKeyBytes } from './row-facts.ts'
import type { TopicRow } from './row-facts.ts'
import { unheardNames } from './unheard-names.ts'
import type { UnheardNames } from './unheard-names.ts'

/**
 * Takes what these users were and wrote out of a backup: account, login name and password, messages, files, notes. Stores
 * the changed chunks, and returns the manifest that lists them instead of the old ones. What others wrote stays, and so does
 * the audit log. `isSuspect`: false for a partition, counted from 0, that needs no look.
 */
export async function eraseFromBackup(
  manifest: BackupManifest,
  at: Repository,
  users: ReadonlySet<UserId>,
  isSuspect: (partition: number) => boolean = () => true,
): Promise<BackupManifest> {
  const partitions = [...manifest.partitions]
  const files = new Set<FileId>()
  const released = new Set<string>()
  let { messages, bytes } = manifest.counts
  const clean = async (partition: number, unheard?: UnheardNames): Promise<void> => {
    const chunks = partitions[partition] ?? []
    const erasure = new Erasure(users, unheard)
    let bytesBefore = 0
    for (const chunk of chunks) {
      const content = await at.get(chunk)
      bytesBefore += content.length
      for (const row of rowsIn(content)) erasure.look(row)
    }
    if (!erasure.isNeeded) return
    const written = await rewrite(chunks, at, erasure, partitions.length)
    partitions[partition] = written.map(({ name }) => name)
    bytes += written.reduce((sum, chunk) => sum + chunk.bytes, 0) - bytesBefore
    messages -= erasure.messageCount
    for (const file of erasure.files) files.add(file)
    for (const { to, fact } of erasure.outbox) if (fact.kind === 'file-named') released.add(to)
  }
  for (const partition of partitions.keys()) if (isSuspect(partition)) await clean(partition)
  // Only now is it known which files of a sign-up nobody else names.
  const ofSignUps = manifest.files
    .filter(({ id, uid }) => !uid && released.has(id) && !files.has(id))
    .map(({ id }) => id)
  const unheard = await unheardNames(ofSignUps, partitions, at)
  for (const group of new Set(ofSignUps.map((id) => partitionOf(id, partitions.length)))) {
    await clean(group - 1, unheard)
  }
  for (const { id, size } of manifest.files) if (files.has(id)) bytes -= size
  return {
    ...manifest,
    counts: { ...manifest.counts, messages, bytes },
    partitions,
    files: manifest.files.filter(({ id }) => !files.has(id)),
    missingFiles: manifest.missingFiles.filter((id) => !files.has(id)),
    ...(manifest.deletedFiles && {
      deletedFiles: manifest.deletedFiles.filter((id) => !files.has(id)),
    }),
    erased: [...new Set([...(manifest.erased ?? []), ...users])],
  }
}

/** The users whom a cluster knows as erased. It reads all rows. */
export async function erasedIn(cut: Pick<BackupSource, 'partitions' | 'rows'>): Promise<UserId[]> {
  const erased: UserId[] = []
  for (let partition = 1; partition <= cut.partitions; partition++) {
    for await (const rows of cut.rows(partition)) {
      erased.push(...rows.flatMap((row) => erasedUserIn(row) ?? []))
    }
  }
  return erased
}

/**
 * Takes the users out of all backups in a place that do not know them as erased yet. Returns the ids of those. What nothing
 * needs any more is removed by `prune`. A damaged backup stays as it is, and `at.unusable` names it. The `spared` ones stay, too.
 */
export async function eraseFromAll(
  erased: readonly UserId[],
  at: Repository,
  spared: readonly string[] = [],
): Promise<string[]> {
  const changed: string[] = []
  for (const id of await at.ids()) {
    // One that the place has failed to give may be of another cluster.
    if (spared.includes(id) || at.notGiven.has(id)) continue
    const cleaned = await at.ifUsable(id, (manifest) => {
      const done = new Set(manifest.erased)
      const users = new Set(erased.filter((user) => !done.has(user)))
      return users.size === 0 ? null : eraseFromBackup(manifest, at, users)
    })
    if (cleaned === null) continue
    await at.save(cleaned)
    changed.push(id)
  }
  return changed
}

/**
 * True for the files of these users. A file of a sign-up has no uploader, so nobody knows whose it was once it is deleted: it
 * goes with whoever is erased.
 */
export function isErasedFile(
  { uid, isDeleted }: Pick<Manifest, 'uid' | 'isDeleted'>,
  users: ReadonlySet<UserId>,
): boolean {
  return uid === '' ? isDeleted === true && users.size > 0 : users.has(uid)
}

/** Who has written a message, now or for later, or has reacted to one. Nobody, if the row cannot be parsed. */
export function authorsIn(row: TopicRow): readonly string[] {
  const { table, key, value } = row
  const authors = ifReadable(() => {
    if (table === tables.messages) return [messageFacts(value).from]
    if (table === tables.scheduled) return [authorIn(key)]
    return table === tables.reaction ? [...new Reactions([row]).users(numberFromKey(key))] : []
  })
  return authors ?? []
}

/** Makes the test for a message or reaction of one of these users. Each backup asks that of all its rows, and most are messages. */
export function writtenByAny(users: readonly UserId[]): (row: Effect) => boolean {
  const names = new Set<string>(users)
  const tails = new Set(users.map((user) => readWord(userIdBytes(user), 4)))
  return (row) => {
    if (users.length === 0 || row.value === null) return false
    if (isMessageRow(row.key) && !tails.has(senderTail(row.value))) return false
    const found = topicRowOf(row)
    return found !== null && authorsIn(found).some((author) => names.has(author))
  }
}

/** Rows of whole topics, as a backup would have them after the erasure of these users. It reads `rows` twice. */
export async function* withoutUsers(
  rows: () => AsyncIterable<readonly [TopicRow, Effect]>,
  users: ReadonlySet<UserId>,
): AsyncGenerator<Effect> {
  const erasure = new Erasure(users)
  for await (const [, row] of rows()) erasure.look(row)
  const changed = new ChangedRows((name, small) => erasure.hide(name, small))
  for await (const [, row] of rows()) {
    const left = erasure.without(row)
    if (left !== null) yield* changed.take([left])
  }
  yield* changed.end()
}

interface WrittenChunk {
  readonly name: string
  /** Before it is compressed. */
  readonly bytes: number
}

async function rewrite(
  chunks: readonly string[],
  at: Repository,
  erasure: Erasure,
  partitions: number,
): Promise<WrittenChunk[]> {
  const mail: Effect[] = []
  const changed = new ChangedRows((name, rows) => erasure.hide(name, rows))
  const pages = async function* (): AsyncGenerator<readonly Effect[]> {
    for (const chunk of chunks) {
      const rows = rowsIn(await at.get(chunk)).flatMap((row) => erasure.without(row) ?? [])
      for (const row of rows) if (!isEntityRow(row.key)) mail.push(row)
      yield changed.take(rows.filter(({ key }) => isEntityRow(key)))
    }
    yield changed.end()
  }
  const entities = await putRows(pages(), at)
  // The outbox stands first, and is complete last.
  return [...(await putRows([withMail(mail, erasure.outbox, partitions)], at)), ...entities]
}

async function putRows(pages: Pages, at: Repository): Promise<WrittenChunk[]> {
  const written: WrittenChunk[] = []
  for await (const rows of chunksOf(pages)) {
    const content = encodeEffects(rows)
    written.push({ name: (await at.put(content)).name, bytes: content.length })
  }
  return written
}

/** The user or topic whose names or tags a message holds. Null: it holds none. */
function whoseNames({ to, fact }: OutboxItem): string | null {
  if (fact.kind === 'account' || fact.kind === 'secret-changed') return to
  if (fact.kind === 'name-free' || fact.kind === 'login-level') return fact.holder
  return fact.kind === 'tag' ? fact.target : null
}

/** What has to go out of one partition. It sees all rows first. */
class Erasure {
  readonly #users: ReadonlySet<UserId>
  /** Of the files of sign-ups that the users had named. It is known only after a first look at all partitions. */
  readonly #unheard: UnheardNames
  /** Messages of the users, by topic. */
  readonly #messages = new Map<TopicName, Span[]>()
  readonly files: FileId[] = []
  /** What files and quotas must hear of it after a restore. */
  readonly outbox: OutboxItem[] = []
  messageCount = 0
  isNeeded = false

  constructor(users: ReadonlySet<UserId>, unheard: UnheardNames = new Map()) {
    this.#users = users
    this.#unheard = unheard
  }

  look(row: Effect): void {
    if (this.without(row) === row) return
    this.isNeeded = true
    const found = topicRowOf(row)
    if (found?.table === tables.messages) {
      this.messageCount++
      const seq = numberFromKey(found.key)
      const spans = this.#messages.get(nameOf(found))
      if (spans === undefined) this.#messages.set(nameOf(found), [[seq, seq + 1]])
      else spans.push([seq, seq + 1])
    }
    if (found !== null) ifReadable(() => this.#releaseFiles(found))
    if (isFileRow(row.key) && row.value !== null) {
      this.files.push(fileIdFromBytes(row.key, 2))
      this.#releaseQuota(decodeManifest(row.value))
    }
  }

  /** Of an account, or of a message for later. Those of other messages stand in rows of their topic: see `hide`. */
  #releaseFiles(row: TopicRow): void {
    if (row.table === tables.scheduled) this.#release(new Scheduled([row]).files())
    if (row.table !== tables.self || kindOf(nameOf(row)) !== 'me') return
    const { account } = new UserRecord([row])
    if (account === null) return
    tellShown(this.outbox, account.public, undefined)
    listFiles(this.outbox, account, [])
  }

  #release(files: readonly FileId[]): void {
    for (const file of files) this.outbox.push(fileNamed(file, -1, false))
  }

  #releaseQuota({ file, uid }: Manifest): void {
    if (file === undefined) return
    const fact = { kind: 'file-usage', files: -1, bytes: -file.size } as const
    this.outbox.push({ to: usageOfAll, fact })
    if (uid !== '') this.outbox.push({ to: usageOf(uid), fact })
  }

  #isTheirs(file: FileId, manifest: Manifest): boolean {
    const unheard = this.#unheard.get(file)
    const isLeftAlone = unheard !== undefined && manifest.named + unheard <= 0
    return isErasedFile(isLeftAlone ? { ...manifest, isDeleted: true } : manifest, this.#users)
  }

  /** The row as it may stay: itself, a changed one, or null. Nobody knows whose a row is that cannot be parsed, so it stays. */
  without(row: Effect): Effect | null {
    const left = ifReadable(() => this.#without(row))
    return left === undefined ? row : left
  }

  #without(row: Effect): Effect | null {
    const { key, value } = row
    if (value === null) return row
    const found = topicRowOf(row)
    if (found !== null) return this.#withoutTopicRow(row, found)
    if (!isEntityRow(key)) return this.#withoutMail(row, value)
    if (isFileRow(key))
      return this.#isTheirs(fileIdFromBytes(key, 2), decodeManifest(value)) ? null : row
    const table = key[rowKeyOffset - 1]
    if (table === tables.carrier && key.length > rowKeyOffset) return this.#withoutCarrier(row)
    if (table !== tables.self) return row
    const { holder } = fromJsonRow(value) as { readonly holder?: string }
    return this.#has(holder) ? null : row
  }

  /** Readers hear that the messages were deleted, as if that had happened before the backup. */
  hide(name: TopicName, rows: readonly Row[]): readonly Write[] {
    const spans = this.#messages.get(name)
    if (spans === undefined) return []
    const state = ifReadable(() => new TopicState(name, rows))
    if (state === undefined) return []
    if (state.live) {
      const gone = joinSpans(spans)
      state.hide('', gone)
      this.#release(state.rare.attachments.forget(gone))
    }
    return state.takeWrites()
  }

  #withoutTopicRow(row: Effect, found: TopicRow): Effect | null {
    const { table, key, value } = found
    if (table === tables.messages) return this.#has(decodeMessage(value).from) ? null : row
    if (table === tables.scheduled) return this.#has(authorIn(key)) ? null : row
    if (table === tables.reaction) return this.#withoutReactions(row, found)
    const name = nameOf(found)
    const kind = kindOf(name)
    if (kind === 'fnd') return this.#has(soleUser(name)) ? null : row
    if (table === tables.member && key.length > userKeyBytes) {
      return this.#has(userIdFromBytes(key.subarray(0, userKeyBytes))) ? null : row
    }
    if (kind !== 'me' || !this.#has(parseUserId(name))) return row
    if (table !== tables.self || key.length > 0) return null
    const record = ifReadable(() => new UserRecord([found]))
    if (record === undefined) return null // the key says whose it is
    if (record.account === null || record.account.erased === true) return row
    emptyAccount(record.account)
    record.account.erased = true
    record.touchAccount()
    return { key: row.key, value: record.takeWrites()[0]?.value ?? null }
  }

  #withoutReactions(row: Effect, found: TopicRow): Effect | null {
    const reactions = new Reactions([found])
    for (const user of this.#users) reactions.forgetUser(user)
    const writes: Write[] = []
    reactions.takeWrites(writes)
    const write = writes.find(({ table, key }) => table === found.table && numberFromKey(key) > 0)
    if (write === undefined) return row
    return write.value === null ? null : { key: row.key, value: write.value }
  }

  #withoutCarrier(row: Effect): Effect | null {
    return this.#has(topicFromKey(row.key, rowKeyOffset)) ? null : row
  }

  /** The message must arrive, or those behind it never would. So it goes without its content and its address, which may be a name. */
  #withoutMail(row: Effect, value: Uint8Array): Effect {
    if (readMailRow(row.key, value).kind !== 'item') return row
    if (!this.#has(whoseNames(decodeOutboxItem(value)))) return row
    const nothing = { kind: 'file-usage', files: 0, bytes: 0 } as const
    return { key: row.key, value: encodeOutboxItem({ to: usageOfAll, fact: nothing }) }
  }

  #has(name: string | null | undefined): boolean {
    return this.#users.has((name ?? '') as UserId)
  }
}
