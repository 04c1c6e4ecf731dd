import { createHash } from 'node:crypto'
import mime from 'mime'
import type { ArchiveFiles } from './archive-files.ts'
import { FileMissing } from './archive.ts'
import type { OldMessage } from './archive.ts'
import { fromMarkdown } from './markdown.ts'
import { textOfAttachment } from './program-attachment.ts'
import type { ProgramAttachment } from './program-attachment.ts'

export interface MattermostPost {
  readonly user: string
  readonly type?: string
  readonly message?: string
  readonly props?: {
    /** What a webhook calls itself. Its `user` is who made it. */
    readonly override_username?: string
    readonly attachments?: readonly ProgramAttachment[] | null
  } | null
  readonly create_at: number
  readonly attachments?: readonly { readonly path: string }[] | null
  readonly reactions?:
    | readonly { readonly user: string; readonly emoji_name: string; readonly create_at?: number }[]
    | null
  readonly replies?: readonly MattermostPost[] | null
}

export interface SortedPost {
  readonly post: Omit<MattermostPost, 'replies'>
  readonly replyTo?: Pick<MattermostPost, 'user' | 'create_at'>
  readonly hasReplies?: boolean
}

/** The export knows people by their login names, which may change. Their ids stay. */
export type IdOfUser = (login: string) => string

/** The export has no ids. The text may be another one in a later export. */
export function idOf(post: NonNullable<SortedPost['replyTo']>, idOfUser: IdOfUser): string {
  return `${post.create_at}-${idOfUser(post.user)}`
}

/** Programs, and servers that were filled by an import, have posts of one user with the same time. */
export class DistinctIds {
  #at = 0
  #seen = new Set<string>()

  of(id: string, { post }: SortedPost): string {
    if (post.create_at !== this.#at) this.#seen = new Set()
    this.#at = post.create_at
    const hash = createHash('sha256').update(post.message ?? '')
    const byText = `${id}-${hash.digest('base64url').slice(0, 12)}`
    const distinct =
      [id, byText].find((it) => !this.#seen.has(it)) ?? `${byText}-${this.#seen.size}`
    this.#seen.add(distinct)
    return distinct
  }
}

export function messageOf(
  { id, post, replyTo, hasReplies = false }: SortedPost & { readonly id: string },
  idOfUser: IdOfUser,
  root: string,
  known: ReadonlySet<string>,
  files: ArchiveFiles,
): OldMessage {
  const { override_username: program, attachments } = post.props ?? {}
  const written = [post.message ?? '', ...(attachments ?? []).map(textOfAttachment)]
  return {
    id,
    from: program ? webhookId(program) : idOfUser(post.user),
    ...(program ? { fromName: program, onBehalfOf: idOfUser(post.user) } : {}),
    at: post.create_at,
    hasReplies,
    text: (people) =>
      fromMarkdown(written.filter((it) => it !== '').join('\n\n'), (it) => people(idOfUser(it))),
    ...(replyTo === undefined ? {} : { replyTo: idOf(replyTo, idOfUser) }),
    reactions: (post.reactions ?? [])
      .toSorted((a, b) => (a.create_at ?? 0) - (b.create_at ?? 0))
      .map(({ user, emoji_name: name }) => ({ from: idOfUser(user), name })),
    files: (post.attachments ?? []).map(({ path }) => {
      const place = [`${root}data/${path}`, root + path].find((name) => known.has(name))
      return {
        name: path.slice(path.lastIndexOf('/') + 1),
        type: mime.getType(path) ?? 'application/octet-stream',
        open: async () => {
          if (place === undefined) throw new FileMissing('not in the archive')
          return files.open(place)
        },
      }
    }),
  }
}

/** It becomes a part of an external id, which has no spaces, and 200 characters at most. */
function webhookId(name: string): string {
  return `webhook-${name.slice(0, 128).replaceAll(/[\s\p{Cc}]/gu, '_')}`
}
