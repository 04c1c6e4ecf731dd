import { randomBytes } from 'node:crypto'
import { Level } from 'level'
import type { BatchOperation } from 'level'
import type { Archive } from './archive.ts'
import { openLevel } from './open-level.ts'
import type { EarlierPeople, NameAndAddress } from './recognize.ts'

/** Somebody of the archive, as the cluster knows them. */
export interface KnownPerson {
  readonly uid: string
  readonly name: string
  /** With which they log in, if the import has made both. */
  readonly login?: string
  readonly password?: string
  /** The import has suspended them, because a later export said that they had left. */
  readonly isSuspended?: boolean
  /** A call that begins or ends that suspension had no answer yet. */
  readonly isUnsettled?: boolean
  /** The account without a login that they had before they became active. */
  readonly former?: string
  /** The external id of their account without a login, if a namesake had the usual one. */
  readonly lockedId?: string
}

export interface KnownChat {
  /** The group, or the chat of two as its messages name it. Missing: it has not begun. */
  readonly topic?: string
  /** The time of its last message in the cluster, ms. No older one can follow. */
  readonly upTo?: { readonly at: number }
}

/** The message that began a thread. */
export interface KnownRoot {
  readonly seq: number
  readonly uid: string
  readonly name: string
  readonly text: string
}

/** A message of the archive that is in the cluster. */
export interface KnownMessage {
  readonly seq: number
  /** A checksum of the reactions that it has from the archive. Missing: none. */
  readonly reacted?: number
}

export interface ImportKey {
  readonly id: string
  readonly key: string
}

/** A call that makes an account or a group, with its idempotency key. */
export interface MakingCall<Body extends object> {
  readonly json: Body
  readonly key: string
}

type Change = BatchOperation<Level<string, unknown>, string, unknown>

/** What an import has done, on disk: so it can go on where it ended, and take a later export. */
export class ImportProgress {
  readonly #level: Level<string, unknown>

  constructor(folder: string) {
    this.#level = new Level(folder, { valueEncoding: 'json' })
  }

  open(): Promise<void> {
    return openLevel(this.#level)
  }

  close(): Promise<void> {
    return this.#level.close()
  }

  async people(): Promise<Map<string, KnownPerson>> {
    const found = new Map<string, KnownPerson>()
    for await (const [key, value] of this.#level.iterator({ gte: 'person:', lt: 'person;' })) {
      found.set(key.slice('person:'.length), value as KnownPerson)
    }
    return found
  }

  knowPerson(id: string, person: KnownPerson): Promise<void> {
    return this.#write([put(`person:${id}`, person)])
  }

  /** Whose exports were brought. Undefined: none yet. */
  async system(): Promise<string | undefined> {
    return (await this.#level.get('system')) as string | undefined
  }

  /** Of those whom an export has listed: not of webhooks, or of others who only wrote. */
  async identities(): Promise<EarlierPeople> {
    const found = new Map<string, NameAndAddress>()
    for await (const [key, value] of this.#level.iterator({ gte: 'identity:', lt: 'identity;' })) {
      found.set(key.slice('identity:'.length), value as NameAndAddress)
    }
    return found
  }

  async knowSource({ system, people }: Pick<Archive, 'system' | 'people'>): Promise<void> {
    const identities = people
      .filter(({ isMissing }) => isMissing !== true)
      .map(({ id, login, email }) => put(`identity:${id}`, { login, email }))
    await this.#write([put('system', system), ...identities])
  }

  /** The same at each call, so that repetitions of a call make one account. */
  async passwordOf(person: string): Promise<string> {
    const key = `password:${person}`
    const known = (await this.#level.get(key)) as string | undefined
    if (known !== undefined) return known
    // With a minus in front, a spreadsheet would show an error instead.
    const made = randomBytes(9).toString('base64url').replace(/^-/, '_')
    await this.#write([put(key, made)])
    return made
  }

  /** The call that was last sent to make it. Undefined: none was, or by a version up to 0.3.42. */
  async begun<Body extends object>(what: string): Promise<MakingCall<Body> | undefined> {
    return (await this.#level.get(`begun:${what}`)) as MakingCall<Body> | undefined
  }

  knowBegun(what: string, call: MakingCall<object>): Promise<void> {
    return this.#write([put(`begun:${what}`, call)])
  }

  /** Tells the keys of this folder from those of other imports. It is on disk before a key has it. */
  async mark(): Promise<string> {
    const known = (await this.#level.get('mark')) as string | undefined
    if (known !== undefined) return known
    const made = randomBytes(8).toString('hex')
    await this.#write([put('mark', made)])
    return made
  }

  /** The key for the API. The cluster recognises repetitions only of calls with the same one. */
  async app(): Promise<ImportKey | undefined> {
    return (await this.#level.get('app')) as ImportKey | undefined
  }

  async knowApp({ id, key }: ImportKey): Promise<void> {
    await this.#write([put('app', { id, key })])
  }

  async forgetApp(): Promise<void> {
    await this.#write([{ type: 'del', key: 'app' }])
  }

  async chat(id: string): Promise<KnownChat> {
    return ((await this.#level.get(`chat:${id}`)) ?? {}) as KnownChat
  }

  knowChat(id: string, chat: KnownChat): Promise<void> {
    return this.#write([put(`chat:${id}`, chat)])
  }

  /** Those of the archive whom an import has made members. */
  async members(chat: string): Promise<readonly string[]> {
    return ((await this.#level.get(`members:${chat}`)) ?? []) as readonly string[]
  }

  /** Those whom a run was about to add or remove when it ended. */
  async unsettled(chat: string): Promise<readonly string[]> {
    return ((await this.#level.get(`unsettled:${chat}`)) ?? []) as readonly string[]
  }

  async knowMembers(
    chat: string,
    members: readonly string[],
    unsettled: readonly string[] = [],
  ): Promise<void> {
    await this.#write([put(`members:${chat}`, members), put(`unsettled:${chat}`, unsettled)])
  }

  /** Whether an import has seen to it that nobody joins the group by themselves. False: it was open. Undefined: version 0.2.0 made it. */
  async isPrivate(chat: string): Promise<boolean | undefined> {
    return (await this.#level.get(`private:${chat}`)) as boolean | undefined
  }

  async knowPrivate(chat: string, isPrivate: boolean): Promise<void> {
    await this.#write([put(`private:${chat}`, isPrivate)])
  }

  /** Whether an import has left the group to its admins. Version 0.2.0 did not note that. */
  async isClosed(chat: string): Promise<boolean> {
    return (await this.#level.get(`closed:${chat}`)) === true
  }

  async knowClosed(chat: string, isClosed: boolean): Promise<void> {
    await this.#write([put(`closed:${chat}`, isClosed)])
  }

  /** The ids here of those who are members only while messages come. */
  async guests(chat: string): Promise<readonly string[]> {
    return ((await this.#level.get(`guests:${chat}`)) ?? []) as readonly string[]
  }

  async knowGuests(chat: string, uids: readonly string[]): Promise<void> {
    await this.#write([put(`guests:${chat}`, uids)])
  }

  /** Undefined: it was left out, or not brought yet. */
  async message(chat: string, message: string): Promise<KnownMessage | undefined> {
    return (await this.#level.get(messageKey(chat, message))) as KnownMessage | undefined
  }

  /** The highest number that a message of the chat has got. 0: none was brought. */
  async lastSeq(chat: string): Promise<number> {
    let last = 0
    for await (const known of this.#level.values({
      gte: messageKey(chat, ''),
      lt: `message:${chat}\x01`,
    })) {
      last = Math.max(last, (known as KnownMessage).seq)
    }
    return last
  }

  /** `end`: the chat is done up to this message. */
  async knowMessage(
    chat: string,
    message: string,
    known: KnownMessage,
    end?: KnownChat,
  ): Promise<void> {
    const more = end === undefined ? [] : [put(`chat:${chat}`, end)]
    await this.#write([put(messageKey(chat, message), known), ...more])
  }

  async root(chat: string, message: string): Promise<KnownRoot | undefined> {
    return (await this.#level.get(rootKey(chat, message))) as KnownRoot | undefined
  }

  knowRoot(chat: string, message: string, root: KnownRoot): Promise<void> {
    return this.#write([put(rootKey(chat, message), root)])
  }

  /**
   * The cluster keeps what it has answered, so a loss of power must not take the note of it. Nor a password or key that was sent:
   * with another one the cluster would not recognise the call.
   */
  #write(changes: Change[]): Promise<void> {
    return this.#level.batch(changes, { sync: true })
  }
}

function put(key: string, value: unknown): Change {
  return { type: 'put', key, value }
}

function messageKey(chat: string, message: string): string {
  return `message:${chat}\0${message}`
}

function rootKey(chat: string, message: string): string {
  return `root:${chat}\0${message}`
}
