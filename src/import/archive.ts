import type { Readable } from 'node:stream'
import type { RichTextWriter } from './rich-text.ts'

/** What another chat system has exported, in words that fit all of them. */
export interface Archive {
  /** The name of that system, in small letters. */
  readonly system: string
  readonly people: readonly OldPerson[]
  /** The longest first, because each is brought by itself. */
  readonly chats: readonly Chat[]
  /** What else is in it and cannot be brought, by reason. */
  readonly unread: ReadonlyMap<string, number>
  /** The messages of a chat, the oldest first. Each call reads them anew. */
  messages(chat: Chat): AsyncIterable<OldMessage>
  /** How much of the messages was read, from 0 to 1. */
  done(): number
  close(): Promise<void>
}

export interface OldPerson {
  /** As messages and chats name them. */
  readonly id: string
  /** The name with which they logged in there, without an @. */
  readonly login: string
  readonly name: string
  readonly email?: string
  /** False: they have left, or are a program. They get an account for what they wrote, and nobody can log in to it. */
  readonly isActive: boolean
  /** What they were for the whole system. Missing: a member. */
  readonly role?: 'admin' | 'guest'
  /** Only an earlier export has listed them. */
  readonly isMissing?: boolean
}

export interface Chat {
  readonly id: string
  /** `two`: of two people, or the notes of one. */
  readonly kind: 'two' | 'group'
  readonly name: string
  readonly about?: string
  /** Anybody there could find and read it. */
  readonly isOpen: boolean
  /** Nobody writes there any more. */
  readonly isClosed: boolean
  readonly owner?: string
  /** Only if another chat may have had its id before: when its oldest message was written, ms. Infinity: it has none. */
  readonly since?: number
  /** Of otherwise equal ones, an earlier one is more fit to own it. */
  readonly members: readonly string[]
  /** The members who have looked after it. */
  readonly admins?: readonly string[]
}

export interface OldMessage {
  /** No other message of its chat has it. It is the same in each export. */
  readonly id: string
  readonly from: string
  /** For people who are not in the list: what the message calls them. */
  readonly fromName?: string
  /** Of a program: the person who had set it up. */
  readonly onBehalfOf?: string
  /** ms since 1970. */
  readonly at: number
  /** `people`: their names and ids here, by those of the archive. */
  text(people: Mentions): RichTextWriter
  readonly hasReplies: boolean
  /** The message that began the thread, if it is an answer. */
  readonly replyTo?: string
  readonly files: readonly OldFile[]
  /** The first one first. */
  readonly reactions: readonly OldReaction[]
}

export interface OldReaction {
  /** Undefined: the archive does not say who it was. */
  readonly from: string | undefined
  /** What the system calls the emoji, without colons. */
  readonly name: string
}

/** How a text names somebody. Undefined: nobody knows them. */
export type Mentions = (id: string) => { readonly name: string; readonly uid: string } | undefined

export interface OldFile {
  readonly name: string
  /** Its MIME type. */
  readonly type: string
  /** In pixels, of pictures whose size is known. */
  readonly width?: number
  readonly height?: number
  /** Why it can never be had, if the archive itself shows that. */
  readonly lack?: string
  /** Rejects with FileMissing if it can never be had. */
  open(): Promise<Readable>
}

/** The archive cannot be read. The message says why. */
export class ArchiveUnusable extends Error {}

/** A file is not there, and another attempt would not change that. The message says why. */
export class FileMissing extends Error {}

/** Of a file that can never be had. */
export function lacking(why: string): Pick<OldFile, 'lack' | 'open'> {
  return { lack: why, open: () => Promise.reject(new FileMissing(why)) }
}
