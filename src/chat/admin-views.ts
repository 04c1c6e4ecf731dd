import type { FileId } from '../ids/file-id.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { AuthLevel, Json } from './command.ts'
import type { Device } from './devices.ts'
import type { Span } from './seq-ranges.ts'

/** An account as administrators see it. */
export interface AccountFacts {
  readonly uid: UserId
  readonly state: 'ok' | 'susp' | 'del'
  readonly level: AuthLevel
  readonly login: string
  /** Who the user is for another system (NewAccount). */
  readonly externalId?: string
  readonly created: number
  /** The user has asked to be forgotten. An owner of 0.3.4 does not say it. */
  readonly erased?: true
  readonly seen: number
  readonly tags: readonly string[]
  readonly public: Json | undefined
  readonly private: Json | undefined
  /** Missing: none, or the owner is of 0.3.9. So it is with `devices`. */
  readonly trusted?: Json
  /** Those that get notices, without the tokens and keys by which anybody could send them some. */
  readonly devices?: readonly Pick<Device, 'platform' | 'lang' | 'at'>[]
  readonly topics: readonly TopicName[]
  /** Topics that they have left, as far as their devices may still have to hear of it. */
  readonly leftTopics: readonly TopicName[]
  /** These two have every topic that the user was ever a member of. An owner of 0.3.6 does not say it. */
  readonly isListWhole?: true
}

/** A user in the answer to a search by an administrator. */
export interface FoundAccount {
  readonly uid: UserId
  readonly login: string
  readonly externalId?: string
  /** `fn` of what the user shows, or ''. */
  readonly name: string
  readonly state: 'ok' | 'susp' | 'del'
  readonly level: AuthLevel
  readonly created: number
}

/** The `seq` of a listed group with a row that cannot be parsed. What else is not known of it is empty, 0 or missing. */
export const unknownSeq = -1

/** The `size` of a listed file whose manifest cannot be parsed. The rest but its id is empty, 0 or false. */
export const unknownSize = -1

/** A group in the answer to a search by an administrator. Times in ms. */
export interface FoundGroup {
  readonly topic: TopicName
  readonly name: string
  readonly owner: UserId | ''
  readonly created: number
  readonly touched: number
  readonly seq: number
  readonly channel: boolean
  /** People may have visited it (open-group.ts). Nodes up to 0.3.7 do not say it. */
  readonly open?: boolean
  /** It is not there, but a restore has written messages of it. Only for who asks; nodes up to 0.3.33 list none. */
  readonly isUnfinished?: true
}

/**
 * Whether a list of groups also has those whose restore is not finished. 'chats too': and other topics of which that holds, for
 * which it looks at each of them. Owners of 0.3.34 take that for true.
 */
export type WithUnfinished = boolean | 'chats too'

/** A topic as administrators see it. */
export interface TopicFacts {
  readonly topic: TopicName
  readonly owner: UserId | ''
  readonly created: number
  readonly touched: number
  readonly seq: number
  readonly channel: boolean
  readonly tags: readonly string[]
  readonly public: Json | undefined
  readonly members: readonly UserId[]
  /** Members and former ones whom an admin has banned, or forbidden to write. Missing: none, or the owner is of 0.3.6. */
  readonly restricted?: readonly UserId[]
  /** The numbers that restores have left out. Missing: none, or the owner is of 0.3.8. */
  readonly gaps?: readonly Span[]
}

/** A file in a list for administrators. */
export interface ListedFile {
  readonly file: FileId
  /** Who has uploaded it. Empty for an upload at sign-up. */
  readonly uid: UserId | ''
  /** Bytes. */
  readonly size: number
  readonly type: string
  /** When it was uploaded, ms. */
  readonly at: number
  /** How many messages and descriptions keep it, whoever's. */
  readonly named: number
  /** People without a login get it. */
  readonly isPublic: boolean
  /** Its upload has not ended, so it has no size and type. Owners up to 0.3.31 list no such file. */
  readonly isComing?: true
}

/** What lists for administrators consist of. */
export interface AdminLists {
  readonly users: FoundAccount
  readonly groups: FoundGroup
  readonly files: ListedFile
}
