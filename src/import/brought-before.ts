import { isLocalRefusal } from './api-calls.ts'
import type { ApiCalls } from './api-calls.ts'
import type { Archive, Chat } from './archive.ts'
import { ImportRefused } from './import-refused.ts'

interface RepetitionDeps {
  readonly archive: Archive
  readonly calls: Pick<ApiCalls, 'call'>
}

interface ListedGroup {
  readonly topic: string
  readonly name: string
}

/** The cluster has a part of the archive, and the progress does not know that. */
class BroughtBefore extends ImportRefused {
  constructor({ topic, name }: ListedGroup) {
    super(
      `an earlier import has brought ${JSON.stringify(name)} (${topic}), and this one would bring people and messages a second time. Say --progress with the folder of that import, EARLIER-ARCHIVE.import, or with a new one if you want them twice`,
    )
  }
}

/** For a new progress. Throws ImportRefused if a group has the name of a chat and the time of its first message. */
export async function refuseRepetition({ archive, calls }: RepetitionDeps): Promise<void> {
  const chats = archive.chats.filter(({ kind }) => kind === 'group')
  if (chats.length === 0) return
  for await (const group of groupsOf(calls)) {
    for (const chat of chats.filter(({ name }) => name === group.name)) {
      const at = await beginningOf(archive, chat)
      if (at !== undefined && (await hasMessageAt(calls, group, at))) throw new BroughtBefore(group)
    }
  }
}

async function* groupsOf(calls: RepetitionDeps['calls']): AsyncIterable<ListedGroup> {
  type Page = { readonly groups: readonly ListedGroup[]; readonly next?: string }
  for (let after: string | undefined = ''; after !== undefined;) {
    const page: Page = await calls.call(
      'GET',
      `/v1/groups?limit=1000&after=${encodeURIComponent(after)}`,
    )
    yield* page.groups
    after = page.next
  }
}

/** Undefined: it has no message. */
async function beginningOf(archive: Archive, chat: Chat): Promise<number | undefined> {
  for await (const { at } of archive.messages(chat)) return at
  return undefined
}

async function hasMessageAt(
  calls: RepetitionDeps['calls'],
  { topic }: ListedGroup,
  at: number,
): Promise<boolean> {
  type Page = { readonly messages: readonly { readonly ts: string }[] }
  const path = `/v1/topics/${topic}/messages?since=${new Date(at).toISOString()}&limit=1`
  try {
    const { messages } = await calls.call<Page>('GET', path)
    return messages.some(({ ts }) => Date.parse(ts) === at)
  } catch (error) {
    if (!isLocalRefusal(error)) throw error
    return false // its owner is suspended, or it has none
  }
}
