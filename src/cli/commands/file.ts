import type { CommandModule } from 'yargs'
import type { FilesPage } from '../../admin/uploaded-files.ts'
import type { ListedFile } from '../../chat/admin-views.ts'
import type { DeletedFile } from '../../chat/file-request.ts'
import { filePath, parseFileName } from '../../ids/file-id.ts'
import type { FileId } from '../../ids/file-id.ts'
import { whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { withDoubt } from '../cluster/sent-changes.ts'
import { CommandFailed } from '../exit-codes.ts'
import { printJson, printList, say } from '../output.ts'
import { firstFaults, sizeText } from './backup-texts.ts'
import { askPeople, jsonOption } from './people-call.ts'
import type { PeopleArguments } from './people-call.ts'

/** All that a user uploads or has uploaded, and the cluster still keeps. Adds to `unreadable` the files that may be anybody's. */
export async function* uploadedBy(
  who: string,
  where: Whereabouts,
  unreadable: FileId[],
): AsyncGenerator<ListedFile> {
  for (let after: string | null = ''; after !== null;) {
    const query: Record<string, string> = { after }
    const page: FilesPage = await askPeople(where, (admin) =>
      admin.people('GET', ['users', who, 'files'], { query }),
    )
    yield* page.files
    unreadable.push(...(page.unreadable ?? []))
    after = page.next
  }
}

export function unreadableFilesText(files: readonly FileId[]): string {
  return `these files may be theirs: their manifests cannot be parsed. Read docs/operating/running.md, or give them up with flotilla file delete:\n${firstFaults(files)}`
}

const listCommand: CommandModule<object, PeopleArguments & { who: string }> = {
  command: 'list <who>',
  describe: 'list the files that a user has uploaded, and that count for their quota',
  builder: (y) =>
    y
      .positional('who', { type: 'string', demandOption: true, describe: 'id, login name or tag' })
      .options(whereaboutsOptions)
      .option('json', jsonOption) as never,
  handler: async ({ who, json, ...where }) => {
    const files: ListedFile[] = []
    const unreadable: FileId[] = []
    for await (const file of uploadedBy(who, where, unreadable))
      if (file.isComing !== true) files.push(file)
    if (unreadable.length > 0) say(unreadableFilesText(unreadable))
    files.sort((a, b) => a.at - b.at)
    if (json) return printJson({ files })
    printList(
      ['file', 'uploaded', 'size', 'type', 'named', 'without a login'],
      files.map((it) => [
        it.file,
        new Date(it.at).toISOString(),
        sizeText(it.size),
        it.type,
        it.named,
        it.isPublic ? 'yes' : 'no',
      ]),
      `the cluster keeps no file of ${who}`,
    )
  },
}

const deleteCommand: CommandModule<object, PeopleArguments & { name: string; yes?: boolean }> = {
  command: 'delete <name>',
  describe: 'delete a file for ever, whatever names it, and tell who has uploaded it',
  builder: (y) =>
    y
      .positional('name', { type: 'string', demandOption: true, describe: 'its URL, or fil:…' })
      .options(whereaboutsOptions)
      .option('yes', { type: 'boolean', describe: 'do it: nothing brings the file back' })
      .option('json', jsonOption) as never,
  handler: async ({ name, yes, json, ...where }) => {
    const file = parseFileName(name)
    if (file === null) {
      throw new CommandFailed(
        'usage',
        `${name} is no file, or a browser would fetch another. Name the URL with ${filePath} that a browser shows, or an id of flotilla file list USER`,
      )
    }
    if (yes !== true) {
      throw new CommandFailed('usage', `this cannot be undone. If you mean ${file}, add --yes`)
    }
    const done = await withDoubt(() =>
      askPeople<DeletedFile>(where, (admin) => admin.people('DELETE', ['files', file])),
    )
    const [uid, changed] = [done.uid, done.changed || done.isInDoubt]
    if (json) return printJson({ deleted: file, uploader: uid, changed })
    const uploaded = uid === '' ? 'at a sign-up, or nobody knows by whom' : `by ${uid}`
    say(`${file} ${changed ? 'is deleted' : 'was deleted already'}. It was uploaded ${uploaded}`)
    say(
      'Not reached: older backups, what devices and proxies have kept, and other uploads of the same content',
    )
  },
}

export const fileCommand: CommandModule = {
  command: 'file <command>',
  describe: 'list the files of a user, delete a file',
  builder: (y) =>
    y.command(listCommand).command(deleteCommand).demandCommand(1, 'Say what to do: list, delete.'),
  handler: () => {},
}
