import type { AuthLevel, Command, Json, PubCommand } from '../chat/command.ts'
import type { ServerMessage } from '../edge/server-message.ts'
import type { Principal, Subscriber, Topics } from '../edge/topics.ts'
import { clientTopicName, kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { limits } from '../limits.ts'
import type { MemoryShare } from '../limits.ts'
import { membersOf } from '../wire/json-text.ts'
import { errorOf, Problem } from './problem.ts'

/** A user in whose name a program acts. */
export interface ActingUser {
  readonly uid: UserId
  /** Of the account when it was looked at. If the account has a higher one, owners refuse. */
  readonly serial: number
  /** It decides which defaults of a topic or user count. Never `root`: no key has the powers of an administrator. */
  readonly level: AuthLevel
  /** Whom the audit log names for changes. Missing: they are the user's own. */
  readonly admin?: string
}

/** What the owner of the topic answered. */
export interface CommandResult {
  readonly code: number
  readonly params: { readonly [key: string]: Json }
  /** The messages of a `get data`: the members of each as JSON text, because JSON.parse would round numbers. */
  readonly messages: readonly ReadonlyMap<string, string>[]
  /** These are only the first of the messages, and there are no `params`. */
  readonly isCut?: true
}

/**
 * Bytes of the messages in one result, which is held in memory as a whole. A full page of the default `max-message-size`
 * fits, and so does the largest single message. Above: the result is cut, and no more is read.
 */
export const maxResultBytes = 16 * 1024 * 1024
/** So much a result may have however much the others hold, and at least one message. */
const leastResultBytes = limits.historyPageBytes

/**
 * Carries out one command for a user, as if a session of theirs had sent it. `id`: a session id that nobody
 * else has. Throws a Problem if it is refused, or if nobody knows whether it was done. `memory`: for the
 * messages of all results. This one is cut when it has as much as is free.
 */
export function actAs(
  topics: Pick<Topics, 'act'>,
  user: ActingUser,
  id: string,
  topic: TopicName,
  command: Command,
  memory?: MemoryShare,
): Promise<CommandResult> {
  return new Promise((resolve, reject) => {
    const taker = new AnswerTaker(user, id, memory)
    const said = clientTopicName(topic, user.uid)
    const named = user.admin === undefined ? command : { ...command, admin: user.admin }
    topics.act(taker, { id: 'api', said, topic, asChan: false, command: named }, () => {
      const answer = taker.end()
      if (answer instanceof Problem) reject(answer)
      else resolve(answer)
    })
  })
}

/** Publishes as `actAs` does. The chat of two users, and a user's own notes, begin with their first message. */
export async function publishAs(
  topics: Pick<Topics, 'act' | 'ask'>,
  user: ActingUser,
  id: string,
  topic: TopicName,
  command: PubCommand,
): Promise<CommandResult> {
  try {
    return await actAs(topics, user, id, topic, command)
  } catch (error) {
    if (!['p2p', 'slf'].includes(kindOf(topic)) || !isClosed(error)) throw error
    // This gives the caller a reason. And owners up to 0.4.8 know no `keepsBlock`: there a `{sub}` lifts the sender's own block.
    const hasBlocked = await topics.ask(topic, { kind: 'blocks', uid: user.uid })
    if (hasBlocked === undefined) throw new Problem('no-owner')
    if (hasBlocked === true)
      throw new Problem('denied', `${user.uid} has blocked this chat, or banned the other user`)
    // The chat has not begun yet, or the sender has left it.
    await actAs(topics, user, id, topic, { kind: 'sub', keepsBlock: true })
    return actAs(topics, user, id, topic, command)
  }
}

/** True if the topic is not there, or not for this user. */
export function isClosed(error: unknown): boolean {
  return error instanceof Problem && [403, 404].includes(error.status)
}

interface Ctrl {
  readonly code: number
  readonly text: string
  readonly params?: { readonly [key: string]: Json }
}

/** Takes the answers that a session would send to its client. */
class AnswerTaker implements Subscriber, Principal {
  readonly uid: UserId
  readonly sid: string
  readonly serial: number
  readonly level: AuthLevel
  readonly userAgent = ''
  readonly isBackground = true
  readonly isSlow = false
  /** True once a message did not fit. */
  hasEnded = false
  readonly knowsNotices = false
  readonly isProgram = true
  readonly #messages: ReadonlyMap<string, string>[] = []
  readonly #memory: MemoryShare | undefined
  /** Of `#messages`. */
  #bytes = 0
  #ctrl: Ctrl | undefined

  constructor({ uid, serial, level }: ActingUser, id: string, memory?: MemoryShare) {
    this.#memory = memory
    this.uid = uid
    this.serial = serial
    this.level = level
    this.sid = id
  }

  get principal(): Principal {
    return this
  }

  deliver({ json }: ServerMessage): boolean {
    if (this.hasEnded) return false
    if (!json.startsWith('{"data":')) {
      this.#ctrl ??= (JSON.parse(json) as { ctrl?: Ctrl }).ctrl
      return true
    }
    const bytes = Buffer.byteLength(json)
    this.hasEnded = !this.#fits(bytes)
    if (this.hasEnded) return false
    this.#bytes += bytes
    this.#memory?.add(bytes)
    this.#messages.push(membersOf(membersOf(json).get('data') as string))
    return true
  }

  #fits(bytes: number): boolean {
    const inAll = this.#bytes + bytes
    if (this.#messages.length === 0 || inAll <= leastResultBytes) return true
    return inAll <= maxResultBytes && this.#memory?.allows(bytes, inAll) !== false
  }

  keep(): void {}
  revoked(): void {}

  /** The command is done. Gives the memory back. */
  end(): CommandResult | Problem {
    this.#memory?.add(-this.#bytes)
    if (this.hasEnded) return { code: 208, params: {}, messages: this.#messages, isCut: true }
    const { code, text, params = {} } = this.#ctrl ?? { code: 500, text: '' }
    if (code >= 400) {
      const { error, reason, cure } = params
      const detail = reason ?? cure
      return new Problem(
        errorOf(code, text, error),
        typeof detail === 'string' ? detail : undefined,
      )
    }
    return { code, params, messages: this.#messages }
  }
}
