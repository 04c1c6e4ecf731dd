import { authorsIn } from '../../src/backup/erase.ts'
import { fileIn, nameOf, rowsIn, topicRowOf } from '../../src/backup/row-facts.ts'
import type { AccountFacts } from '../../src/chat/admin-views.ts'
import type { PubCommand } from '../../src/chat/command.ts'
import { decodeManifest, usageOfAll } from '../../src/chat/file-manifest.ts'
import type { FileUsage } from '../../src/chat/file-request.ts'
import { tables } from '../../src/chat/tables.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { Dice } from './chaos-time.ts'
import { upload } from './drawn-people.ts'
import { truthOf } from './drawn-links.ts'
import { backUp } from './operator.ts'
import type { World } from './world.ts'

/** The files and reactions of people whom operators delete, erase and restore. */
export class Belongings {
  readonly #world: World
  readonly #dice: Dice
  /** The one that each user sends in this round. */
  readonly #uploads = new Map<UserId, FileId>()
  /** With their uploaders, and the contents of the messages that list them. */
  readonly #files = new Map<FileId, { readonly uid: UserId; readonly contents: string[] }>()

  constructor(world: World, dice: Dice) {
    this.#world = world
    this.#dice = dice
  }

  /** Nothing is uploaded during a round, so these are all that an erasure can find. */
  filesOf(uid: UserId): FileId[] {
    return [...this.#files].filter(([, it]) => it.uid === uid).map(([id]) => id)
  }

  /** The cluster removes some files that nothing names, and each of these users uploads one. */
  async prepare(uids: readonly UserId[]): Promise<void> {
    const { hub } = this.#world.node(1)
    for (const id of this.#files.keys())
      if (this.#dice.chance(50)) void hub.order(id, { kind: 'file-sweep', graceMs: -1 })
    this.#uploads.clear()
    for (const uid of uids) {
      const id = await upload(this.#world, this.#dice, uid)
      this.#uploads.set(uid, id)
      this.#files.set(id, { uid, contents: [] })
    }
  }

  message(uid: UserId, hash: number): PubCommand {
    const [content, id] = [`${hash}`, this.#uploads.get(uid)]
    const files = id !== undefined && this.#dice.chance(60) ? [id] : undefined
    for (const file of files ?? []) this.#files.get(file)!.contents.push(content)
    return { kind: 'pub', producer: '', n: 0, hash, head: null, content, files, noecho: true }
  }

  /** `contents`: of all messages that are there. */
  async wrongs(users: ReadonlyMap<UserId, AccountFacts>, contents: string[]): Promise<string[]> {
    const found: string[] = []
    const rows = (await backUp(this.#world)).chunks.flatMap((chunk) => rowsIn(chunk))
    for (const row of rows.flatMap((it) => topicRowOf(it) ?? []))
      for (const uid of row.table === tables.reaction ? authorsIn(row) : [])
        if (users.get(uid as UserId)?.state === 'del')
          found.push(`a reaction of deleted ${uid} is in ${nameOf(row)}`)
    const manifests = new Map(
      rows.flatMap((row) => (fileIn(row) ? [[fileIn(row)!.id, decodeManifest(row.value!)]] : [])),
    )
    for (const [id, file] of this.#files) {
      const { named = 0, isDeleted = false } = manifests.get(id) ?? {}
      const count = file.contents.filter((it) => contents.includes(it)).length
      const which = `the file of ${file.contents.join()}`
      if (users.get(file.uid)!.erased && manifests.has(id)) found.push(`erased ${which} is there`)
      if (named !== count) found.push(`${which} counts ${named} of ${count} messages`)
      else if (isDeleted && count > 0) found.push(`${which} is hidden`)
    }
    const { files } = await truthOf<FileUsage>(this.#world, usageOfAll, { kind: 'file-usage' })
    return files === manifests.size
      ? found
      : [...found, `${files} of ${manifests.size} files count`]
  }
}
