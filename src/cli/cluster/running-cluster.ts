import type { FileTaker } from '../../backup/lost-files.ts'
import { PartSize } from '../../backup/part-size.ts'
import { noRows } from '../../backup/single.ts'
import type { RunningCluster, TopicsSince } from '../../backup/single.ts'
import type { BackupManifest, StoredFile } from '../../backup/manifest.ts'
import type { AccountState } from '../../backup/needed-accounts.ts'
import type { AccountFacts, TopicFacts } from '../../chat/admin-views.ts'
import type { MemberBack } from '../../chat/bring-back.ts'
import type { TopicName } from '../../ids/topic-name.ts'
import type { UserId } from '../../ids/user-id.ts'
import { AdminRefused } from './admin-client.ts'
import type { AdminClient } from './admin-client.ts'
import { fetchFile, fileText, partsOf, sendFile } from './backup-client.ts'

/** Messages wait behind the parts of a topic on a narrow link for about so long, ms. A part crosses two links. */
const partSlackMs = 300

/** The cluster that people use, as it takes single topics, users and files of a backup back. */
export class ClusterInUse implements RunningCluster, FileTaker {
  readonly #parts: ReturnType<typeof partsOf>
  readonly #manifest: BackupManifest
  readonly #partSize = new PartSize(partSlackMs)
  readonly #monotonic: () => number

  constructor(admin: AdminClient, manifest: BackupManifest, monotonic = () => performance.now()) {
    this.#monotonic = monotonic
    this.#parts = partsOf(admin)
    this.#manifest = manifest
  }

  async madeAt(topic: TopicName): Promise<number | null> {
    try {
      const { body } = await this.#parts.call('GET', `/v1/topics/${topic}`)
      return (body as TopicFacts).created
    } catch (error) {
      if (error instanceof AdminRefused && error.code === 'no-such-topic') return null
      throw error
    }
  }

  async stateOf(user: UserId): Promise<AccountState> {
    try {
      const { body } = await this.#parts.call('GET', `/v1/users/${user}`)
      const { state, erased } = body as AccountFacts
      return erased === true ? 'erased' : state
    } catch (error) {
      // An account whose row cannot be parsed will never tell, and must not hold up the topics that it wrote in.
      if (error instanceof AdminRefused && ['no-such-user', 'internal'].includes(error.code))
        return 'unknown'
      throw error
    }
  }

  get partBytes(): number {
    return this.#partSize.bytes
  }

  async messages(topic: TopicName, rows: Uint8Array, life: number): Promise<number> {
    const send = () => this.#send(`topics/${topic}/messages?life=${life}`, rows)
    const answer = await this.#partSize.time(rows.length, this.#monotonic, send)
    return typeof answer === 'number' ? answer : life // a node of 0.2.0 does not say it
  }

  async topic(topic: TopicName, rows: Uint8Array, life: number): Promise<void> {
    await this.#parts.repeating(async (before) => {
      try {
        await this.#sendOnce(`topics/${topic}?life=${life}`, rows)
      } catch (error) {
        // A chat that people have begun meanwhile is there, too, but is younger than the backup.
        const isBack =
          before > 0 &&
          isThere(error) &&
          ((await this.madeAt(topic)) ?? Infinity) <= this.#manifest.at
        if (!isBack) throw error
      }
    })
  }

  member(topic: TopicName, user: UserId, rows: Uint8Array): Promise<MemberBack> {
    return this.#parts.repeating(async (before) => {
      const answer = await this.#sendOnce(`topics/${topic}/members/${user}`, rows)
      // A node of 0.3.6 says only `changed`.
      const { changed, back = changed } = answer as { changed: boolean; back?: MemberBack }
      return back || before > 0 // a repetition finds them there
    })
  }

  async account(user: UserId, rows: Uint8Array): Promise<void> {
    const wasThere = ['ok', 'susp'].includes(await this.stateOf(user))
    await this.#parts.repeating(async (before) => {
      try {
        await this.#sendOnce(`users/${user}`, rows)
      } catch (error) {
        if (before === 0 || wasThere || !isThere(error)) throw error
        await this.resumeAccount(user, rows) // nobody has heard whether it has got its names
      }
    })
  }

  async resumeAccount(user: UserId, rows: Uint8Array): Promise<TopicsSince> {
    return (await this.#send(`users/${user}/resume`, rows)) as TopicsSince
  }

  async hasFile({ id, uid = '', needsLogin }: StoredFile): Promise<boolean> {
    const mark = needsLogin === true ? '&needsLogin=yes' : ''
    const path = `/v1/restorations/files/${fileText(id)}?uid=${uid}${mark}`
    const { body } = await this.#parts.call('GET', path)
    return (body as { value: boolean }).value
  }

  async file(file: StoredFile, parts: AsyncIterable<Buffer>): Promise<void> {
    await this.fileBytes(file, parts)
    const { size, type, hash, uid = '', at = this.#manifest.at } = file
    const facts = new URLSearchParams({ size: String(size), type, hash, at: String(at), uid })
    await this.#send(`files/${fileText(file.id)}?${facts.toString()}`, noRows)
  }

  async *read({ id, size }: StoredFile, from: number): AsyncGenerator<Buffer> {
    try {
      yield* fetchFile(this.#parts, '/v1/cuts/none', id, from, size) // docs/operating/admin-endpoints.md
    } catch (error) {
      if (!(error instanceof AdminRefused && error.code === 'backup-failed')) throw error
    }
  }

  async isGone({ id }: StoredFile): Promise<boolean> {
    const { body } = await this.#parts.call('GET', `/v1/restorations/files/${fileText(id)}/gone`)
    return (body as { value: boolean }).value
  }

  fileBytes(file: StoredFile, parts: AsyncIterable<Buffer>): Promise<void> {
    const path = `/v1/restores/${encodeURIComponent(this.#manifest.id)}`
    return sendFile(this.#parts, path, file, parts, true)
  }

  close(): void {
    this.#parts.close()
  }

  /** For what gets the same answer when it is repeated. */
  #send(path: string, rows: Uint8Array): Promise<unknown> {
    return this.#parts.repeating(() => this.#sendOnce(path, rows))
  }

  async #sendOnce(path: string, rows: Uint8Array): Promise<unknown> {
    const { body } = await this.#parts.callOnce('POST', `/v1/restorations/${path}`, rows)
    return (body as { value: unknown }).value
  }
}

/** So a node refuses a repetition, too, if the request whose answer was lost has succeeded. */
function isThere(error: unknown): boolean {
  return error instanceof AdminRefused && error.code === 'is-there'
}
