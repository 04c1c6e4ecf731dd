/**
 * Numbers of what nodes and clients speak. Raise one when an old reader would misread what a new
 * writer sends. Additions that an old reader skips do not count.
 */

/** Version of frames and messages between nodes: the first byte of every frame. 2: compact-messages.ts. 3: publish-runs.ts. 4: peer/witness.ts. */
export const peerVersion = 4

/** The oldest version that this code can talk to. */
export const minPeerVersion = 1

export function isPeerVersion(version: unknown): version is number {
  return (
    Number.isInteger(version) && Number(version) >= minPeerVersion && Number(version) <= peerVersion
  )
}

/** The version to speak with a peer that knows `min` to `max`. 0 if there is none in common. */
export function commonPeerVersion(theirs: { readonly min: number; readonly max: number }): number {
  const version = Math.min(peerVersion, theirs.max)
  return version >= Math.max(minPeerVersion, theirs.min) ? version : 0
}

/**
 * Version of what is on disk and in the log (but see store/store-format.ts): segments, rows, entries, snapshots and the state of
 * meta. Whoever changes one of these layouts raises it. A newer node writes the old layout until
 * the format of the cluster (MetaState.formatVersion) has been raised.
 */
export const dataFormat = 1

/**
 * The version of the client protocol. Our clients send it in `{hi}`, and our nodes answer with it
 * (protocol.md 2.3).
 */
export const clientProtocol = '0.25'

/** What a client says in its place to hear of reactions (protocol.md 13.3). */
export const reactionsProtocol = '0.26'
