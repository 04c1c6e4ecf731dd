import type { GetQuery } from '../chat/command.ts'
import type { IsDeleted } from './heard-deletions.ts'
import type { TopicReader } from './reads.ts'
import type { Addressee } from './render.ts'

/** Where an answer goes. */
export interface Answer {
  readonly reader: TopicReader
  readonly to: Addressee
  readonly ts: number
  /** The deadline for the first part of it, monotonic ms. */
  readonly until: number
  /** A `{sub}` has its ctrl, and this is what it asked for besides. Stock apps would not ask for that again. */
  readonly isAnswered: boolean
  /** What was asked for, if that is a search for words or for a time. */
  readonly search?: GetQuery['data'] | undefined
  /** Which reactions were asked for. */
  readonly react?: GetQuery['react'] | undefined
  /** History ends with the first page that has messages. */
  readonly onePage?: boolean | undefined
  /** Says which messages were deleted since the request. */
  readonly isDeleted?: IsDeleted | undefined
}
