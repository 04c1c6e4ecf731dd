import { indexesOf, returnTime } from '../operations.ts'
import type { History, Operation } from '../operations.ts'
import type { Owed } from './survivors.ts'
import { answerOf, fields } from './topic-log.ts'
import type { Findings } from './verdict.ts'

export interface OwedFiles extends Owed {
  /** Paths of the files of which the disaster has left no whole copy in any folder. */
  readonly withoutCopy: readonly string[]
  /** How many files the rescue has said that it lacks. */
  readonly admitted: number
}

/** What the history says of one acknowledged upload. */
interface FileStory {
  readonly upload: Operation
  /** Of the message that lists it, unless that was refused. */
  readonly deletion: Operation | undefined
  /** Has made it an avatar, unless that was refused. */
  readonly showing: Operation | undefined
  /** The last downloads after the procedure, with a login and without. */
  readonly byUser: Operation
  readonly byStranger: Operation
}

type Fault = readonly [kind: string, says: string]

/** The part of the checker `recovery` that is about files. */
export function judgeFiles(history: History, owed: OwedFiles, findings: Findings): void {
  const uploads = history.named('upload')
  const lacking: Operation[] = []
  for (const upload of uploads.filter(({ outcome }) => outcome === 'ok')) {
    const key = String(answerOf(upload)['url'])
    const story = storyOf(history, upload, key)
    if (!story) {
      findings.doubt(`nobody has asked for ${key} after the procedure`)
      continue
    }
    const isOwed = returnTime(upload) < owed.keptAt && !story.deletion
    if (isOwed) findings.count('files-owed')
    if (isServed(story.byUser)) findings.count('files-found')
    // Nobody knows whether such a file is in a partition that was given up.
    const isGone = isOwed && owed.givenUp.size === 0 && !isServed(story.byUser)
    const isMissed = isGone || story.byUser.outcome !== 'ok'
    const isExcused = owed.withoutCopy.includes(key)
    if (isMissed && isExcused) lacking.push(story.byUser)
    const fault = isMissed && !isExcused ? lossOf(story) : faultOf(story, owed)
    if (!fault) continue
    const ops = Object.values(story).flatMap((it?: Operation) => (it ? indexesOf(it) : []))
    findings.anomaly({ kind: fault[0], invariant: 'R6', key, says: fault[1], ops })
  }
  if (lacking.length > owed.admitted) {
    const says = `no copy is left of ${lacking.length} of the files, and the rescue has told of ${owed.admitted}`
    const ops = lacking.flatMap(indexesOf)
    findings.anomaly({ kind: 'files-untold', invariant: 'R3', says, ops })
  }
  if (uploads.length > 0 && !uploads.some((upload) => returnTime(upload) < owed.keptAt))
    findings.doubt('no file was owed')
}

/** Undefined: it was not asked for. */
function storyOf(history: History, upload: Operation, url: string): FileStory | undefined {
  const about = (f: string) => history.named(f).filter((it) => fields(it.invoke)['url'] === url)
  const done = (f: string) => about(f).find(({ outcome }) => outcome !== 'fail')
  const by = (who: string) => about('download').findLast((it) => fields(it.invoke)['by'] === who)
  const [byUser, byStranger] = [by('user'), by('stranger')]
  if (!byUser || !byStranger) return undefined
  return { upload, deletion: done('delete-message'), showing: done('show'), byUser, byStranger }
}

function lossOf({ byUser }: FileStory): Fault {
  if (byUser.outcome === 'ok') return ['file-lost', 'it was on every node, and is gone']
  return ['file-not-served', `a whole copy was left, and a reader gets ${byUser.complete?.error}`]
}

/** What is wrong with a file that is not missed, or may be. */
function faultOf(story: FileStory, { keptAt, givenUp }: Owed): Fault | undefined {
  const { upload, deletion, showing, byUser, byStranger } = story
  const served = [byUser, byStranger].filter(isServed)
  if (served.some((download) => answerOf(download)['hash'] !== answerOf(upload)['hash']))
    return ['file-changed', 'it is not what was uploaded']
  if (isServed(byStranger) && !showing)
    return ['file-public', 'it is no avatar, and is served without a login']
  if (givenUp.size > 0 || !isServed(byUser)) return undefined
  if (deletion && returnTime(deletion) < keptAt)
    return ['file-back', 'its message was deleted, and it is served']
  if (showing && returnTime(showing) < keptAt && !isServed(byStranger))
    return ['avatar-hidden', 'it is an avatar, and is not served without a login']
  return undefined
}

function isServed(download: Operation): boolean {
  return download.outcome === 'ok' && answerOf(download)['absent'] !== true
}
