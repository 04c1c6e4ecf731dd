import { linesIn } from './archive-files.ts'
import type { ArchiveFiles } from './archive-files.ts'
import { ArchiveUnusable } from './archive.ts'
import type { Archive, Chat, OldMessage, OldPerson } from './archive.ts'
import { messageOf, PostIds } from './mattermost-posts.ts'
import type { IdOfUser, MattermostPost, SortedPost } from './mattermost-posts.ts'
import type { MessageSorter } from './message-sorter.ts'
import { readMessage } from './read-message.ts'
import { recognize } from './recognize.ts'
import type { EarlierPeople } from './recognize.ts'

interface WithRoles {
  /** With spaces between them, as `channel_user channel_admin`. */
  readonly roles?: string | null
}

interface MattermostUser extends WithRoles {
  readonly username: string
  readonly email?: string
  readonly nickname?: string
  readonly first_name?: string
  readonly last_name?: string
  readonly delete_at?: number
  readonly teams?: readonly (Membership & { readonly channels?: readonly Membership[] | null })[]
}

/** In a team or channel. */
interface Membership extends WithRoles {
  readonly name: string
}

interface ChannelMember {
  readonly id: string
  readonly isAdmin: boolean
  readonly isTeamAdmin: boolean
}

/** One line of the export. The member with the name of the type has what it says. */
interface Line {
  readonly type: string
  readonly user?: MattermostUser
  readonly bot?: { readonly username: string; readonly display_name?: string }
  readonly channel?: {
    readonly team: string
    readonly name: string
    readonly display_name?: string
    readonly type?: string
    readonly header?: string
    readonly purpose?: string
    readonly deleted_at?: number
  }
  readonly direct_channel?: {
    readonly members?: readonly string[] | null
    readonly participants?: readonly { readonly username: string }[] | null
  }
  readonly post?: MattermostPost & { readonly team: string; readonly channel: string }
  readonly direct_post?: MattermostPost & { readonly channel_members?: readonly string[] | null }
}

/** The files with everything but attachments. Empty: this is no bulk export of Mattermost. */
export function mattermostFiles({ names }: Pick<ArchiveFiles, 'names'>): string[] {
  const depthOf = (name: string): number => name.split('/').length
  const found = names.filter((name) => name.endsWith('.jsonl'))
  // People send such files, too.
  const least = found.reduce((depth, name) => Math.min(depth, depthOf(name)), Infinity)
  return found.filter((name) => depthOf(name) === least).toSorted()
}

/** Reads a bulk export of Mattermost (`mmctl export create`). Throws ArchiveUnusable. */
export async function readMattermost(
  files: ArchiveFiles,
  parts: readonly string[],
  sorter: MessageSorter<SortedPost>,
  earlier: EarlierPeople,
): Promise<Archive> {
  const found = new MattermostReader(sorter)
  await sorter.begin()
  for (const file of parts) {
    let number = 0
    for await (const line of linesIn(files, file)) {
      number++
      if (line.trim() === '') continue
      await found.take(parsed(line, `${file}, line ${number}`))
    }
  }
  const [first = ''] = parts
  const root = first.slice(0, first.lastIndexOf('/') + 1)
  const known = new Set(files.names)
  const userIds = recognize([...found.people.values()], earlier)
  const idOfUser: IdOfUser = (login) => userIds.get(login) ?? login
  const chats = new Map(found.chats().map((chat) => [chat.id, withIds(chat, idOfUser)]))
  const sortedAs = new Map([...chats].map(([name, { id }]) => [id, name]))
  const gone = missing(earlier, new Set(userIds.values()))
  const unread = [
    ['people of an earlier export whom this one lacks: they count as deactivated', gone.length],
    ['direct messages of which the export does not say whose chat it was', found.strays],
  ] as const
  let read = 0
  return {
    system: 'mattermost',
    people: [
      ...[...found.people.values()].map((it) => ({ ...it, id: idOfUser(it.login) })),
      ...gone,
    ],
    chats: [...chats.values()],
    unread: new Map(unread.filter(([, count]) => count > 0)),
    async *messages(chat) {
      const ids = new PostIds(idOfUser)
      for await (const sorted of sorter.of(sortedAs.get(chat.id) ?? chat.id)) {
        const message = (): OldMessage => messageOf(sorted, ids, idOfUser, root, known, files)
        yield readMessage(chat, sorted.post.create_at, message)
        read++
      }
    },
    done: () => read / Math.max(1, found.count),
    async close() {
      files.close()
      await sorter.close()
    },
  }
}

/** An export lists also those who are deactivated. So these were deleted, or it is in doubt who they are now. */
function missing(earlier: EarlierPeople, listed: ReadonlySet<string>): OldPerson[] {
  return [...earlier]
    .filter(([id]) => !listed.has(id))
    .map(([id, identity]) => ({ ...identity, id, name: id, isActive: false, isMissing: true }))
}

function withIds(chat: Chat, idOfUser: IdOfUser): Chat {
  const members = chat.members.map(idOfUser)
  const isDirect = chat.id === directId(chat.members)
  const admins = (chat.admins ?? []).map(idOfUser)
  return { ...chat, id: isDirect ? directId(members) : chat.id, members, admins }
}

/** Chats of people have no name: they are who is in them. */
function directId(members: readonly string[]): string {
  return `direct:${members.toSorted().join(',')}`
}

function hasRole({ roles }: WithRoles, role: string): boolean {
  return (roles ?? '').split(' ').includes(role)
}

function parsed(line: string, where: string): Line {
  try {
    return JSON.parse(line) as Line
  } catch (error) {
    throw new ArchiveUnusable(`${where} is not JSON: ${(error as Error).message}`)
  }
}

class MattermostReader {
  /** By login name. A bot may have lines of both kinds. */
  readonly people = new Map<string, OldPerson>()
  /** How many direct messages have no members. */
  strays = 0
  readonly #channels = new Map<string, NonNullable<Line['channel']>>()
  readonly #members = new Map<string, ChannelMember[]>()
  readonly #direct = new Map<string, readonly string[]>()
  readonly #sorter: MessageSorter<SortedPost>
  readonly #counts = new Map<string, number>()
  readonly #oldest = new Map<string, number>()
  #threads = 0

  constructor(sorter: MessageSorter<SortedPost>) {
    this.#sorter = sorter
  }

  async take({ user, bot, channel, direct_channel: direct, post, ...rest }: Line): Promise<void> {
    if (user !== undefined) this.#takeUser(user)
    if (bot !== undefined) {
      const { username: id, display_name: name } = bot
      this.people.set(id, { id, login: id, name: name || id, isActive: false })
    }
    if (channel !== undefined) this.#channels.set(`${channel.team}:${channel.name}`, channel)
    if (direct !== undefined) {
      this.#directChat(direct.members ?? direct.participants?.map((it) => it.username) ?? [])
    }
    if (post !== undefined) await this.#takePost(this.#channelOf(post), post)
    if (rest.direct_post !== undefined) {
      const { channel_members: members } = rest.direct_post
      await this.#takePost(this.#directChat(members ?? []), rest.direct_post)
    }
  }

  chats(): Chat[] {
    const teams = new Set([...this.#channels.values()].map(({ team }) => team))
    const names = new Map([...this.people.values()].map(({ id, name }) => [id, name]))
    const open = [...this.#channels].map(([id, it]): Chat => {
      const name = it.display_name || it.name
      const about = it.purpose || it.header || ''
      const members = this.#members.get(id) ?? []
      members.sort((a, b) => Number(b.isTeamAdmin) - Number(a.isTeamAdmin))
      return {
        id,
        kind: 'group',
        name: teams.size > 1 ? `${name} (${it.team})` : name,
        ...(about === '' ? {} : { about }),
        isOpen: it.type === 'O',
        isClosed: (it.deleted_at ?? 0) > 0,
        members: members.map(({ id }) => id),
        admins: members.filter(({ isAdmin }) => isAdmin).map(({ id }) => id),
        since: this.#oldest.get(id) ?? Infinity,
      }
    })
    const direct = [...this.#direct].map(([id, members]): Chat => {
      const name = members.map((it) => names.get(it) ?? it).join(', ')
      const kind = members.length > 2 ? 'group' : 'two'
      return { id, kind, name, isOpen: false, isClosed: false, members }
    })
    const countOf = ({ id }: Chat): number => this.#counts.get(id) ?? 0
    return [...open, ...direct].sort((a, b) => countOf(b) - countOf(a))
  }

  /** Of all messages. */
  get count(): number {
    return [...this.#counts.values()].reduce((sum, count) => sum + count, 0)
  }

  #takeUser(user: MattermostUser): void {
    const { username: id, email, nickname, first_name: first, last_name: last } = user
    const name = nickname || [first, last].filter((it) => it).join(' ') || id
    const isActive = (user.delete_at ?? 0) === 0 && this.people.get(id)?.isActive !== false
    const role = (['guest', 'admin'] as const).find((it) => hasRole(user, `system_${it}`))
    const more = { ...(email ? { email } : {}), ...(role && { role }) }
    this.people.set(id, { id, login: id, name, ...more, isActive })
    for (const team of user.teams ?? []) {
      const isTeamAdmin = hasRole(team, 'team_admin')
      for (const channel of team.channels ?? []) {
        const at = `${team.name}:${channel.name}`
        const member = { id, isAdmin: hasRole(channel, 'channel_admin'), isTeamAdmin }
        const known = this.#members.get(at)
        if (known === undefined) this.#members.set(at, [member])
        else known.push(member)
      }
    }
  }

  /** Undefined: nobody knows whose it is. */
  #directChat(members: readonly string[]): string | undefined {
    if (members.length === 0) return undefined
    const sorted = [...new Set(members)].toSorted()
    const id = directId(sorted)
    this.#direct.set(id, sorted)
    return id
  }

  /** Some exports have the messages of a channel that was deleted, and not the channel. */
  #channelOf({ team, channel: name }: { readonly team: string; readonly channel: string }): string {
    const id = `${team}:${name}`
    if (!this.#channels.has(id)) this.#channels.set(id, { team, name, deleted_at: 1 })
    return id
  }

  /** Answers stand within what they answer. */
  async #takePost(chat: string | undefined, { replies, ...post }: MattermostPost): Promise<void> {
    const answers = replies ?? []
    if (chat === undefined) return void (this.strays += 1 + answers.length)
    if (answers.length === 0) return this.#put(chat, { post })
    const replyTo = { user: post.user, create_at: post.create_at }
    const thread = this.#threads++
    await this.#put(chat, { post, thread })
    for (const { replies: _, ...reply } of answers) {
      await this.#put(chat, { post: reply, replyTo, thread })
    }
  }

  /** Those with a type of the system tell who came, went or renamed something. */
  async #put(chat: string, sorted: SortedPost): Promise<void> {
    this.#oldest.set(chat, Math.min(this.#oldest.get(chat) ?? Infinity, sorted.post.create_at))
    if (sorted.post.type?.startsWith('system_') === true) return
    this.#counts.set(chat, (this.#counts.get(chat) ?? 0) + 1)
    await this.#sorter.put(chat, sorted.post.create_at, sorted)
  }
}
