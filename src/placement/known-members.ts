import { join } from 'node:path'
import type { FirstMember, NodeConfig } from '../config/config.ts'
import { readStoredList, storeJsonIfSpace } from '../config/stored-json.ts'
import { liveMembers } from '../meta/meta-state.ts'
import type { MetaState } from '../meta/meta-state.ts'
import type { Logger } from '../ports.ts'

/** In the data folder, beside log and store. */
export const knownMembersFile = 'members.json'

/**
 * The members as this node last knew them, which it reads when its store has lost them. With this file a cluster has begun,
 * whatever else is missing in the folder: its founder does not found it again. Null: there is no such file, or it is
 * damaged, and rememberMembers writes it anew.
 */
export function readKnownMembers(data: string): readonly FirstMember[] | null {
  return readStoredList(join(data, knownMembersFile), isMember) ?? null
}

/** Whom to connect to until the committed list of members is there. */
export function firstMembers({ self, joined, nodes }: NodeConfig): readonly FirstMember[] {
  const founders = nodes.map(({ name, peer }, at) => ({ index: at + 1, name, peer }))
  return readKnownMembers(self.data) ?? joined?.firstMembers ?? founders
}

/** True if `known` has a data node that joined after `state`. Indexes only rise. */
export function joinedSince(state: MetaState, known: readonly FirstMember[] | null): boolean {
  return known?.some(({ index, role }) => index >= state.nextIndex && role !== 'edge') === true
}

/**
 * Writes the file when somebody joins, leaves or moves. `seed` is not committed yet, and is not written. Nor is a state from
 * before a join, as after a loss: the file may be all that shows that this node is not alone. The function returns false if the
 * file had to be written, and could not be.
 */
export function rememberMembers(
  data: string,
  seed: MetaState | null,
  logger: Logger,
): (state: MetaState) => boolean {
  const atStart = readKnownMembers(data)
  let written = JSON.stringify(atStart)
  return (state) => {
    if (state === seed || joinedSince(state, atStart)) return true
    const members = liveMembers(state).map(({ index, name, address, role }): FirstMember => ({
      index,
      name,
      peer: address,
      ...(role === undefined ? {} : { role }),
    }))
    const text = JSON.stringify(members)
    if (text === written || storeJsonIfSpace(join(data, knownMembersFile), members)) {
      written = text
      return true
    }
    logger.warn(
      { file: knownMembersFile },
      'no space or descriptor for it: it is written with the next change',
    )
    return false
  }
}

function isMember(value: unknown): value is FirstMember {
  const it = value as Partial<FirstMember> | null
  return Number.isInteger(it?.index) && typeof it?.name === 'string' && typeof it.peer === 'string'
}
