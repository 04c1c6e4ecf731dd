import { sometimes } from '../assert.ts'
import type { Command } from '../chat/command.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'

/** Members whose rights one session is changing. Above: the oldest is forgotten, and nothing is repeated about them. */
const maxChangedRights = 16
/** News about one of them that are repeated behind an answer. Above: the oldest is not. */
const maxRepeated = 16

/** The changes that a session makes to the rights of one member. */
interface Changes {
  /** So many have no answer yet. */
  unanswered: number
  /** The news of so many may still come. Some never do: they are lost, or the change has none. */
  due: number
  /** The session was told of somebody else's change since the first. */
  isCrossed: boolean
  /** What it was told about the member while answers were open. Each tells it again. */
  readonly heard: (() => void)[]
}

/**
 * Apps take rights from news and from the answers to their own changes, and believe what comes last. The news keep their order, but an
 * answer may overtake them or fall behind. So if somebody else changes the same member meanwhile, the news must have the last word:
 * they are repeated behind the answer, and the session also gets those of its own change.
 */
export class CrossedRights {
  /** By topic and member. */
  readonly #changes = new Map<string, Changes>()

  /** The session asks for a change. Call the result behind the answer. `mayBeDone`: that is no refusal. */
  begin(topic: TopicName, member: UserId): (mayBeDone: boolean) => void {
    const key = `${topic} ${member}`
    const changes = this.#changes.get(key) ?? { unanswered: 0, due: 0, isCrossed: false, heard: [] }
    changes.unanswered++
    changes.due++
    this.#changes.set(key, changes)
    const [oldest = key] = this.#changes.keys()
    if (this.#changes.size > maxChangedRights) this.#changes.delete(oldest)
    return (mayBeDone) => {
      sometimes(
        mayBeDone && changes.heard.length > 0,
        'topic: news of rights came before an answer',
      )
      if (mayBeDone) for (const tell of changes.heard) tell()
      else changes.due--
      // Later answers are newer than all of it. And what has followed may be told in another place: in the topic, or on `me`.
      if (--changes.unanswered === 0) changes.heard.length = 0
      this.#forgetIfOver(key)
    }
  }

  /** The stream has news about the member. `isOwn`: the session has caused them. True if it must be told all the same. */
  take(topic: TopicName, member: UserId, isOwn: boolean, tell: () => void): boolean {
    const key = `${topic} ${member}`
    const changes = this.#changes.get(key)
    if (changes === undefined) return false
    const isCrossed = (changes.isCrossed ||= !isOwn)
    if (isCrossed && changes.unanswered > 0) changes.heard.push(tell)
    if (changes.heard.length > maxRepeated) changes.heard.shift()
    if (isOwn) changes.due--
    this.#forgetIfOver(key)
    return isCrossed
  }

  #forgetIfOver(key: string): void {
    const changes = this.#changes.get(key)
    if (changes?.unanswered === 0 && changes.due <= 0) this.#changes.delete(key)
  }
}

/** Whose rights the command of `uid` would change. */
export function changedMember(command: Command, uid: UserId): UserId | undefined {
  if (command.kind === 'del') return command.what === 'sub' ? command.user : undefined
  return command.kind === 'set' && command.sub !== undefined ? (command.sub.user ?? uid) : undefined
}
