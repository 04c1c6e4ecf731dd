import type { NodesReport, RingReport } from '../../admin/facts.ts'
import { riskOfFactor } from '../../config/replication-factor.ts'
import type { Said } from './examined.ts'

export const moreNodes = 'let more nodes join: flotilla token new'

/** Says so if partitions have fewer replicas than they should, because there are too few nodes. */
export function fewCopies({ partitions, copies }: RingReport): string {
  return fewReplicas(Math.min(...partitions.map(({ replicas }) => replicas.length)), copies)
}

/** The same, if a partition has only the `fewest`. `copies`: the replication factor, unless an older version does not tell it. */
export function fewReplicas(fewest: number, copies: number | undefined): string {
  if (copies === undefined || fewest >= copies) return ''
  return `there are partitions with ${fewest} of ${copies} replicas, so fewer nodes may be lost`
}

/** Nobody expects a cluster of one to survive its node. */
export function lowFactor({ nodes, ring }: Said): string {
  const holders = nodes.nodes.filter(({ role }) => role !== 'edge')
  return holders.length > 1 && ring.copies !== undefined ? riskOfFactor(ring.copies) : ''
}

/** Says so if nodes are not known to have all the files that they should. */
export function lackedFiles({ nodes }: NodesReport): string {
  const names = nodes.filter(({ files }) => (files?.lacks ?? 0) > 0).map(({ name }) => name)
  return names.length === 0 ? '' : `files are still being fetched or checked by ${names.join(', ')}`
}
