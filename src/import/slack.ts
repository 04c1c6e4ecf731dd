import { readJson } from './archive-files.ts'
import type { ArchiveFiles } from './archive-files.ts'
import type { Archive, Chat, OldPerson } from './archive.ts'
import type { MessageSorter } from './message-sorter.ts'
import { readMessage } from './read-message.ts'
import { isWritten, SlackMessages } from './slack-messages.ts'
import type { SlackMessage } from './slack-messages.ts'

interface SlackUser {
  readonly id: string
  readonly name?: string
  readonly deleted?: boolean
  readonly is_bot?: boolean
  readonly is_admin?: boolean
  /** Of both kinds of guests. */
  readonly is_restricted?: boolean
  readonly real_name?: string
  readonly profile?: {
    readonly display_name?: string
    readonly real_name?: string
    readonly email?: string
    readonly bot_id?: string
  }
}

interface SlackChannel {
  readonly id: string
  readonly name?: string
  readonly creator?: string
  readonly is_archived?: boolean
  /** People move such channels to `channels.json` for programs that read no other list. */
  readonly is_private?: boolean
  readonly members?: readonly string[]
  readonly topic?: { readonly value?: string }
  readonly purpose?: { readonly value?: string }
}

/** Files that list chats, and what their chats are. */
const lists = [
  { file: 'channels.json', kind: 'group', isOpen: true },
  { file: 'groups.json', kind: 'group', isOpen: false },
  { file: 'mpims.json', kind: 'group', isOpen: false },
  { file: 'dms.json', kind: 'two', isOpen: false },
] as const

const userLists = ['org_users.json', 'users.json']

/**
 * The folders of an export that may list people and chats: the topmost one with people. An organisation has also `teams/NAME/`
 * for each workspace. Lists anywhere else are files that somebody has sent. Empty: this is no export of Slack.
 */
export function slackRoots({ names }: ArchiveFiles): string[] {
  const foldersWith = (wanted: readonly string[]): string[] =>
    names
      .filter((name) => wanted.includes(name.slice(name.lastIndexOf('/') + 1)))
      .map((name) => name.slice(0, name.lastIndexOf('/') + 1))
  const topOf = (folder: string): string => folder.replace(/(?<=^|\/)teams\/[^/]+\/$/, '')
  const withPeople = foldersWith(userLists)
  const [top] = withPeople.map(topOf).toSorted((a, b) => a.length - b.length)
  const withChats = foldersWith(lists.map(({ file }) => file)).filter((it) => topOf(it) === top)
  if (withChats.length === 0) return []
  return [...new Set([...withChats, ...withPeople.filter((it) => topOf(it) === top)])].toSorted()
}

/** Reads the export of a Slack workspace or organisation. Throws ArchiveUnusable. */
export async function readSlack(
  files: ArchiveFiles,
  roots: readonly string[],
  sorter: MessageSorter<SlackMessage>,
): Promise<Archive> {
  const users = await usersOf(files, roots)
  const people = users.map(personOf)
  const names = new Map(people.map(({ id, name }) => [id, name]))
  const bots = new Map(
    users.flatMap(({ id, profile }) => (profile?.bot_id ? [[profile.bot_id, id]] : [])),
  )
  const listed = await listedIn(files, roots)
  const channels = new Map(listed.map(({ channel: { id, name = '' } }) => [id, name]))
  const messages = new SlackMessages({ bots, channels }, files)
  const folders = foldersOf(files)
  const days = new Map<string, string[]>()
  const chats = new Map<string, Chat>()
  const pairs = new Map<string, string>()
  for (const { root, file, kind, isOpen, channel } of listed) {
    const { name = '', creator } = channel
    const pair = (channel.members ?? []).toSorted().join(' ')
    if (kind === 'two' && pair === '') continue // nobody knows whose it is, so it counts as unlisted
    // Two people may have a chat in several workspaces. Here they have one.
    const id = kind === 'two' ? (pairs.get(pair) ?? channel.id) : channel.id
    if (kind === 'two') pairs.set(pair, id)
    const known = chats.get(id) // several workspaces may share it
    const members = [...new Set([...(known?.members ?? []), ...(channel.members ?? [])])]
    const others = members.map((it) => names.get(it) ?? it).join(', ')
    const purpose = purposeOf(channel)
    const about = messages.text(purpose, (it) => ({ name: names.get(it) ?? it, uid: it })).plain
    chats.set(id, {
      id,
      kind,
      name: file === 'mpims.json' || name === '' ? others : name,
      ...(about === '' ? {} : { about }),
      isOpen: isOpen && channel.is_private !== true,
      isClosed: channel.is_archived === true,
      ...(creator === undefined ? {} : { owner: creator }),
      members,
    })
    for (const folder of [root + channel.id, root + name.normalize()]) {
      days.set(id, [...(days.get(id) ?? []), ...(folders.get(folder) ?? [])])
      folders.delete(folder) // so that no other chat has its messages, too
    }
  }
  const sizes = sizesOf(files, days)
  const count = await sortMessages(files, days, sorter)
  let read = 0
  return {
    system: 'slack',
    people,
    chats: [...chats.values()].sort((a, b) => (sizes.get(b.id) ?? 0) - (sizes.get(a.id) ?? 0)),
    unread: new Map(folders.size === 0 ? [] : [[unlisted([...folders.keys()]), folders.size]]),
    async *messages(chat) {
      for await (const message of sorter.of(chat.id)) {
        yield readMessage(chat, Number(message.ts) * 1_000, () => messages.read(message))
        read++
      }
    },
    done: () => read / Math.max(1, count),
    async close() {
      files.close()
      await sorter.close()
    },
  }
}

/** Not what Slack itself writes of a direct chat of several: their login names would outlast an erasure. */
function purposeOf({ purpose, topic }: SlackChannel): string {
  const written = [purpose?.value, topic?.value]
  return written.find((it) => it && !/^Group messaging(?: with:|$)/.test(it)) ?? ''
}

/** Folders that are told by name. Above: only counted. */
const maxNamedFolders = 10

/** Most exports have some, about a file, a canvas or a list (`FC:…`). Any other may be a channel whose name a tool has garbled. */
function unlisted(folders: readonly string[]): string {
  const others = folders.filter((it) => !/(^|\/)FC:/.test(it)).slice(0, maxNamedFolders)
  const names = others.map((it) => JSON.stringify(it)).join(', ')
  return `conversations that the export does not list${names && `, such as ${names}`}`
}

type Listed = (typeof lists)[number] & { readonly root: string; readonly channel: SlackChannel }

async function listedIn(files: ArchiveFiles, roots: readonly string[]): Promise<Listed[]> {
  const known = new Set(files.names)
  const found: Listed[] = []
  for (const root of roots) {
    for (const list of lists.filter(({ file }) => known.has(root + file))) {
      const channels = await listIn<SlackChannel>(files, root + list.file)
      for (const channel of channels) found.push({ ...list, root, channel })
    }
  }
  return found
}

async function listIn<Item>(files: ArchiveFiles, name: string): Promise<readonly Item[]> {
  return [withoutBlanks(await readJson(files, name))].flat() as Item[]
}

/** Where Slack leaves a member out, slackdump writes null or an empty text. */
function withoutBlanks(json: unknown): unknown {
  if (Array.isArray(json)) return json.map(withoutBlanks)
  if (typeof json !== 'object' || json === null) return json
  const members = Object.entries(json).filter(([, it]) => it !== null && it !== '')
  return Object.fromEntries(members.map(([name, it]) => [name, withoutBlanks(it)]))
}

/** The files of each folder that has some for days, as 2024-02-29.json. */
function foldersOf({ names }: ArchiveFiles): Map<string, string[]> {
  const folders = new Map<string, string[]>()
  for (const file of names) {
    const [, folder] = /^(.+)\/\d{4}-\d\d-\d\d\.json$/.exec(file) ?? []
    if (folder === undefined) continue
    const known = folders.get(folder)
    if (known === undefined) folders.set(folder, [file])
    else known.push(file)
  }
  return folders
}

/** How much each chat has, bytes. */
function sizesOf(
  files: ArchiveFiles,
  days: ReadonlyMap<string, readonly string[]>,
): ReadonlyMap<string, number> {
  const sizeOf = (all: readonly string[]): number =>
    all.reduce((sum, file) => sum + files.sizeOf(file), 0)
  return new Map([...days].map(([id, all]) => [id, sizeOf(all)]))
}

/** Some exporters put an answer into the day on which its thread began. Returns how many messages there are. */
async function sortMessages(
  files: ArchiveFiles,
  days: ReadonlyMap<string, readonly string[]>,
  sorter: MessageSorter<SlackMessage>,
): Promise<number> {
  await sorter.begin()
  let count = 0
  for (const [chat, names] of days) {
    for (const name of names) {
      const found = await listIn<SlackMessage>(files, name)
      for (const message of found.filter(isWritten)) {
        await sorter.put(chat, Math.round(Number(message.ts) * 1_000_000), message)
        count++
      }
    }
  }
  return count
}

/** Everybody once: an organisation lists its people for itself, and again for each workspace. */
async function usersOf(
  files: ArchiveFiles,
  roots: readonly string[],
): Promise<readonly SlackUser[]> {
  const users = new Map<string, SlackUser>()
  const wanted = new Set(roots.flatMap((root) => userLists.map((file) => root + file)))
  for (const name of files.names.filter((it) => wanted.has(it))) {
    for (const user of await listIn<SlackUser>(files, name)) {
      // They may have left one workspace and still be in another.
      if (users.get(user.id)?.deleted !== false) users.set(user.id, user)
    }
  }
  return [...users.values()]
}

function personOf({
  id,
  name = id,
  deleted,
  is_bot: isBot,
  is_admin: isAdmin,
  is_restricted: isGuest,
  real_name: real,
  profile,
}: SlackUser): OldPerson {
  const shown = profile?.display_name || real || profile?.real_name || name
  const email = profile?.email
  const isActive = deleted !== true && isBot !== true && id !== 'USLACKBOT'
  const role = isGuest ? 'guest' : isAdmin ? 'admin' : undefined
  return {
    id,
    login: name,
    name: shown,
    ...(email ? { email } : {}),
    ...(role && { role }),
    isActive,
  }
}
