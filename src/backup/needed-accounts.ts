import type { AccountFacts } from '../chat/admin-views.ts'
import { handOver, heirsInBackup } from '../chat/ownership.ts'
import type { TopicState } from '../chat/topic-state.ts'
import { kindOf, p2pUsers, soleUser } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { BackupUnusable } from './seal.ts'

// A topic that came back without the accounts that it needs would hear of their deletion, and go again at once.

/** 'erased': the user has asked to be forgotten. 'unknown': there is no such account, or it cannot be read. */
export type AccountState = AccountFacts['state'] | 'erased' | 'unknown'

export interface AccountStates {
  stateOf(user: UserId): Promise<AccountState>
}

/** Whose chat or saved messages these are, if that account is gone. */
export async function deletedUserOf(
  topic: TopicName,
  of: AccountStates,
): Promise<UserId | undefined> {
  const users = kindOf(topic) === 'p2p' ? p2pUsers(topic) : [soleUser(topic)]
  for (const user of users) if (user !== null && isGone(await of.stateOf(user))) return user
  return undefined
}

/** Gives a group whose owner is gone to a member, and returns them. Rejects if the topic cannot come back. */
export async function makeFit(state: TopicState, of: AccountStates): Promise<UserId | undefined> {
  const { name, kind, owner } = state
  const deleted = await deletedUserOf(name, of)
  if (deleted !== undefined) {
    const cure =
      (await of.stateOf(deleted)) === 'erased'
        ? 'They were erased, so it cannot come back'
        : `It comes back with them: --user ${deleted}`
    throw new BackupUnusable(`${name} needs the account of ${deleted}, which is deleted. ${cure}`)
  }
  if (kind !== 'grp' || owner === undefined || !isGone(await of.stateOf(owner.uid)))
    return undefined
  for (const heir of heirsInBackup(state)) {
    if ((await of.stateOf(heir.uid)) !== 'ok') continue
    handOver(state, heir)
    return heir.uid
  }
  throw new BackupUnusable(
    `the owner of ${name}, ${owner.uid}, is deleted, and no member can take it over. First bring back one of them (--user), or end a suspension (flotilla users resume). To read it: flotilla backup show`,
  )
}

function isGone(state: AccountState): boolean {
  return state === 'del' || state === 'erased'
}
