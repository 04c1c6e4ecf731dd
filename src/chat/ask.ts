import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { AccountOrder, Forcible } from './account-order.ts'
import type { AccountFacts, TopicFacts } from './admin-views.ts'
import type { ClaimRequest, LastEpoch } from './claim-request.ts'
import type { CodeRequest, RightCode } from './proved-addresses.ts'
import type { OwnColumns, ShownColumns } from './columns.ts'
import type { AuthLevel, Keyed, SessionId, UserCard } from './command.ts'
import type { AppKey, AppKeyRequest } from './app-keys.ts'
import type { AuditEntry } from './audit.ts'
import type { HiddenMessages, RestoreRequest } from './bring-back.ts'
import type { NoticeRequest, NoticeResponse } from './devices.ts'
import type { PublishKeys } from './evaluate-pub.ts'
import type { NewAccount } from './fact.ts'
import type { DeletedFile, FileRequest, FileUsage } from './file-request.ts'
import type { IdempotencyRequest, KeyedRequest } from './idempotency-keys.ts'
import type { ReactionsRequest } from './imported-reactions.ts'
import type { Invitation, InvitationRequest } from './invitations.ts'
import type { Shown, ShownRequest } from './oldest-shown.ts'
import type { EraseTraces, TopicPart } from './moderate.ts'
import type { RowTimes } from './read-marks.ts'
import type { TimeMark } from './retention.ts'
import type { ScheduleRequest, ScheduleResponse } from './scheduled.ts'

/**
 * Of a request that only reads. `mayBeStale`: the owner need not confirm its lead first, so one that has just been replaced may
 * answer, with what was committed before. Owners up to 0.3.5 always confirm it.
 */
interface Read {
  readonly mayBeStale?: true
}

/** Requests of the cluster itself to an entity: edges and account handling send them, not clients. */
export type EntityRequest =
  | RestoreRequest
  | (ShownRequest & Read)
  /**
   * User: the user's public card. → UserCard | null (no such user). `short`: of its columns only the name and the link of the
   * picture. Owners up to 0.4.7 ignore that.
   */
  | ({ readonly kind: 'card'; readonly short?: true } & Read)
  /**
   * p2p, grp, slf: the row for the `me` list of `uid`; user: their rights on `me`. → MeRow | null
   * (not a member any more). `maxMissed`: asks for {@link MeRow.missedAfter}. `visitsAs`: the level of a visitor; missing: `auth`.
   * `brief`: a {@link BriefRow} is enough. Owners up to 0.4.1 ignore that.
   * `bare`: without columns, which may hold pictures. Owners up to 0.4.7 ignore that.
   */
  | ({
      readonly kind: 'row'
      readonly uid: UserId
      readonly maxMissed?: number
      readonly visitsAs?: AuthLevel
      readonly brief?: true
      readonly bare?: true
    } & Read)
  /** p2p, grp, slf, user: when it last changed, as far as `uid` may see. → RowTimes | null */
  | { readonly kind: 'row-times'; readonly uid: UserId }
  /** p2p, grp: whose marks or rights have changed since then, ms. → true, and a MembersEvent if there are any */
  | { readonly kind: 'changed-members'; readonly since: number }
  /** p2p: does `uid` want nothing of the other one any more? → boolean */
  | { readonly kind: 'blocks'; readonly uid: UserId }
  /** User: the topics in the user's list, without those that the user has left. → TopicName[] */
  | { readonly kind: 'list' }
  /** User: works with that program from now on, and all nodes of the user learn it. → true */
  | { readonly kind: 'agent'; readonly ua: string }
  /** User: a session has begun that takes the place of others like it, and all sessions on `me` hear of it. → true */
  | { readonly kind: 'replaces'; readonly ua: string }
  /** User: the last session has left `me`. `ua`: null if all were in the background. → true */
  | { readonly kind: 'seen'; readonly when: number; readonly ua: string | null }
  /**
   * User: the serial that the user's sessions and tokens must carry; 0: the user may have none. →
   * number | null (no such user)
   */
  | { readonly kind: 'serial' }
  | AccountOrder
  /** Login name: finds its record. → LoginRecord | null */
  | { readonly kind: 'login-find' }
  /**
   * Login name: claims the name and begins the account, by a fact in the same commit. → 'ok' |
   * 'taken'. The same `key` again gives 'ok': it is a retry whose answer was lost.
   */
  | {
      readonly kind: 'login-create'
      readonly account: NewAccount
      readonly secret: string
      readonly key: string
    }
  /**
   * Login name: changes the password, for its holder only. Revokes as `revoke` does. → 'ok' |
   * 'denied' | only with `epoch`: 'again' (the password was another one until now), 'taken' (that of a later reset stays)
   */
  | {
      readonly kind: 'login-change'
      readonly uid: UserId
      readonly secret: string
      readonly by: SessionId
      /** That of the session that asks. Below the epoch of the name it is denied. */
      readonly serial?: number
      /** Of a reset: the serial that the account has now. It becomes the epoch of the name. */
      readonly epoch?: number
      /** An administrator gives a new password. */
      readonly admin?: string
    }
  /**
   * Login name: a user who had another one takes it, with a new password. Revokes as `revoke` does.
   * → 'ok' | 'taken' | 'stale' (it is theirs in this epoch or a later one). If it is theirs and there is no `epoch`, or
   * in a restore, its password stays.
   */
  | {
      readonly kind: 'login-move'
      readonly uid: UserId
      readonly level: AuthLevel
      readonly secret: string
      readonly by: SessionId
      /** As in the fact `secret-changed`. */
      readonly serial?: number
      /**
       * The serial that the account has with this name; of a restore: with which it came back. What the account gave up
       * before does not free the name, however late that is told.
       */
      readonly epoch?: number
      /** An administrator gives name and password. */
      readonly admin?: string
    }
  | ClaimRequest
  /** Topic: removes rows of deleted messages, as many as one batch may. `marks`: those that it lacks. → true while some are left */
  | { readonly kind: 'sweep'; readonly marks?: readonly TimeMark[] }
  /** Conversation: was this publish stored? → CtrlPart: the answer for a repetition | null (no; or an owner up to 0.3.6) */
  | { readonly kind: 'published-before'; readonly uid: UserId; readonly keys: PublishKeys }
  /** Conversation: nothing more can come from this producer, so it is forgotten. → true */
  | { readonly kind: 'producer-end'; readonly uid: UserId; readonly producer: string }
  /** p2p: a call has rung for too long (`isLate`), or has lost one of its sessions. → true */
  | { readonly kind: 'call-end'; readonly seq: number; readonly isLate: boolean }
  | CodeRequest
  /** User: what administrators see of the account. → AccountFacts | null */
  | { readonly kind: 'account' }
  /** Conversation: what administrators see of it. → TopicFacts | null */
  | ({ readonly kind: 'topic' } & TopicPart)
  /** Conversation: how many sessions are attached to it. → number */
  | { readonly kind: 'sessions' }
  | NoticeRequest
  /** Conversation: an administrator deletes messages for everybody, or the topic. → boolean | 'gone' (the messages were already) */
  | {
      readonly kind: 'erase'
      readonly seq: number
      /** Further ones, which go with it. */
      readonly more?: readonly number[]
      readonly admin: string
    }
  | EraseTraces
  /** `created`, if not 0: a topic that has begun at another time stays. Owners up to 0.3.30 ignore it. */
  | ({ readonly kind: 'close-topic'; readonly admin: string; readonly created?: number } & Forcible)
  /** Group: an administrator makes a member its owner. Owners up to 0.3.29 ignore the key. → boolean | 'no-member' */
  | ({ readonly kind: 'give-topic'; readonly to: UserId; readonly admin: string } & Keyed)
  /** Audit log: adds an entry. → true */
  | { readonly kind: 'audit-add'; readonly entry: AuditEntry }
  /** Audit log: the newest entries `below` a number. If that is 0, or the owner is of 0.3.9: behind `skip`. → AuditEntry[], which the owner reads when the log has said its length */
  | {
      readonly kind: 'audit-list'
      readonly skip: number
      readonly below?: number
      readonly limit: number
    }
  /** User without a login name (scheme anonymous): begins the account. → 'ok' */
  | { readonly kind: 'account-create'; readonly account: NewAccount }
  /** `fnd` of a user: the stored search text. → string | null */
  | { readonly kind: 'search-text' }
  /** Tag: who has it, at most `limit`. → TopicName[]. `among`: only of these. Owners up to 0.3.8 ignore that. */
  | { readonly kind: 'tag-find'; readonly limit: number; readonly among?: readonly TopicName[] }
  /**
   * Topic or user: how it appears in a search. → FoundRow | null. `brief`: without what it shows of
   * itself, which may hold a picture. Owners of version 0.1.0 ignore that.
   */
  | {
      readonly kind: 'found-row'
      readonly uid: UserId
      readonly level: AuthLevel
      readonly brief?: true
      /** Of `public` only the name. Owners up to 0.4.6 ignore it. */
      readonly nameOnly?: boolean
      /** The tags by which it was found. Owners up to 0.4.6 ignore them. */
      readonly matched?: readonly string[]
      /** Null unless it carries this tag. Owners up to 0.3.8 ignore it. */
      readonly tag?: string
    }
  | FileRequest
  | InvitationRequest
  | AppKeyRequest
  | IdempotencyRequest
  | ScheduleRequest
  | ReactionsRequest
  /** How much a user (`use:usr…`) or the cluster (`use:all`) stores in files. → FileUsage */
  | { readonly kind: 'file-usage' }

export interface LoginRecord {
  readonly uid: UserId
  /** A password hash as text. The session room makes and checks it. */
  readonly secret: string
  readonly level: AuthLevel
  /** As in `login-move`. An account that has given the name up has a higher serial. */
  readonly epoch?: number
}

/**
 * What a topic adds to a member's `me` list; times in ms. For a p2p topic the edge adds the other
 * user's public card.
 */
export interface MeRow extends Readonly<ShownColumns & OwnColumns> {
  readonly updated: number
  readonly touched: number
  readonly acs: { readonly want: number; readonly given: number }
  readonly seq: number
  readonly clear: number
  /** These two are for counting, and are no cursors: they rise by all that is gone behind them. */
  readonly read: number
  readonly recv: number
  /** The cursor before the newest `maxMissed` messages that no device of the user has had. Owners up to 0.3.2 do not say it. */
  readonly missedAfter?: number
  /**
   * p2p: the other user is online. Group: somebody is attached. False if the member lacks the right
   * P.
   */
  readonly online: boolean
  /** p2p: one of the two hides from the other, so the list must not say when the other was here. */
  readonly isUnseen?: true
  readonly subcnt?: number
  /** The number of the latest reaction to a message. Missing: there was none. */
  readonly mrrid?: number
  /** The user is a reader, and knows the topic by its `chn` name. */
  readonly chan?: boolean
  /** The topic has such a name. Owners up to 0.3.7 do not say it. */
  readonly isChannel?: true
  /** The user is no member, but visits an open group. */
  readonly visits?: boolean
  /** When the user became a member, ms. Missing for a user, and from nodes of version 0.2.0. */
  readonly joined?: number
  /** As `updated`, but neither marks nor deletions raise it. Owners up to 0.3.24 do not say it. */
  readonly described?: number
}

/** What is unread, and whether the member may hear of it. A whole row may hold the picture of its group. */
export type BriefRow = Pick<MeRow, 'acs' | 'seq' | 'read' | 'visits'>

export interface FoundRow extends Readonly<ShownColumns> {
  readonly updated: number
  readonly mode: number
  readonly subcnt?: number
  /** True for channels. Strangers reach them as `chn…`. */
  readonly chan?: boolean
  /** Those of `matched` that it still has, if these are not all. The index hears late that a tag was given up. */
  readonly matched?: readonly string[]
}

/** What never changes about a file. */
export interface FileFacts {
  readonly size: number
  /** The MIME type that the upload found, or accepted from the client. */
  readonly type: string
  /** SHA-256 of the content, hexadecimal. */
  readonly hash: string
  /** When it was uploaded, ms. */
  readonly at: number
}

export interface FoundFile {
  readonly file: FileFacts
  /** Everything that named it is gone. The nodes still have it for a while, but give it to nobody. */
  readonly isDeleted?: true
  /** True if a public description shows it, and everybody may see it for that. */
  readonly shown: boolean
}

export type EntityResponse =
  | NoticeResponse
  | RightCode
  | FoundFile
  | DeletedFile
  | FileUsage
  | Shown
  | UserCard
  | MeRow
  | BriefRow
  | RowTimes
  | LoginRecord
  | FoundRow
  | LastEpoch
  | HiddenMessages
  | readonly TopicName[]
  | readonly number[]
  | readonly Invitation[]
  | readonly AuditEntry[]
  | readonly AppKey[]
  | KeyedRequest
  | ScheduleResponse
  | AccountFacts
  | TopicFacts
  | string
  | number
  | boolean
  | null
