import { createHash } from 'node:crypto'
import mime from 'mime'
import type { ArchiveFiles } from './archive-files.ts'
import { lacking } from './archive.ts'
import type { OldMessage } from './archive.ts'
import { fromMarkdown } from './markdown.ts'
import { objectsIn, textOfAttachment } from './program-attachment.ts'

export interface MattermostPost {
  readonly user: string
  readonly type?: string
  readonly message?: string
  /** As a program has sent them: nobody has checked their types. */
  readonly props?: {
    /** What a webhook calls itself. Its `user` is who made it. */
    readonly override_username?: unknown
    readonly attachments?: unknown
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
  /** The same for a post and its answers, and for no other. Missing: nobody has answered. */
  readonly thread?: number
}

/** The export knows people by their login names, which may change. Their ids stay. */
export type IdOfUser = (login: string) => string

/** Gives ids to the posts of one chat, the oldest first. The export has none, and a text may be another one in a later export. */
export class PostIds {
  readonly #idOfUser: IdOfUser
  /** The ids of first posts for which time and author were not enough, by their threads. */
  readonly #roots = new Map<number | undefined, string>()
  #at = 0
  #seen = new Set<string>()

  constructor(idOfUser: IdOfUser) {
    this.#idOfUser = idOfUser
  }

  of({ post, replyTo, thread }: SortedPost): Pick<OldMessage, 'id' | 'replyTo' | 'hasReplies'> {
    const id = this.#distinct(post)
    if (replyTo !== undefined) {
      return { id, replyTo: this.#roots.get(thread) ?? this.#plain(replyTo), hasReplies: false }
    }
    const hasReplies = thread !== undefined
    if (hasReplies && id !== this.#plain(post)) this.#roots.set(thread, id)
    return { id, hasReplies }
  }

  #plain(post: NonNullable<SortedPost['replyTo']>): string {
    return `${post.create_at}-${this.#idOfUser(post.user)}`
  }

  /** Programs, and servers that were filled by an import, have posts of one user with the same time. */
  #distinct(post: MattermostPost): string {
    const id = this.#plain(post)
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
  sorted: SortedPost,
  ids: PostIds,
  idOfUser: IdOfUser,
  root: string,
  known: ReadonlySet<string>,
  files: ArchiveFiles,
): OldMessage {
  const { post } = sorted
  const { override_username: name, attachments } = post.props ?? {}
  const program = typeof name === 'string' ? name : ''
  const written = [post.message ?? '', ...objectsIn(attachments).map(textOfAttachment)]
  return {
    ...ids.of(sorted),
    from: program ? webhookId(program) : idOfUser(post.user),
    ...(program ? { fromName: program, onBehalfOf: idOfUser(post.user) } : {}),
    at: post.create_at,
    text: (people) =>
      fromMarkdown(written.filter((it) => it !== '').join('\n\n'), (it) => people(idOfUser(it))),
    reactions: (post.reactions ?? [])
      .toSorted((a, b) => (a.create_at ?? 0) - (b.create_at ?? 0))
      .map(({ user, emoji_name: name }) => ({ from: idOfUser(user), name })),
    files: (post.attachments ?? []).map(({ path }) => {
      const place = [`${root}data/${path}`, root + path]
        .map((it) => it.normalize())
        .flatMap((it) => [it, it.replaceAll('\\', '/')])
        .find((it) => known.has(it))
      return {
        name: path.slice(path.lastIndexOf('/') + 1),
        type: mime.getType(path) ?? 'application/octet-stream',
        ...(place === undefined
          ? lacking('not in the archive')
          : { open: () => files.open(place) }),
      }
    }),
  }
}

/** It becomes a part of an external id, which has no spaces, and 200 characters at most. */
function webhookId(name: string): string {
  return `webhook-${name.slice(0, 128).replaceAll(/[\s\p{Cc}]/gu, '_')}`
}
