import type { Device } from '../chat/devices.ts'
import type { TopicEvent } from '../chat/event.ts'
import { lruCache } from '../edge/lru-cache.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { FromMemory } from './from-memory.ts'
import type { FromMemoryDeps } from './from-memory.ts'
import type { Notice } from './notice.ts'
import { briefRowOf, targetsOf, unreadElsewhere } from './questions.ts'

/** Members of all topics whose badge is kept in mind. Above: that of the oldest notice stays as it is. */
const maxRaised = 100_000

/** The app for Android has no badge, and takes no notice away for a read mark. */
function hasBadge({ platform }: Device): boolean {
  return platform === 'ios'
}

/** Lowers the badge of the app for iOS when its user has read elsewhere. Any other read mark costs one look into memory. */
export class Badges {
  readonly #deps: FromMemoryDeps
  readonly #work: FromMemory
  /** Of the latest notice, by topic and user. */
  readonly #raised = lruCache<string, Pick<Notice, 'topic' | 'seq'>>(maxRaised)

  constructor(deps: FromMemoryDeps) {
    this.#deps = deps
    this.#work = new FromMemory(deps)
  }

  /** The device gets this notice about a message in `name`. */
  readonly raised = (
    name: TopicName,
    uid: UserId,
    device: Device,
    { topic, seq }: Notice,
  ): void => {
    if (hasBadge(device)) this.#raised.set(`${name} ${uid}`, { topic, seq })
  }

  readonly hear = (name: TopicName, event: TopicEvent): void => {
    if (event.kind !== 'pres' || event.what !== 'read') return
    const { onlyUser: uid, seq = 0 } = event
    const notice = this.#raised.peek(`${name} ${uid}`)
    // Apps mark one message after the other. Only the mark that reaches the notice counts.
    if (uid === undefined || notice === undefined || seq < notice.seq) return
    this.#raised.delete(`${name} ${uid}`)
    this.#work.run(() => this.#lower(name, uid, { topic: notice.topic, seq }))
  }

  async #lower(name: TopicName, uid: UserId, mark: Pick<Notice, 'topic' | 'seq'>): Promise<void> {
    const { ask } = this.#deps
    const targets = await targetsOf(ask, uid, name)
    if (!targets) return
    const elsewhere = await unreadElsewhere(ask, uid, name, targets.noticed)
    const row = await briefRowOf(ask, name, uid)
    if (!row) return
    const badge = elsewhere + row.seq - row.read
    await this.#work.sendSilent(uid, targets.devices.filter(hasBadge), {
      what: 'read',
      ...mark,
      badge,
    })
  }
}
