import { isCount } from '../wire/peer-frames.ts'
import type { BootId } from './identity.ts'

/*
 * A disk cannot tell that it was put back from a snapshot, but the other nodes can. Each pong says how far the log of its
 * node has come. The dialer remembers that, and repeats it in its next handshake. A node whose log is behind it has
 * forgotten promises. It gives the dialer no link, and so gets neither its votes nor its entries.
 */

/** The first version of the peer protocol whose proof has room for what the dialer has heard. */
export const witnessVersion = 4

/** How far the log of a node had come: in which start, how many frames were on disk, and above which term it had promised nothing. */
export type LogReach = readonly [bootId: BootId, frames: number, ceiling: number]

/** The log of this node, as its links need it. */
export interface WitnessedLog {
  reach(): LogReach
  /** True if the log has lost something of what it `had`, and does not know that yet. */
  lacks(had: LogReach): boolean
  /** A node that knows the secret has heard of more than the log has. This may be called several times. */
  lost(had: LogReach, witness: string): void
}

export function isLogReach(value: unknown): value is LogReach {
  return Array.isArray(value) && value.length === 3 && value.every(isCount)
}
