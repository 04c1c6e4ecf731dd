import type { MeRow } from '../chat/ask.ts'
import type { Json } from '../chat/command.ts'
import type { Topics } from '../edge/topics.ts'
import { fndTopic, parseTopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { AdminAnswer } from './administration.ts'
import { refusalOf } from './admin-refusals.ts'
import { orderFrom } from './order-from.ts'

export interface PrivateNotesDeps {
  readonly topics: Pick<Topics, 'order'>
  find(who: string): Promise<AdminAnswer<UserId>>
  /** Null: it is in the audit log. */
  note(by: string, what: string, whom: string, detail: string): Promise<AdminAnswer<never> | null>
}

export interface PrivateNote {
  /** Null: there is none. */
  readonly private: Json
}

/** What users keep about their topics, for their own eyes: the column `private`. */
export class PrivateNotes {
  readonly #deps: PrivateNotesDeps

  constructor(deps: PrivateNotesDeps) {
    this.#deps = deps
  }

  /** `name`: a topic of the user, or `fnd`, where apps keep contacts. Whoever gets a note stands in the audit log first. */
  async read(who: string, name: string, by: string): Promise<AdminAnswer<PrivateNote>> {
    const user = await this.#deps.find(who)
    if (!user.ok) return user
    const kept = await this.#kept(user.value, name)
    if (!kept.ok) return kept
    const unnoted =
      kept.value === null ? null : await this.#deps.note(by, 'read private', user.value, name)
    return unnoted ?? { ok: true, value: { private: kept.value } }
  }

  async #kept(uid: UserId, name: string): Promise<AdminAnswer<Json>> {
    const { topics } = this.#deps
    if (name === 'fnd') {
      return (await orderFrom(topics, fndTopic(uid), { kind: 'search-text' })) as AdminAnswer<Json>
    }
    const topic = parseTopicName(name)
    if (topic === null) return refusalOf('no-such-topic', name)
    const row = await orderFrom(topics, topic, { kind: 'row', uid })
    return row.ok ? { ok: true, value: (row.value as MeRow | null)?.private ?? null } : row
  }
}
