import type { Counter, Histogram, Metrics } from '../ports.ts'

/** All partitions of a node share these. */
export interface PartitionMeters {
  readonly batch: Histogram
  readonly commits: Histogram
  readonly evaluations: Counter
  readonly opened: Counter
  readonly unreadable: Counter
  readonly full: Counter
  readonly broken: Counter
  readonly swept: Counter
  readonly lost: Counter
  readonly reread: Counter
}

export function partitionMeters(metrics: Metrics): PartitionMeters {
  return {
    batch: metrics.histogram(
      'partition_batch_evaluations',
      'Evaluations that went into one Raft entry',
      [1, 2, 4, 8, 16, 32, 64, 128, 256, 512],
    ),
    commits: metrics.histogram(
      'partition_commit_seconds',
      'From the proposal of a change by its owner until a majority has it on disk',
      [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5],
    ),
    evaluations: metrics.counter(
      'partition_evaluations_total',
      'Commands, requests and facts evaluated; each uses an entity',
    ),
    opened: metrics.counter('partition_entities_opened_total', 'Entities read from their rows'),
    unreadable: metrics.counter(
      'partition_entities_unreadable_total',
      'Topics, users and other entities that could not be opened, because a row cannot be parsed',
    ),
    full: metrics.counter(
      'partition_queue_full_total',
      'Evaluations refused because too many bytes were uncommitted, they had waited too long, or a restore came too early',
    ),
    broken: metrics.counter(
      'partition_rules_broken_total',
      'Commands that failed because a rule failed; each is a bug to report',
    ),
    swept: metrics.counter(
      'partition_swept_rows_total',
      'Rows of deleted and trimmed messages that this node, as owner, had removed',
    ),
    lost: metrics.counter(
      'deliveries_lost_total',
      'Events that a hook or push receiver never took, because they were too many, too old or always refused',
    ),
    reread: metrics.counter(
      'deliveries_reread_total',
      'Messages that a hook or push receiver needed when they were not in memory, so that they were read from the store',
    ),
  }
}
