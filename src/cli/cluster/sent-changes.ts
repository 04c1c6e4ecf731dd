/** The changes that this process has asked of the cluster. A command that fails says by them whether it may have done something. */
export const sentChanges = {
  /** A node has said that they are done. */
  confirmed: 0,
  /** They may have arrived, and nobody has said what became of them. */
  inDoubt: 0,
}

/** For a change without a key. `isInDoubt`: an earlier attempt may have done what the answer calls done already. */
export async function withDoubt<T>(change: () => Promise<T>): Promise<T & { isInDoubt: boolean }> {
  const { inDoubt } = sentChanges
  return { ...(await change()), isInDoubt: sentChanges.inDoubt > inDoubt }
}
