import { Distance } from '../../src/edge/distance.ts'

/** Of a node that is alone. */
export const near = new Distance({ nodes: () => [], clock: { monotonic: () => 0 } })
