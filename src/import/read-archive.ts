import { join } from 'node:path'
import { openArchive } from './archive-files.ts'
import { ArchiveUnusable } from './archive.ts'
import type { Archive } from './archive.ts'
import type { SortedPost } from './mattermost-posts.ts'
import { mattermostFiles, readMattermost } from './mattermost.ts'
import { MessageSorter } from './message-sorter.ts'
import type { EarlierPeople } from './recognize.ts'
import type { SlackMessage } from './slack-messages.ts'
import { readSlack, slackRoots } from './slack.ts'

/** Reads the export at `path`, whatever system it is of. `folder`: for what does not fit in memory. Throws ArchiveUnusable. */
export async function readArchive(
  path: string,
  folder: string,
  earlier: EarlierPeople = new Map(),
): Promise<Archive> {
  const files = await openArchive(path)
  const roots = slackRoots(files)
  const parts = mattermostFiles(files)
  // What people have sent may have any name, but lies deeper than what the system has written.
  const depthOf = ([first]: readonly string[]): number => first?.split('/').length ?? Infinity
  const sorting = async <Message>(read: (sorter: MessageSorter<Message>) => Promise<Archive>) => {
    const sorter = new MessageSorter<Message>(join(folder, 'messages'))
    try {
      return await read(sorter)
    } catch (error) {
      files.close()
      await sorter.close()
      throw error
    }
  }
  if (roots.length > 0 && depthOf(roots) <= depthOf(parts)) {
    return sorting<SlackMessage>((sorter) => readSlack(files, roots, sorter))
  }
  if (parts.length > 0) {
    return sorting<SortedPost>((sorter) => readMattermost(files, parts, sorter, earlier))
  }
  files.close()
  throw new ArchiveUnusable(
    `${path} is no export of Slack (with users.json) or Mattermost (with a .jsonl file)`,
  )
}
