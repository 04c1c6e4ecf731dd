import type { BackupProgress } from '../../backup/create.ts'
import type { BackupManifest, Counts } from '../../backup/manifest.ts'
import { goneAfterMs } from '../../backup/other-clusters.ts'
import type { SparedBackup } from '../../backup/other-clusters.ts'
import type { SingleRestored } from '../../backup/single.ts'
import type { UserId } from '../../ids/user-id.ts'
import { CommandFailed } from '../exit-codes.ts'
import { say } from '../output.ts'
import type { ProgressLine } from '../output.ts'

export function shownOn(line: ProgressLine): BackupProgress {
  return {
    progress: (counts, done, whole) => {
      if (process.stderr.isTTY) line.progress(contentOf(counts), done, whole)
    },
  }
}

export function summaryOf({
  id,
  at,
  tookMs,
  heldMs,
  version,
  cluster,
  counts,
  files,
  missingFiles,
  unreadable,
  isRescued,
  damage,
}: BackupManifest) {
  const of = {
    files: files.length,
    missingFiles: missingFiles.length,
    ...(unreadable && { unreadable }),
    ...(isRescued === true && { isRescued }),
    ...(damage !== undefined && { damage }),
    // Enough for people to tell a cluster from its copy.
    ...(cluster?.disks && { cluster: cluster.disks[0]?.slice(0, 8) }),
  }
  return { id, at: new Date(at).toISOString(), tookMs, heldMs, version, ...counts, ...of }
}

export function contentOf({ users, topics, messages, bytes }: Omit<Counts, 'addedBytes'>): string {
  const parts = [counted(users, 'user'), counted(topics, 'topic'), counted(messages, 'message')]
  return `${parts.join(', ')}, ${sizeText(bytes)}`
}

export function counted(count: number, noun: string): string {
  return `${count.toLocaleString('en-US')} ${noun}${count === 1 ? '' : 's'}`
}

export function sizeText(bytes: number): string {
  const units = ['bytes', 'kB', 'MB', 'GB', 'TB']
  const unit = Math.min(units.length - 1, Math.floor(Math.log10(Math.max(1, bytes)) / 3))
  return `${(bytes / 1_000 ** unit).toFixed(unit === 0 ? 0 : 1)} ${units[unit]}`
}

export function tellUnreadable({ unreadable }: BackupManifest): void {
  if (unreadable === undefined) return
  say(`these have a row that cannot be parsed, which is kept as it is:\n${firstFaults(unreadable)}`)
}

/** Empty: it lacks none. `why`: by file, what the node has said; it has said nothing of those that it gave with other bytes. */
export function missingFilesText(
  { id, missingFiles, isRescued }: BackupManifest,
  why?: ReadonlyMap<string, string>,
): string {
  if (missingFiles.length === 0) return ''
  const files = missingFiles.map((file) =>
    why === undefined ? file : `${file}: ${why.get(file) ?? 'it is not what was uploaded'}`,
  )
  const more =
    isRescued === true
      ? 'of which the rescue found no whole copy. After a restore readers get 503 for such a file, until you give it up with flotilla file delete (docs/operating/lost-majority.md)'
      : 'that no node could give. A backup taken while the nodes and their bucket are well has all that are not lost (docs/operating/backup.md)'
  return `${id} lacks ${counted(files.length, 'file')} ${more}:\n${firstFaults(files)}`
}

export function tellMissingFiles(manifest: BackupManifest): void {
  if (manifest.missingFiles.length > 0) say(missingFilesText(manifest))
}

export function tellWrongFiles(files: readonly string[]): void {
  if (files.length === 0) return
  say(
    `these files are not what was uploaded, and are not restored. Another backup may have them (docs/operating/backup.md):\n${firstFaults(files)}`,
  )
}

export function tellRotten(paths: readonly string[]): void {
  if (paths.length === 0) return
  say(
    `these parts had been damaged in the place, and were written again if the cluster still has their content. Check its disk:\n${firstFaults(paths)}`,
  )
}

/** For a restore, which goes on without them. */
export function tellDamagedFiles(files: readonly string[]): void {
  if (files.length === 0) return
  say(
    `${counted(files.length, 'file')} will be missing. Once you have good parts, flotilla backup restore --files brings back:\n${firstFaults(files)}`,
  )
}

/** `lacks`: the words before their number. */
export function refuseDamagedFiles(files: readonly string[], lacks = 'a restore would lack'): void {
  if (files.length === 0) return
  const says = `${lacks} ${counted(files.length, 'file')}:\n${firstFaults(files)}`
  throw new CommandFailed('failed', says)
}

/** Of a rescued backup people only hear it: there is no better one. */
export function refuseMissingFiles(manifest: BackupManifest): void {
  if (manifest.isRescued === true) return tellMissingFiles(manifest)
  if (manifest.missingFiles.length > 0)
    throw new CommandFailed('failed', missingFilesText(manifest))
}

/** Empty: no node knows of `damage`. */
export function damagedStoreText(damage: string | undefined): string {
  if (damage === undefined) return ''
  return `the new backup is saved, but it may have wrong rows: the store of a node is damaged (${damage}). No backup is removed while that lasts. Restore one that had ended before that time: docs/operating/running.md`
}

/** For a full place. Its usual cure would cost the last sound backups. */
export function tellKeptForDamage(damage: string | undefined): void {
  if (damage === undefined) return
  say(
    `the store of a node is damaged (${damage}), so no backup is removed. Those from before that time may be the only sound copies: copy them away before you make room`,
  )
}

export function tellKeptForSilence(member: string | undefined): void {
  if (member === undefined) return
  say(
    `${member} does not answer, and only it could tell of a damaged store. So --keep removes nothing until the place is full. Start that node, or remove it from the cluster`,
  )
}

export function tellRescued({ id, isRescued }: Pick<BackupManifest, 'id' | 'isRescued'>): void {
  if (isRescued === true)
    say(`${id} was rescued from a lost cluster, and lacks what only the lost nodes had`)
}

type Marked = Pick<BackupManifest, 'id' | 'damage'>

function wrongRowsText({ id, damage }: Marked): string {
  return `${id} may have wrong rows, because it comes from a damaged store (${damage})`
}

export function tellWrongRows(backup: Marked): void {
  if (backup.damage !== undefined) say(wrongRowsText(backup))
}

export function refuseWrongRows(backup: Marked): void {
  if (backup.damage === undefined) return
  throw new CommandFailed(
    'failed',
    `${wrongRowsText(backup)}. Name the backup to restore by its id: one from before that time, or this one all the same (docs/operating/running.md)`,
  )
}

/** Empty: there are none. `unusable`: reasons, by backup. */
export function unusableText(unusable: ReadonlyMap<string, string>): string {
  if (unusable.size === 0) return ''
  return `the new backup is saved, but older ones ${stillThereText(unusable)}`
}

export function tellSpared(ids: readonly string[]): void {
  if (ids.length === 0) return
  say(
    `these are of another cluster, and stay until that has made none here for ${goneAfterMs / 86_400_000} days. If it still runs, give each a place of its own: ${ids.join(', ')}`,
  )
}

/** Empty: none of these backups can have any of the users. */
export function notErasedText(users: readonly UserId[], spared: readonly SparedBackup[]): string {
  const left = spared.filter(({ erased }) => users.some((user) => !erased.includes(user)))
  if (left.length === 0) return ''
  return `the new backup is saved, but erased users may still be in those of another cluster. If this one is only a copy for trying things, give it a place of its own. Otherwise run flotilla backup erase PLACE:\n${firstFaults(left.map(({ id }) => id))}`
}

/** What is said of backups from which nobody could be erased. */
export function stillThereText(unusable: ReadonlyMap<string, string>): string {
  const backups = [...unusable].map(([id, why]) => `${id}: ${why}`)
  return `cannot be used, so erased users may still be in this place. Repair them, or remove them from its folder backups, and run this again:\n${firstFaults(backups)}`
}

export function tellMisfits({ isRescued }: BackupManifest, misfits: readonly string[]): void {
  if (misfits.length === 0) return
  const what = isRescued
    ? 'some things were lost with the other nodes'
    : 'these do not fit together'
  say(`${what}:\n${firstFaults(misfits)}`)
}

/** `leap`: null if an earlier run has made it. `isAsked`: by `--leap`, so that no topic leaves out fewer. */
export function tellLeap(leap: number | null, isAsked: boolean): void {
  const by = `${isAsked ? '' : 'up to '}${leap?.toLocaleString('en-US')}`
  say(
    leap === null
      ? 'an earlier run had written all rows, so message numbers leap as that run had chosen'
      : `message numbers leap by ${by}. Note that: another restore may need it for its --leap (docs/operating/backup.md)`,
  )
}

/** All of them, because the restore cannot be repeated to ask again. */
export function tellLostPasswords(users: readonly string[]): void {
  if (users.length === 0) return
  say(
    `these users keep their login names, but their passwords are lost. They can set a new one, or flotilla users reset-password does:\n  ${users.join('\n  ')}`,
  )
}

/** Of a rescued backup nobody can expect that it fits together. Others may never fit again, so refuse all other damage first. */
export function refuseMisfits(
  { id, isRescued = false }: BackupManifest,
  misfits: readonly string[],
  cure = 'After a rescue or accept-loss that may stay so. It is restored all the same if you name its id',
): void {
  if (misfits.length === 0 || isRescued) return
  throw new CommandFailed('violated', `${id} does not fit together. ${cure}`)
}

export function firstFaults(faults: readonly string[]): string {
  const shown = faults.slice(0, 10).map((fault) => `  ${fault}`)
  const more = faults.length - shown.length
  return [...shown, ...(more > 0 ? [`  and ${more} more`] : [])].join('\n')
}

/** What the restore of one topic or user says before each of its lists. */
const listTexts = [
  ['joined', 'a member again of'],
  ['restricted', 'without the rights that they have lost since:'],
  ['keptOut', 'left, removed or banned since, which stays so (an admin there can invite them):'],
  ['missing', 'deleted by others since, and still away (--topic brings one back):'],
  [
    'anew',
    'begun again since, so without the old messages (delete one, and --topic brings it back):',
  ],
  ['left', 'left since the account is back, which stays so:'],
  [
    'withDeleted',
    'not restored, because the other user is deleted (--user brings them back with the chat, unless they were erased):',
  ],
  [
    'tooLarge',
    'too large for a running cluster (a restore of the whole backup has no such bound):',
  ],
] as const

export function tellRestored(restored: SingleRestored, what: string): void {
  for (const [list, text] of listTexts) {
    if (restored[list].length > 0) say(`${text} ${restored[list].join(', ')}`)
  }
  tellWrongFiles(restored.wrongFiles)
  if (restored.heir !== undefined) {
    say(
      `its owner is deleted, so it belongs to ${restored.heir} now; flotilla topic give changes that`,
    )
  }
  if (restored.isSuspended === true) say(`${what} is suspended; flotilla users resume ends that`)
}
