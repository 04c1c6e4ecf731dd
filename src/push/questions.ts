import { J, P, R } from '../chat/access-mode.ts'
import type { BriefRow, EntityRequest, EntityResponse, MeRow } from '../chat/ask.ts'
import type { UserCard } from '../chat/command.ts'
import type { Device, NoticeTargets } from '../chat/devices.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { shownName } from './notice.ts'

/** Asks an entity, wherever it lives. Undefined: no answer. Null also if it cannot be read: to wait for that would hold up all others. */
export type Ask = (entity: string, ask: EntityRequest) => Promise<EntityResponse | undefined>

/** Null: the user is no member. Undefined: no answer. */
export function memberRowOf(
  ask: Ask,
  topic: TopicName,
  uid: UserId,
): Promise<MeRow | null | undefined> {
  return ask(topic, { kind: 'row', uid, mayBeStale: true }) as Promise<MeRow | null | undefined>
}

/** The same without all that the topic shows of itself. */
export function briefRowOf(
  ask: Ask,
  topic: TopicName,
  uid: UserId,
): Promise<BriefRow | null | undefined> {
  const question = { kind: 'row', uid, brief: true, mayBeStale: true } as const
  return ask(topic, question) as Promise<BriefRow | null | undefined>
}

export function wantsNotices({ acs, visits }: BriefRow): boolean {
  const needed = J | R | P
  return visits !== true && (acs.want & acs.given & needed) === needed
}

/** The topic counts for the user's badge from now on. Null: the account gets no notices. Undefined: no answer. */
export function targetsOf(
  ask: Ask,
  uid: UserId,
  topic: TopicName,
): Promise<NoticeTargets | null | undefined> {
  return ask(uid, { kind: 'notice', topic, seen: [] }) as Promise<NoticeTargets | null | undefined>
}

/**
 * False: the login on the device has ended. Its name may not say so: that hears of it later, or never if it was claimed again
 * without the account. Undefined: no answer.
 */
export async function isStillListed(
  ask: Ask,
  uid: UserId,
  topic: TopicName,
  { id }: Device,
): Promise<boolean | undefined> {
  const targets = await targetsOf(ask, uid, topic)
  return targets === undefined ? undefined : targets?.devices.some((it) => it.id === id) === true
}

/** What waits in the other topics about which the user had notices. */
export async function unreadElsewhere(
  ask: Ask,
  uid: UserId,
  topic: TopicName,
  noticed: readonly TopicName[],
): Promise<number> {
  const counts = await Promise.all(
    noticed.map(async (name) => {
      const row = await briefRowOf(ask, name, uid)
      // Whoever has left a topic has nothing to read there. No answer: it counts next time.
      return { name, unread: row === undefined ? null : row === null ? 0 : row.seq - row.read }
    }),
  )
  const seen = counts.filter(({ unread }) => unread === 0).map(({ name }) => name)
  if (seen.length > 0) await ask(uid, { kind: 'notice', topic, seen })
  return counts.reduce((sum, { unread }) => sum + (unread ?? 0), 0)
}

export async function shownNameOf(ask: Ask, uid: UserId | ''): Promise<string> {
  if (uid === '') return ''
  const card = (await ask(uid, { kind: 'card', mayBeStale: true })) as UserCard | null | undefined
  return shownName(card?.public)
}
