import { unknownSize } from '../chat/admin-views.ts'
import type { ListedFile } from '../chat/admin-views.ts'
import type { DeletedFile } from '../chat/file-request.ts'
import type { Inspection } from '../edge/inspection.ts'
import type { Topics } from '../edge/topics.ts'
import { parseFileName } from '../ids/file-id.ts'
import type { FileId } from '../ids/file-id.ts'
import type { UserId } from '../ids/user-id.ts'
import type { AdminAnswer } from './administration.ts'
import { refusalOf } from './admin-refusals.ts'
import { orderFrom } from './order-from.ts'

export interface UploadedFilesDeps {
  readonly topics: Pick<Topics, 'order'>
  readonly inspection: Inspection
  /** The user whom an administrator names. */
  find(who: string): Promise<AdminAnswer<UserId>>
}

export interface FilesPage {
  readonly files: readonly ListedFile[]
  /** Files whose manifests cannot be parsed, so that they may be anybody's. Missing: the node is too old to say it. */
  readonly unreadable?: readonly FileId[]
  /** Ask again with it for those that follow, also if this page has none. Null: these are the last. */
  readonly next: string | null
}

/** Files that one request answers with. */
const pageRows = 100

/** Lists what a user has uploaded, and deletes files, whoever names them. */
export class UploadedFiles {
  readonly #deps: UploadedFilesDeps

  constructor(deps: UploadedFilesDeps) {
    this.#deps = deps
  }

  /** Nothing knows the files of a user, so the pages look through all. `after`: `next` of the page before, or ''. */
  async list(who: string, after: string): Promise<AdminAnswer<FilesPage>> {
    const user = await this.#deps.find(who)
    if (!user.ok) return user
    const [partition, name = ''] = after.split(' ')
    const place = { partition: Number(partition) || 1, name: parseFileName(name) ?? '' }
    const mayBeTheirs = (it: ListedFile): boolean =>
      it.uid === user.value || it.size === unknownSize
    const page = await this.#deps.inspection.list('files', place, mayBeTheirs, pageRows)
    if (page === undefined) return refusalOf('files-unanswered')
    const { found, next } = page
    const value = {
      files: found.filter(({ size }) => size !== unknownSize),
      unreadable: found.filter(({ size }) => size === unknownSize).map(({ file }) => file),
      next: next === null ? null : `${next.partition} ${next.name}`,
    }
    return { ok: true, value }
  }

  async delete(name: string, admin: string): Promise<AdminAnswer<DeletedFile>> {
    const file = parseFileName(name)
    if (file === null) return refusalOf('no-such-file', name)
    const answer = await orderFrom(this.#deps.topics, file, { kind: 'file-delete', admin })
    if (!answer.ok) return answer
    if (answer.value === null) return refusalOf('files-unanswered')
    if (answer.value === false) return refusalOf('no-such-file', name)
    return { ok: true, value: answer.value as DeletedFile }
  }
}
