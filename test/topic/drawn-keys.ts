import { Apps } from '../../src/admin/apps.ts'
import { AppAccess } from '../../src/api/app-access.ts'
import type { Problem } from '../../src/api/problem.ts'
import { appKeysName } from '../../src/chat/app-keys.ts'
import { perNode } from './drawn-links.ts'
import type { Move, Tell } from './drawn-links.ts'

/** A revoked key is void after so long on a node that cannot reach the list of keys, ms (api.md). */
const voidMs = 10_000

interface Key {
  readonly id: string
  readonly text: string
  /** Somebody has begun to revoke it. */
  isInDoubt: boolean
  revokedAt: number
}

/**
 * Operators make and revoke app keys, while programs call all nodes. A key that was made is never called unknown, and one that was
 * revoked opens nothing once its time is over (api.md).
 */
export const keys: Tell = async ({ world }, dice) => {
  const { time } = world
  const nodes = perNode(world, ({ index, hub: topics, clock }) => ({
    index,
    apps: new Apps({ topics, clock, find: () => Promise.reject(new Error('no bots here')) }),
    access: new AppAccess({ topics, clock }),
  }))
  const made: Key[] = []
  const found: string[] = []

  const moves = (): Move[] => {
    const { index, apps, access } = dice.pick(nodes)
    const make = async (): Promise<void> => {
      const answer = await apps.create({ note: '', scopes: ['read'], as: '', perSecond: 1e6 }, '')
      if (!answer.ok) return
      const { id, key: text } = answer.value
      made.push({ id, text, isInDoubt: false, revokedAt: Infinity })
    }
    if (made.length === 0 || dice.chance(25)) return [[`make one at ${index}`, () => void make()]]
    const key = dice.pick(dice.chance(60) ? made.slice(-2) : made)
    const name = `${made.indexOf(key)} at ${index}`
    const revoke = async (): Promise<void> => {
      key.isInDoubt = true
      const answer = await apps.revoke(key.id, '')
      // The command line takes both for done: an earlier attempt may have ended it.
      if (answer.ok || answer.error === 'no-such-app') key.revokedAt = time.now()
    }
    if (!key.isInDoubt && dice.chance(20)) return [[`revoke ${name}`, () => void revoke()]]
    const call = (): void =>
      void access.admit(`Bearer ${key.text}`, 'read').then(
        () => time.now() > key.revokedAt + voidMs && found.push(`${name} is let in`),
        ({ status }: Problem) =>
          status < 500 && !key.isInDoubt && found.push(`${name} gets ${status}`),
      )
    return [[`call with ${name}`, call]]
  }
  return { entities: [appKeysName], moves, wrongs: async () => found }
}
