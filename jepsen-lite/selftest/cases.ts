import type { PlantedBug } from '../planted/fault-points.ts'
import { compactEvery } from './scenes/left-behind.ts'

/** How one planted bug is to be found. */
export interface Case {
  readonly bug: PlantedBug
  /** Name of a workload, or of a scene. */
  readonly workload: string
  /** Names of nemeses; each run draws among them. */
  readonly nemeses: readonly string[]
  /** The bug counts as caught when one of these says invalid. */
  readonly catchers: readonly string[]
  readonly nodes: number
  readonly partitions: number
  /** Operations per second asked for, and clients that share them. */
  readonly rate: number
  readonly lanes: number
  readonly topics: number
  /** Seconds with faults, and clients go on so long after the last heal, ms. */
  readonly seconds: number
  readonly afterHealMs: number
  /** Ranges of the length of a fault and of the rest after it, ms. */
  readonly faultMs: readonly [number, number]
  readonly restMs: readonly [number, number]
  /** Of the nodes, besides the bug: options of theirs. */
  readonly environment: Readonly<Record<string, string>>
}

/** Whatever judges messages by what clients saw. */
const messages = ['durable', 'gapless', 'no-repeat', 'order', 'ack', 'subscriber', 'phantom']

const usual = {
  workload: 'publish',
  catchers: messages,
  nodes: 3,
  partitions: 4,
  rate: 300,
  lanes: 16,
  topics: 4,
  seconds: 12,
  afterHealMs: 3_000,
  faultMs: [1_000, 1_500],
  restMs: [2_500, 3_000],
  environment: {},
} as const

/** A fault of 25 s gets its turn, also if a busy machine is late with it. */
const long = { ...usual, seconds: 40 } as const

/** The complaints of a fault stand in the history as lines of a log. */
const inZones = { ...long, nodes: 5, rate: 100, catchers: ['log-lines'] } as const

/** A scene brings its own clients and faults, and takes as long as it takes. */
const scene = { ...usual, nemeses: [], partitions: 1, seconds: 0, afterHealMs: 0 } as const

export const cases: readonly Case[] = [
  { ...scene, bug: 'K2', workload: 'blackout' },
  { ...scene, bug: 'K10', workload: 'stale-read', catchers: ['linearizable-register'] },
  {
    ...scene,
    bug: 'K14',
    workload: 'left-behind',
    catchers: ['digest', 'no-repeat'],
    environment: { FLOTILLA_COMPACT_EVERY_ENTRIES: String(compactEvery) },
  },
  { ...scene, bug: 'K16', workload: 'lost-proposal' },
  { ...scene, bug: 'K17', workload: 'lost-proposal' },
  { ...scene, bug: 'K18', workload: 'lost-proposal' },
  { ...scene, bug: 'K19', workload: 'lost-proposal' },
  { ...scene, bug: 'K20', workload: 'failed-sync', catchers: ['log-lines'] },
  { ...scene, bug: 'K21', workload: 'flip-in-log' },
  { ...scene, bug: 'K26', workload: 'wiped-voter' },
  { ...scene, bug: 'K28', workload: 'crash-in-apply' },
  { ...scene, bug: 'K29', workload: 'debtor', catchers: ['fairness'] },
  { ...usual, bug: 'K30', nemeses: ['hostile-writers'], catchers: ['revocation'], seconds: 26 },
  { ...scene, bug: 'K31', workload: 'flip-in-log', catchers: ['log-lines'] },
  { ...usual, bug: 'K32', workload: 'files', nemeses: ['kill'], catchers: ['files'] },
  { ...usual, bug: 'K33', workload: 'files', nemeses: ['flip-in-copies'], catchers: ['files'] },
  { ...scene, bug: 'K34', workload: 'backup-in-chain', catchers: ['backups'], partitions: 4 },
  { ...usual, bug: 'K35', nemeses: ['restart-nodes'], catchers: ['connections'], seconds: 40 },
  { ...scene, bug: 'K36', workload: 'kill-while-told', catchers: ['events'] },
  { ...scene, bug: 'K37', workload: 'refused-notice', catchers: ['notices'] },
  { ...usual, bug: 'K38', nemeses: ['kill'], catchers: ['fifo', 'order', 'durable'] },
  { ...long, bug: 'K39', workload: 'files', nemeses: ['trust-settled'], catchers: ['files'] },
  { ...inZones, bug: 'K40', nemeses: ['zone-cut'] },
  { ...inZones, bug: 'K41', nemeses: ['zone-kill'] },
  { ...inZones, bug: 'K42', nemeses: ['zone-replace'], nodes: 3 },
  { ...scene, bug: 'K43', workload: 'late-answers', catchers: ['durable'], partitions: 4 },
]
