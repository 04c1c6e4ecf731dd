import type { AccountFacts } from '../chat/admin-views.ts'
import { normalName } from '../chat/spelling.ts'
import type { MemberBack } from '../chat/bring-back.ts'
import { loginNameOf, loginOf } from '../chat/name.ts'
import { shownFiles } from '../chat/shown-files.ts'
import { tables } from '../chat/tables.ts'
import { UserRecord } from '../chat/user-record.ts'
import { answersInOrder, smallOnesAtOnce } from '../files/at-once.ts'
import { Places } from '../files/places.ts'
import type { FileId } from '../ids/file-id.ts'
import { partitionOf, uniqueNameKey } from '../ids/routing-key.ts'
import { kindOf, meTopic } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { parseUserId, userIdBytes } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { someAtOnce } from '../limits.ts'
import { encodeEffects } from '../partition/effect.ts'
import type { Effect } from '../partition/effect.ts'
import { entityKey, entityOf, isEntityRow } from '../partition/rows.ts'
import type { BackupProgress } from './create.ts'
import { authorsIn, withoutUsers } from './erase.ts'
import { hasItsHash, partsIn } from './file-content.ts'
import { gatheredTopics, topicsAtOnce } from './gathered-topics.ts'
import type { RowOfTopic, GatheredTopic } from './gathered-topics.ts'
import type { BackupManifest, Counts, StoredFile } from './manifest.ts'
import { deletedUserOf, makeFit } from './needed-accounts.ts'
import type { AccountStates } from './needed-accounts.ts'
import { OpenTopic, parsed, TopicTooLarge } from './open-topic.ts'
import type { Choice, TopicTaker } from './open-topic.ts'
import { damageIn } from './repository.ts'
import type { Repository } from './repository.ts'
import { nameOf, rowsIn, topicRowOf } from './row-facts.ts'
import { BackupUnusable } from './seal.ts'

/** An account comes back with only the topics that had not heard of its deletion. Besides those, these are the topics that the user has been in since. */
export type TopicsSince = Pick<AccountFacts, 'topics' | 'leftTopics'>

/** A running cluster that takes single topics and users back. `rows`: as in a Raft entry. */
export interface RunningCluster extends TopicTaker, AccountStates {
  /** Null: it is not there. */
  madeAt(topic: TopicName): Promise<number | null>
  /** Into a topic that is there. */
  member(topic: TopicName, user: UserId, rows: Uint8Array): Promise<MemberBack>
  /** Rejects if the account is there, or its login name belongs to somebody else. */
  account(user: UserId, rows: Uint8Array): Promise<void>
  /** Gives an account the names that it still lacks. Rejects if it is not there. */
  resumeAccount(user: UserId, rows: Uint8Array): Promise<TopicsSince>
  /** If not, it learns that the file is coming, and whose it is. */
  hasFile(file: StoredFile): Promise<boolean>
  file(file: StoredFile, parts: AsyncIterable<Buffer>): Promise<void>
}

export interface SingleRestored {
  readonly topics: readonly TopicName[]
  /** Topics that others have kept, and that the user is in again. */
  readonly joined: readonly TopicName[]
  /** Those of `joined` in which the user has lost rights since the backup. That stays so. */
  readonly restricted: readonly TopicName[]
  /** Groups that the user had left when the account was deleted, or was removed or banned from. That stays so. */
  readonly keptOut: readonly TopicName[]
  /** Groups that were deleted by others since. */
  readonly missing: readonly TopicName[]
  /** Chats that somebody has begun again since the backup. Their old messages are not back. */
  readonly anew: readonly TopicName[]
  /** Topics that the user has left or lost since the account came back. That stays so. */
  readonly left: readonly TopicName[]
  /** Chats whose other user is deleted. They come back with that account. */
  readonly withDeleted: readonly TopicName[]
  /** Topics that are not back, because they do not fit into an entry of the log. */
  readonly tooLarge: readonly TopicName[]
  /** Files that are not back, because they do not have their hash in the backup. */
  readonly wrongFiles: readonly FileId[]
  /** Nor are these, of which a part is damaged or missing, each with the reason. */
  readonly damagedFiles: readonly string[]
  /** Users who were erased while the restore ran. What they wrote may be back, until they are erased again. */
  readonly erasedMeanwhile: readonly UserId[]
  /** The new owner of the group, because the one of the backup is deleted. */
  readonly heir?: UserId
  /** The account that is back. */
  readonly isSuspended?: boolean
  readonly messages: number
  readonly files: number
}

/** Questions about topics and users, and other requests of a few bytes, that are under way at the same time. */
const askedAtOnce = 8

/** The body of a request that brings no rows. An empty one cannot be decoded. */
export const noRows = encodeEffects([])

/** Brings single topics and users of a backup back into the cluster that people use. */
export class SingleRestore {
  readonly #manifest: BackupManifest
  readonly #from: Repository
  readonly #to: RunningCluster
  readonly #listener: BackupProgress
  readonly #counts: Counts = { users: 0, topics: 0, messages: 0, bytes: 0, addedBytes: 0 }
  readonly #stored: ReadonlyMap<FileId, StoredFile>
  /** What the cluster has said of users of this backup. */
  readonly #erased = new Map<string, boolean>()
  readonly #wrongFiles = new Set<FileId>()
  readonly #damagedFiles = new Set<string>()
  /** Two topics may name the same file, and a node takes it only once at a time. */
  readonly #fileTurns = new Places(1)
  #files = 0

  constructor(
    manifest: BackupManifest,
    from: Repository,
    to: RunningCluster,
    listener: BackupProgress,
  ) {
    this.#manifest = manifest
    const deleted = new Set(manifest.deletedFiles) // what names these was a dead link
    const kept = manifest.files.filter(({ id }) => !deleted.has(id))
    this.#stored = new Map(kept.map((file) => [file.id, file]))
    this.#from = from
    this.#to = to
    this.#listener = listener
  }

  /** Null: the backup has no such topic, or it was deleted already. */
  async topic(topic: TopicName): Promise<SingleRestored | null> {
    let heir: UserId | undefined
    const found = await this.#topics([topic], {
      isWanted: async (state) => {
        // One that is there is refused for that.
        if ((await this.#to.madeAt(topic)) === null) heir = await makeFit(state, this.#to)
        return true
      },
      failed: (_, error) => Promise.reject(error),
    })
    return found.length === 0 ? null : this.#result({ topics: found, ...(heir && { heir }) })
  }

  /**
   * `who`: an id, a login name or an external id. `isResumed`: an earlier run has brought the account back. Null: the backup has no
   * such user.
   */
  async user(who: string, isResumed = false): Promise<SingleRestored | null> {
    const login = parseUserId(who) === null ? await this.#login(who) : undefined
    const user = parseUserId(who) ?? loginOf(login?.value)?.uid
    if (user === undefined) return null
    if (await this.#isErased(user)) {
      throw new BackupUnusable(
        `${who} was erased, and no backup brings them back. They may sign up anew`,
      )
    }
    const rows: Effect[] = []
    for await (const [, row] of this.#rowsOf([meTopic(user)])) rows.push(row)
    const record = parsed(user, () => new UserRecord(rows.flatMap((row) => topicRowOf(row) ?? [])))
    const { account } = record
    if (account === null || account.state === 'del') return null
    const name = account.login === undefined ? undefined : await this.#login(account.login)
    const saved = encodeEffects(name === undefined ? rows : [...rows, name])
    if (isResumed) return this.#topicsOf(user, record, await this.#to.resumeAccount(user, saved))
    await this.#fetchFiles([...(account.files ?? []), ...shownFiles(account.public)])
    await this.#to.account(user, saved)
    return this.#topicsOf(user, record, { topics: [], leftTopics: [] })
  }

  /** Brings back those topics of the backup's list that the user has not been in since. */
  async #topicsOf(user: UserId, { list }: UserRecord, since: TopicsSince): Promise<SingleRestored> {
    const listed = [...list].filter(([, { left }]) => left === 0).map(([topic]) => topic)
    const [isIn, hasLeft] = [new Set(since.topics), new Set(since.leftTopics)]
    const kept: TopicName[] = []
    const gone: TopicName[] = []
    const anew: TopicName[] = []
    for (const [topic, madeAt] of await this.#madeAt(listed.filter((it) => !hasLeft.has(it)))) {
      if (madeAt !== null && madeAt > this.#manifest.at) anew.push(topic)
      else if (!isIn.has(topic)) (madeAt === null ? gone : kept).push(topic)
    }
    // A chat that only the other one had kept has gone with the account, too.
    const leftChats = [...list]
      .filter(([topic, { left }]) => left !== 0 && kindOf(topic) === 'p2p' && !hasLeft.has(topic))
      .map(([topic]) => topic)
    const ofOthers = (await this.#madeAt(leftChats)).flatMap(([it, at]) =>
      at === null ? [it] : [],
    )
    const withDeleted: TopicName[] = []
    const tooLarge: TopicName[] = []
    const topics = await this.#topics([...gone, ...ofOthers], {
      isWanted: async ({ name, description }) => {
        if (kindOf(name) === 'grp') return description.owner === user
        if ((await deletedUserOf(name, this.#to)) === undefined) return true
        withDeleted.push(name)
        return false
      },
      failed: async (topic, error) => {
        if (error instanceof TopicTooLarge) return void tooLarge.push(topic)
        // Whoever opens a chat makes it. That must not keep the other topics away.
        if (((await this.#to.madeAt(topic)) ?? 0) <= this.#manifest.at) throw error
        anew.push(topic)
      },
    })
    const groups = await this.#join(user, kept)
    const there = new Set([...topics, ...anew, ...withDeleted, ...tooLarge])
    const missing = gone.filter((it) => !there.has(it))
    const left = listed.filter((it) => hasLeft.has(it))
    const isSuspended = (await this.#to.stateOf(user)) === 'susp'
    const inOrder = (some: TopicName[]) => [...list.keys()].filter((it) => some.includes(it))
    const away = {
      missing,
      anew: inOrder(anew),
      left,
      withDeleted: inOrder(withDeleted),
      tooLarge: inOrder(tooLarge),
    }
    return this.#result({ topics, ...groups, ...away, isSuspended })
  }

  #madeAt(topics: readonly TopicName[]): Promise<(readonly [TopicName, number | null])[]> {
    return answersInOrder(askedAtOnce, topics, (topic) => this.#to.madeAt(topic))
  }

  /** Returns those that the backup has, and that are wanted. */
  async #topics(names: readonly TopicName[], choice: Choice): Promise<TopicName[]> {
    const found: TopicName[] = []
    const done = new Set<TopicName>()
    const bring = async ({ name, rows }: GatheredTopic): Promise<void> => {
      const open = new OpenTopic(name, {
        to: this.#to,
        ...choice,
        files: (files) => this.#fetchFiles(files),
        sent: (messages) => {
          this.#counts.messages += messages
          this.#listener.progress(this.#counts, done.size, names.length)
        },
      })
      for await (const row of rows) await open.take(...row)
      if (await open.end()) done.add(name)
    }
    for await (const batch of gatheredTopics(this.#withoutErased(names))) {
      found.push(...batch.map(({ name }) => name))
      await smallOnesAtOnce(topicsAtOnce, batch, ({ bytes }) => bytes, bring)
    }
    return found.filter((name) => done.has(name))
  }

  /** The rows of these topics, without what users wrote who were erased since. */
  async *#withoutErased(names: readonly TopicName[]): AsyncGenerator<RowOfTopic, void> {
    const authors = new Set<string>()
    for await (const [found] of this.#rowsOf(names))
      for (const author of authorsIn(found)) authors.add(author)
    const users = new Set<UserId>()
    await someAtOnce(askedAtOnce, [...authors], async (author) => {
      if (await this.#isErased(author)) users.add(author as UserId)
    })
    if (users.size === 0) return yield* this.#rowsOf(names)
    for await (const row of withoutUsers(() => this.#rowsOf(names), users)) {
      const found = topicRowOf(row)
      if (found !== null) yield [found, row]
    }
  }

  async #isErased(who: string): Promise<boolean> {
    const known = this.#erased.get(who)
    if (known !== undefined) return known
    const user = parseUserId(who)
    const isErased = user !== null && (await this.#to.stateOf(user)) === 'erased'
    this.#erased.set(who, isErased)
    return isErased
  }

  async #join(
    user: UserId,
    topics: readonly TopicName[],
  ): Promise<Pick<SingleRestored, 'joined' | 'restricted' | 'keptOut'>> {
    const joined: TopicName[] = []
    const restricted: TopicName[] = []
    const keptOut: TopicName[] = []
    const members = new Map<TopicName, Effect[]>(topics.map((topic) => [topic, []]))
    const key = Buffer.from(userIdBytes(user))
    for await (const [found, row] of this.#rowsOf(topics)) {
      const isOwn = found.table === tables.member && key.equals(found.key.subarray(0, key.length))
      if (isOwn) members.get(nameOf(found))?.push(row)
    }
    const answers = await answersInOrder(askedAtOnce, [...members], ([topic, rows]) =>
      this.#to.member(topic, user, encodeEffects(rows)),
    )
    for (const [[topic], back] of answers) {
      if (back === 'kept-out') keptOut.push(topic)
      else if (back !== false) joined.push(topic)
      if (back === 'restricted') restricted.push(topic)
    }
    return { joined, restricted, keptOut }
  }

  async #fetchFiles(files: Iterable<FileId>): Promise<void> {
    for (const id of new Set(files)) {
      const file = this.#stored.get(id)
      if (file === undefined || (await this.#isErased(file.uid ?? ''))) continue
      try {
        await this.#fileTurns.run(() => this.#fetchFile(file))
      } catch (error) {
        this.#damagedFiles.add(`${id}: ${await damageIn(this.#manifest, this.#from, error)}`)
      }
    }
  }

  async #fetchFile(file: StoredFile): Promise<void> {
    const isRight = this.#manifest.areFilesChecked === true || (await hasItsHash(file, this.#from))
    if (!isRight) this.#wrongFiles.add(file.id)
    if (!isRight || (await this.#to.hasFile(file))) return
    await this.#to.file(file, partsIn(file, this.#from))
    this.#files++
  }

  /** The row of a login name, or of an external id such as `shop:42`. */
  async #login(login: string): Promise<Effect | undefined> {
    const name = login.includes(':') ? uniqueNameKey(login) : loginNameOf(normalName(login))
    const key = Buffer.from(entityKey(name))
    for await (const row of this.#partition(partitionOf(name, this.#manifest.partitions.length))) {
      if (isEntityRow(row.key) && key.equals(entityOf(row.key))) return row
    }
    return undefined
  }

  /** The rows of these topics or users, one after the other. Each partition is read once. */
  async *#rowsOf(names: readonly TopicName[]): AsyncGenerator<RowOfTopic, void> {
    const { length } = this.#manifest.partitions
    const wanted = new Set(names)
    for (const partition of new Set(names.map((name) => partitionOf(name, length)))) {
      for await (const row of this.#partition(partition)) {
        const found = topicRowOf(row)
        if (found !== null && wanted.has(nameOf(found))) yield [found, row]
      }
    }
  }

  async *#partition(partition: number): AsyncGenerator<Effect> {
    for (const chunk of this.#manifest.partitions[partition - 1] ?? []) {
      yield* rowsIn(await this.#from.get(chunk))
    }
  }

  /** An erasure that has passed a topic before it was back has not seen its messages. */
  async #erasedMeanwhile(): Promise<UserId[]> {
    const users = [...this.#erased].flatMap(([who, was]) => (was ? [] : (parseUserId(who) ?? [])))
    const states = await answersInOrder(askedAtOnce, users, (user) => this.#to.stateOf(user))
    return states.flatMap(([user, state]) => (state === 'erased' ? [user] : []))
  }

  async #result(of: Partial<SingleRestored>): Promise<SingleRestored> {
    const erasedMeanwhile = await this.#erasedMeanwhile()
    const { messages } = this.#counts
    const none = {
      topics: [],
      joined: [],
      restricted: [],
      keptOut: [],
      missing: [],
      anew: [],
      withDeleted: [],
      tooLarge: [],
      left: [],
    }
    const left = { wrongFiles: [...this.#wrongFiles], damagedFiles: [...this.#damagedFiles] }
    return { ...none, messages, files: this.#files, ...left, ...of, erasedMeanwhile }
  }
}
