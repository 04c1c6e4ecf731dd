import { Restorations } from '../../src/admin/restorations.ts'
import type { Topics } from '../../src/edge/topics.ts'

/** For a world without nodes: of a file only the manifest is committed. */
export function restorationsOf(topics: Pick<Topics, 'order'>): Restorations {
  return new Restorations(topics, {
    commit: (id, file) => topics.order(id, { kind: 'file-commit', file }),
  })
}
