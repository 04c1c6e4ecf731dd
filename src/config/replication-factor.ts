/** With fewer replicas a majority needs each of them. */
const fewestThatSurvive = 3

export const otherFactorCure =
  'found the cluster with 3 replicas; one that has data moves there by a backup: docs/operating/changing-the-cluster.md'

/** What the loss of one node costs with this replication factor. Empty: nothing. */
export function riskOfFactor(replicationFactor: number): string {
  if (replicationFactor >= fewestThatSurvive) return ''
  const loss = replicationFactor === 1 ? ', and are lost with its disk' : ''
  return `with a replication factor of ${replicationFactor} the topics of a node stop when it is down${loss}, however many nodes there are`
}
