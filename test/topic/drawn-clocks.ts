import { decodeMember } from '../../src/chat/member.ts'
import { numberFromKey } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { decodeEffects } from '../../src/partition/effect.ts'
import { entityKey, rowKeyOffset } from '../../src/partition/rows.ts'
import type { World } from './world.ts'

/** By how much the clocks of two nodes differ at most, ms. */
export function skewOf({ nodes }: World): number {
  const nows = nodes.map(({ clock }) => clock.now())
  return Math.max(...nows) - Math.min(...nows)
}

/** When messages and memberships have committed, by the clock of the world. The times that they carry are those of their owners. */
export class TrueTimes {
  /** The time that each membership carries. It changes when the user comes back. */
  readonly #joined = new Map<string, number>()
  readonly #times = new Map<string, number>()

  constructor(world: World) {
    for (const { witnesses } of world.groups) {
      witnesses.push((entries) => {
        for (const { data } of entries)
          for (const { key, value } of decodeEffects(data, new Uint8Array(0)))
            if (key[0] === 0x10 && value !== null) this.#note(key, value, world.time.now())
      })
    }
  }

  /** The user was a member before this object was made. `joined`: as their row says. */
  knows(topic: TopicName, uid: UserId, joined: number): void {
    this.#joined.set(keyOf(entityKey(topic), uid), joined)
  }

  ofMessage(topic: TopicName, seq: number): number {
    return this.#times.get(keyOf(entityKey(topic), seq))!
  }

  /** -Infinity: before this object was made. */
  ofJoining(topic: TopicName, uid: UserId): number {
    return this.#times.get(keyOf(entityKey(topic), uid)) ?? -Infinity
  }

  #note(key: Uint8Array, value: Uint8Array, now: number): void {
    const [entity, own] = [key.subarray(1, rowKeyOffset - 1), key.subarray(rowKeyOffset)]
    const table = key[rowKeyOffset - 1]
    if (table === tables.messages) this.#times.set(keyOf(entity, numberFromKey(own)), now)
    if (table !== tables.member || own.length !== 8) return
    const { uid, created } = decodeMember(own, value)
    const stay = keyOf(entity, uid)
    if (created !== this.#joined.get(stay)) this.#times.set(stay, now)
    this.#joined.set(stay, created)
  }
}

function keyOf(entity: Uint8Array, ...rest: readonly (string | number)[]): string {
  return [Buffer.from(entity).toString('hex'), ...rest].join(' ')
}
