import { randomUUID } from 'node:crypto'
import type { CommandModule } from 'yargs'
import type { AdminRefusal } from '../../admin/admin-refusals.ts'
import type { Changed } from '../../admin/people.ts'
import type { NodeStatus } from '../../admin/facts.ts'
import type { AccountFacts } from '../../chat/admin-views.ts'
import type { FileId } from '../../ids/file-id.ts'
import { isChatOf, kindOf, sysTopic } from '../../ids/topic-name.ts'
import { someAtOnce } from '../../limits.ts'
import { AdminRefused } from '../cluster/admin-client.ts'
import { whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { CommandFailed } from '../exit-codes.ts'
import { printJson, ProgressLine, say } from '../output.ts'
import { unreadableFilesText, uploadedBy } from './file.ts'
import { askPeople, jsonOption } from './people-call.ts'
import { removeWritten } from './remove-written.ts'
import {
  smallRequestsAtOnce,
  pagesOfGroups,
  topicIfAny,
  TopicsUnreadable,
  visitWrittenIn,
} from './written-in.ts'
import type { ReadingPlace } from './written-in.ts'

type EraseArguments = Whereabouts & {
  readonly who: string
  readonly yes?: boolean
  readonly json: boolean
}

/** What the command has removed, and where. */
interface Tally {
  messages: number
  readonly topics: Set<string>
  /** How far each topic is read. */
  readonly places: Map<string, ReadingPlace>
}

interface Erased {
  readonly uid: string
  readonly changed: boolean
  readonly files: number
  readonly backups: { readonly everyMs: number } | null
}

/** Progress tells of so many topics or files at a time, because each change is a line in a log. */
const shownAtOnce = 100

/** An account takes more with it than an operator would think. */
export class DeletionUnconfirmed extends CommandFailed {
  constructor(who: string) {
    const others =
      'What others wrote goes, too: in their chats of two, and in the groups that they own and that have no other admin. To keep such a group: flotilla topic give'
    super('usage', `this cannot be undone. ${others}\nIf you mean ${who}, add --yes`)
  }
}

/** Everything of a user that the cluster can reach, and what it cannot. */
export const eraseCommand: CommandModule<object, EraseArguments> = {
  command: 'erase <who>',
  describe: 'delete a user with all that they wrote or uploaded, from backups too, for ever',
  builder: (y) =>
    y
      .positional('who', { type: 'string', demandOption: true, describe: 'id, login name or tag' })
      .options(whereaboutsOptions)
      .option('yes', { type: 'boolean', describe: 'do it: nothing brings it back' })
      .option('json', jsonOption) as never,
  handler: async ({ who, yes, json, ...where }) => {
    if (yes !== true) throw new DeletionUnconfirmed(who)
    const line = new ProgressLine()
    const found = await accountOf(who, where)
    const { uid } = found
    const tally: Tally = { messages: 0, topics: new Set(), places: new Map() }
    const first = removeUntilDeletion(found, where, line, tally)
    const { account, unreadable, backups } = await withCure(uid, 'is not erased yet', first)
    // Whoever repeats this command finds the account erased, and the cluster would say that there is none.
    const changed =
      account.erased !== true &&
      (await withCure(uid, 'may be deleted, but is not erased yet', forget(uid, where)))
    const filesLeft = 'is erased, but files of theirs may be left'
    const { files, left } = await withCure(uid, filesLeft, deleteUploads(uid, where, line))
    const tracesLeft = 'is erased, but groups may still know them'
    const groups = await withCure(uid, tracesLeft, tellTopics(account, where, line))
    unreadable.push(...groups.unreadable)
    const lateLeft = 'is erased, but messages of theirs may have come late or out of a backup'
    const again = removeAllWritten(account, where, line, tally)
    unreadable.push(...(await withCure(uid, lateLeft, again)))
    line.end()
    const faults = [
      ...(unreadable.length > 0 ? [new TopicsUnreadable([...new Set(unreadable)]).message] : []),
      ...(left.length > 0 ? [unreadableFilesText(left)] : []),
      ...groups.unfinished.map(unfinishedText),
    ]
    // A restore may be meant to go on. So it must not hide what else is left to do.
    if (unreadable.length + left.length === 0) report({ uid, changed, files, backups }, tally, json)
    if (faults.length > 0) {
      throw new CommandFailed('failed', `${uid} is erased, but ${faults.join('\nAnd ')}`)
    }
  },
}

function report({ uid, changed, files, backups }: Erased, tally: Tally, json: boolean): void {
  const [messages, topics] = [tally.messages, tally.topics.size]
  // Not counted from the newest backup: a later one may be under way, or done by now, and still have them.
  const dueAt = backups === null ? null : Date.now() + backups.everyMs
  if (json) {
    const ownBackupsBy = dueAt === null ? null : new Date(dueAt).toISOString()
    return printJson({ user: uid, changed, messages, topics, files, ownBackupsBy })
  }
  say(`${uid} is erased: the account, ${messages} messages in ${topics} topics, and ${files} files`)
  if (dueAt !== null) {
    say(
      `The cluster's own backups forget them with the next one that begins, by ${new Date(dueAt).toISOString()}`,
    )
  }
  say(
    `If a link between nodes was down or held up just now, their last messages may be left. Then repeat this command with ${uid} when all links work`,
  )
  say('The disks of the nodes still hold the texts. To take them out: flotilla purge')
  say(
    'Other places with backups: run flotilla backup erase PLACE for each, also for those of a cluster from which this one was restored',
  )
  say(
    'Not reached: copies of backups elsewhere, what other people have saved or quoted, the id in the audit log and in the invitation that they came by, and a picture from the sign-up that others name (flotilla file delete URL)',
  )
}

function accountOf(who: string, where: Whereabouts): Promise<AccountFacts> {
  return askPeople(where, (it) => it.people('GET', ['users', who]))
}

/** For a refusal which says that nothing is left to do. */
function unless(code: AdminRefusal): (error: unknown) => void {
  return (error) => {
    if (!(error instanceof AdminRefused && error.code === code)) throw error
  }
}

/**
 * Suspends the user, so that they write no more, and removes what they have written. They may join topics until then, and the
 * account hears of that late. So it is read again, and a last time before its list goes.
 */
async function removeUntilDeletion(
  { uid, state }: AccountFacts,
  where: Whereabouts,
  line: ProgressLine,
  tally: Tally,
) {
  const suspend = ['users', uid, 'suspend']
  if (state === 'ok')
    await askPeople(where, (it) => it.people('POST', suspend).catch(unless('no-such-user')))
  const unreadable = await removeAllWritten(await accountOf(uid, where), where, line, tally)
  const { backups = null }: NodeStatus = await askPeople(where, (it) => it.status())
  return { account: await accountOf(uid, where), unreadable, backups }
}

/** The login name goes with the account, whoever deletes it, and a repetition would meet its next user. So if a step fails, the operator needs the id. `state`: how far the user is erased. */
async function withCure<T>(uid: string, state: string, step: Promise<T>): Promise<T> {
  try {
    return await step
  } catch (error) {
    if (!(error instanceof CommandFailed)) throw error
    const cure = `Repeat this command with ${uid}`
    throw new CommandFailed(error.exit, `${uid} ${state}: ${error.message}\n${cure}`)
  }
}

/** Deletes the account. Without a key, a repetition after a lost answer would hear that there is no such user. */
async function forget(uid: string, where: Whereabouts): Promise<boolean> {
  const request = { query: { forget: 'yes' }, key: randomUUID() }
  const { changed } = await askPeople(where, (it) =>
    it.people<Changed>('DELETE', ['users', uid], request),
  )
  return changed
}

/**
 * A restore leaves a user out only once the account is erased. So a group that has come back while the topics were read has their
 * messages again. Each restore leaves numbers out, and a topic that cannot be read may have come back, too.
 */
async function mayBeRestored(topic: string, where: Whereabouts): Promise<boolean> {
  const facts = await topicIfAny(topic, where)
  return facts === null || facts?.gaps !== undefined
}

/**
 * Topics keep rows of who was a member or has written. The account tells only those in its list, and that may take long: until
 * then a node that has not heard of the suspension lets the user write there. Returns those that cannot be read,
 * and the groups whose restore is not finished.
 */
async function tellTopics(
  { uid, topics, leftTopics, isListWhole }: AccountFacts,
  where: Whereabouts,
  line: ProgressLine,
): Promise<Record<'unreadable' | 'unfinished', string[]>> {
  const unreadable: string[] = []
  const unfinished: string[] = []
  const failed = new Set<string>()
  const tell = async (topic: string, query = {}): Promise<void> => {
    const below = await askPeople(where, (it) =>
      it.people('DELETE', ['topics', topic, 'traces', uid], { query }).catch((error: unknown) => {
        const code = error instanceof AdminRefused ? error.code : undefined
        if (code === 'internal') failed.add(topic)
        else if (code !== 'no-such-topic') throw error
      }),
    )
    if (below !== 0) return
    line.progress(`emptying ${topic}`)
    await tell(topic, { below: '0' })
  }
  const tellAll = async (some: readonly string[]): Promise<void> => {
    await someAtOnce(smallRequestsAtOnce, some, (topic) => tell(topic))
    unreadable.push(...some.filter((topic) => failed.has(topic)))
  }
  const listed = new Set([...topics, ...leftTopics, sysTopic])
  await tellAll([...listed])
  let groups = 0
  // An account that has come back does not list the chats that were under way when its restore broke off.
  for await (const page of pagesOfGroups(where, isListWhole ?? 'chats too')) {
    const due: string[] = []
    const before = groups
    for (const { topic, open, isUnfinished } of page) {
      if (kindOf(topic) !== 'grp') {
        if (isChatOf(topic, uid)) due.push(topic)
      } else if (isUnfinished === true) unfinished.push(topic)
      else if (!listed.has(topic) && (isListWhole !== true || open !== false)) {
        due.push(topic)
        groups++
      }
    }
    await tellAll(due)
    if (Math.floor(groups / shownAtOnce) > Math.floor(before / shownAtOnce))
      line.progress(`${groups} groups have forgotten them`)
  }
  return { unreadable, unfinished }
}

function unfinishedText(group: string): string {
  return `a restore of ${group} is not finished, and may have stored messages of theirs that nobody sees. Finish it with the backup that it began with, which removes them: flotilla backup restore PLACE BACKUP --topic ${group}. Or discard it: flotilla topic delete ${group} --unfinished --yes`
}

/** Whoever names them, and also those that are still coming. The account is gone by now, so no more begin. Returns how many they were, and which may be left. */
async function deleteUploads(
  uid: string,
  where: Whereabouts,
  line: ProgressLine,
): Promise<{ readonly files: number; readonly left: readonly FileId[] }> {
  let files = 0
  const left: FileId[] = []
  for await (const { file, isComing } of uploadedBy(uid, where, left)) {
    // Its upload may have been given up by now, or a round may have removed it.
    await askPeople(where, (it) =>
      it.people('DELETE', ['files', file]).catch(unless('no-such-file')),
    )
    if (isComing === true) continue
    if (++files % shownAtOnce === 0) line.progress(`${files} files of ${uid}`)
  }
  return { files, left }
}

/** Adds to `tally` what it removes, and where. A second time it reads what has come since. Returns the topics that cannot be read. */
function removeAllWritten(
  account: AccountFacts,
  where: Whereabouts,
  line: ProgressLine,
  tally: Tally,
): Promise<string[]> {
  for (const topic of [...account.topics, ...account.leftTopics]) tally.topics.add(topic)
  let looked = 0
  return visitWrittenIn(account, where, async (topic) => {
    const place = tally.places.get(topic) ?? { since: 1 }
    tally.places.set(topic, place)
    if (place.since > 1 && (await mayBeRestored(topic, where))) place.since = 1
    const removed = await removeWritten(account.uid, topic, where, place)
    if (removed > 0) tally.topics.add(topic)
    tally.messages += removed
    if (++looked % shownAtOnce === 0 || removed > 0) {
      line.progress(`${tally.messages} messages, ${looked} topics looked through`)
    }
  })
}
