/** The changes that this process has asked of the cluster. A command that fails says by them whether it may have done something. */
export const sentChanges = {
  /** A node has said that they are done. */
  confirmed: 0,
  /** They may have arrived, and nobody has said what became of them. */
  inDoubt: 0,
}
