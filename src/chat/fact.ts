import type { AuditEntry } from './audit.ts'
import type { FileId } from '../ids/file-id.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { DescColumns } from './columns.ts'
import type { AuthLevel, SessionId } from './command.ts'
import type { Span } from './seq-ranges.ts'
import type { Proved } from './proved-addresses.ts'

/**
 * What one entity tells another through the outbox: in order, exactly once, after the sender's
 * commit.
 */
export type Fact =
  /** To a login name: its holder has another level. `sys` hears it, too, if that was root, or it has a member who is not. */
  | { readonly kind: 'login-level'; readonly holder: UserId; readonly level: AuthLevel }
  /** To the audit log: an administrator did something. */
  | { readonly kind: 'audit'; readonly entry: AuditEntry }
  /**
   * To a user: `topic` has entered or left the user's list. The user's sessions on `me` get
   * `notice`.
   */
  | {
      readonly kind: 'list'
      readonly topic: TopicName
      readonly gone: boolean
      readonly at: number
      readonly notice?: ListNotice
      /** The user is a reader of that channel. */
      readonly chan?: boolean
      /** The topic takes the user for suspended. If it is wrong either way, it hears `user-state`. */
      readonly suspended?: boolean
      /** With `gone`: the user had left before, and the topic is not sure of their state. Owners up to 0.3.15 ignore it. */
      readonly former?: true
    }
  /**
   * To a user: the account begins. Sent by the entity of the login name, which so decides alone.
   */
  | { readonly kind: 'account'; readonly account: NewAccount }
  /**
   * To a user: the password has changed, so all sessions and tokens are revoked, except the session
   * `by`. `login`: the new login name, if that has changed, too. `externalId`: the account has it again.
   */
  | {
      readonly kind: 'secret-changed'
      readonly by: SessionId
      readonly login?: string
      /** That of the session that asked for `login`. If it was revoked since, the name is given up and nothing changes. */
      readonly serial?: number
      readonly externalId?: string
      readonly admin?: string
    }
  /** To a tag: `target` has the tag now, or has it no longer. */
  | { readonly kind: 'tag'; readonly target: TopicName; readonly gone: boolean }
  /** To a p2p topic or group: the account of this user was deleted, suspended or restored. */
  | {
      readonly kind: 'user-state'
      readonly uid: UserId
      readonly state: 'ok' | 'susp' | 'del'
      /** With 'del': no restore will bring the account back. */
      readonly erased?: true
      /** From the topic itself: messages under this may still have reactions of the deleted account. */
      readonly below?: number
      /** From the user to themselves: topics behind this name have not heard of it yet. Owners up to 0.3.10 ignore it. */
      readonly after?: string
    }
  /** To a p2p topic: the public card of this user (public, trusted) has changed. */
  | { readonly kind: 'card-changed'; readonly uid: UserId }
  /**
   * To a unique name: its holder has given up what was claimed up to this epoch. Missing: 0. The epoch of a login name or
   * external id is the serial of the account; owners up to 0.3.0 send none, and mean any.
   */
  | {
      readonly kind: 'name-free'
      readonly holder: UserId | TopicName
      readonly epoch?: number
    }
  /** To a file: a message or description names it now (by 1), or does so no longer (by -1). */
  | {
      readonly kind: 'file-named'
      readonly by: 1 | -1
      readonly shown: boolean
      /** When it was named, ms, and by whom. No time: by a restore, or at an owner up to 0.3.8. */
      readonly at?: number
      readonly uid?: UserId
      /** An administrator or a program of the operator did it. */
      readonly byAdmin?: true
    }
  /**
   * From a topic to itself: messages in these spans are gone, and some of their files have not
   * heard of it yet.
   */
  | { readonly kind: 'files-released'; readonly spans: readonly Span[] }
  /**
   * To the entity that counts the files of a user or of the cluster: the change in files and bytes.
   */
  | { readonly kind: 'file-usage'; readonly files: number; readonly bytes: number }

export interface ListNotice {
  readonly what: 'acs' | 'gone'
  readonly act?: UserId
  readonly dacs?: { readonly want?: string; readonly given?: string }
  /** The session that did it, which is not told. None for a program or a restore, and push then says nothing. */
  readonly skipSid?: string
}

export interface NewAccount extends Readonly<DescColumns> {
  readonly uid: UserId
  readonly level: AuthLevel
  readonly at: number
  readonly login?: string
  /** Who the user is for another system (`shop:42`). Such accounts have no login name. */
  readonly externalId?: string
  readonly defacs: { readonly auth: number; readonly anon: number }
  readonly tags: readonly string[]
  /** The administrator who made it, for the audit log. */
  readonly admin?: string
  /** Methods by which the user must prove an address before the first login. */
  readonly needs?: readonly string[]
  /** What the user is going to prove, one for each method. Owners up to 0.3.7 ignore it. */
  readonly addresses?: readonly Proved[]
  /** Files that the request lists beside the description. */
  readonly files?: readonly FileId[]
}
