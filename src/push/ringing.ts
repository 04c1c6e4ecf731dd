import type { SessionId } from '../chat/command.ts'
import { maxDevices } from '../chat/devices.ts'
import type { TopicEvent } from '../chat/event.ts'
import { lruCache } from '../edge/lru-cache.ts'
import { clientTopicName } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { FromMemory } from './from-memory.ts'
import type { FromMemoryDeps } from './from-memory.ts'
import { targetsOf } from './questions.ts'

/** Calls that ring. Above: the phones of the oldest are not told of its end. */
const maxCalls = 10_000

/** The sessions of `uid` that ring for the call `seq`. */
interface Rung {
  readonly uid: UserId
  readonly seq: number
  readonly sids: Set<SessionId>
}

/**
 * Stops the app for Android when a call rings no longer. Woken by a notice, it does not heed what its connection says of that.
 * But at this notice it ends whichever call it has. So only a phone gets it whose own session has said that it rings for this
 * call, which a busy one does not say. Otherwise anybody could end somebody's call, by calling them and hanging up.
 */
export class Ringing {
  readonly #deps: FromMemoryDeps
  readonly #work: FromMemory
  readonly #calls = lruCache<TopicName, Rung>(maxCalls)

  constructor(deps: FromMemoryDeps) {
    this.#deps = deps
    this.#work = new FromMemory(deps)
  }

  readonly hear = (name: TopicName, info: TopicEvent): void => {
    if (info.kind !== 'info' || info.what !== 'call') return
    const { event, from, seq, skipSid: sid } = info
    const known = this.#calls.get(name)
    const rung = known?.seq === seq ? known : undefined
    if (event === 'ringing' && from !== '') {
      const sids = rung?.sids ?? new Set()
      if (sids.size < maxDevices) sids.add(sid)
      this.#calls.set(name, { uid: from, seq, sids })
    } else if (rung !== undefined && (event === 'accept' || event === 'hang-up')) {
      this.#calls.delete(name)
      // A session that accepts and has not rung may be a phone that rang, and has connected anew.
      if (event === 'accept' && !rung.sids.delete(sid)) return
      const webrtc = event === 'accept' ? 'accepted' : 'missed'
      if (rung.sids.size > 0) this.#work.run(() => this.#stop(name, rung, webrtc))
    }
  }

  async #stop(name: TopicName, { uid, seq, sids }: Rung, webrtc: string): Promise<void> {
    const { devices = [] } = (await targetsOf(this.#deps.ask, uid, name)) ?? {}
    const phones = devices.filter(({ platform, sid }) => platform === 'android' && sids.has(sid))
    const topic = clientTopicName(name, uid)
    await this.#work.sendSilent(uid, phones, { what: 'call-end', topic, seq, webrtc })
  }
}
