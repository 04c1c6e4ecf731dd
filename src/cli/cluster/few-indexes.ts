import { maxNodeIndex } from '../../ids/node-index.ts'
import type { Said } from './examined.ts'

/** Three quarters, as in the alert of deploy/prometheus. */
export const manyIndexes = 768

/** A finding of `doctor`, or none while node indexes are plenty. A status lists removed members, too. */
export function fewIndexes({ status }: Said) {
  const used = Math.max(0, ...status.members.map(({ index }) => index))
  if (used <= manyIndexes) return []
  return [
    {
      what: 'node indexes',
      grade: used < maxNodeIndex ? 'care' : 'bad',
      says: `${maxNodeIndex - used} more nodes can ever join, also in place of dead ones`,
      cure: 'restore a backup into a new cluster: docs/operating/over-the-years.md',
    } as const,
  ]
}
