import type { GroupId } from '../ids/group-id.ts'
import type { Logger } from '../ports.ts'

/** A mark is the id of a backup, with this behind it when the partition has all rows. */
export const completeSuffix = ' complete'

/** A restore of a whole backup that runs, or was broken off: the nodes cannot tell which. */
export interface UnfinishedRestore {
  /** Its id. */
  readonly backup: string
  /** How many of the partitions that this node leads serve no topics because of it. */
  readonly partitions: number
}

/** What to do about an unfinished restore. */
export function restoreCure(backup: string): string {
  return `if it does not run any more, repeat it: flotilla backup restore PLACE ${backup}`
}

/** The marks of a restore, as this node has read them last. Only the leader of a partition reads its mark. */
export class RestoreMarks {
  readonly #logger: Logger
  readonly #backups = new Map<GroupId, string>()
  /** The backup that the log has named. */
  #logged = ''

  constructor(logger: Logger) {
    this.#logger = logger
  }

  /** `mark`: the value of its row. Undefined: the partition has none. */
  note(partition: GroupId, mark: Uint8Array | undefined): void {
    if (mark === undefined) return void this.#backups.delete(partition)
    const backup = Buffer.from(mark).toString().replace(completeSuffix, '')
    this.#backups.set(partition, backup)
    if (backup === this.#logged) return
    this.#logged = backup
    const cure = restoreCure(backup)
    this.#logger.warn({ backup, cure }, 'no topics are served until the restore is finished')
  }

  /** Null: none of the partitions in `led` has a mark. */
  unfinished(led: readonly GroupId[]): UnfinishedRestore | null {
    const backups = led.flatMap((partition) => this.#backups.get(partition) ?? [])
    const [backup] = backups
    return backup === undefined ? null : { backup, partitions: backups.length }
  }
}
