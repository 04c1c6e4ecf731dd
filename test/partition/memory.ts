import { partitionMemory } from '../../src/partition/entity-memory.ts'
import type { PartitionMemory } from '../../src/partition/entity-memory.ts'
import { noMetrics } from '../../src/ports.ts'
import type { Clock, Timers } from '../../src/ports.ts'

/** What the partitions of one node share: more than a test fills. */
export function ampleMemory(clock: Clock, timers: Timers): PartitionMemory {
  return partitionMemory({ entityBytes: 2 ** 26, uncommittedBytes: 2 ** 26 }, noMetrics, {
    clock,
    timers,
  })
}
