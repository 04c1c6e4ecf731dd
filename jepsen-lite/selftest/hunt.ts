import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Anomaly, Verdict } from '../checker/verdict.ts'
import { CouldNotRun } from '../could-not-run.ts'
import { nemeses } from '../nemesis/registry.ts'
import { Prng } from '../prng.ts'
import type { RunSummary } from '../report/run-summary.ts'
import { runOne } from '../run.ts'
import { createRunFolder } from '../store.ts'
import { workloads } from '../workload/registry.ts'
import { LocalWorld } from '../world/local.ts'
import type { Need } from '../world/world.ts'
import type { Case } from './cases.ts'
import { ownNemeses } from './own-nemeses.ts'
import { asWorkload } from './scene.ts'
import { scenes } from './scenes/registry.ts'

export interface HuntOptions {
  /** Folder of all runs. */
  readonly store: string
  readonly progress: (line: string) => void
  /** Told of each world, so that a signal can end it. */
  readonly running: (world: LocalWorld) => () => void
}

/** What one run of a case found. */
export interface Found {
  /** Checkers that said invalid; and why a scene got stuck, which catches nothing and is no clean control. */
  readonly invalid: readonly string[]
  /** The first anomaly of a checker that was to find one; of any other when there is none. */
  readonly anomaly: Anomaly | undefined
  readonly folder: string
}

/** Small, so that a start is quick and a disk is not filled by a night of runs. */
const smallNodes = { FLOTILLA_LOG_SEGMENT_BYTES: String(2 * 1024 * 1024) }
const quietMs = 1_500

/** Runs a case once, with its bug planted or, for comparison, without. */
export async function runCase(
  one: Case,
  { seed, isPlanted }: { readonly seed: string; readonly isPlanted: boolean },
  { store, progress, running }: HuntOptions,
): Promise<Found> {
  const startedAt = new Date()
  const name = `selftest-${one.bug}${isPlanted ? '' : '-control'}`
  const folder = createRunFolder(store, name, startedAt)
  const prng = new Prng(seed)
  const { nodes, partitions, faultMs, restMs } = one
  const faults = isPlanted ? `plant:${one.bug}` : undefined
  const all = [...nemeses, ...ownNemeses(folder.nodes)]
  const chosen = one.nemeses.map((nemesis) => named(all, nemesis))
  const needs = chosen.flatMap((nemesis) => [...nemesis.needs, ...(nemesis.wants ?? [])])
  const clients = named([...workloads, ...scenes], one.workload)
  const uses = new Set<Need>(['fault-points', ...needs, ...(clients.needs ?? [])])
  const environment = {
    ...smallNodes,
    ...one.environment,
    ...(faults !== undefined && { FLOTILLA_FAULTS: faults }),
  }
  const world = new LocalWorld({
    nodes,
    partitions,
    folder,
    uses,
    environment,
    prng: prng.split('world'),
  })
  const lack = [...uses].flatMap((need) => world.lacks(need) ?? [])[0]
  if (lack) throw new CouldNotRun(`${one.bug} cannot be hunted here: ${lack.why}`)
  const stuck: string[] = []
  const stage = { world, data: folder.nodes, faults }
  const workload =
    'play' in clients ? asWorkload(clients, stage, (why) => stuck.push(`stuck: ${why}`)) : clients
  const over = running(world)
  const summary = await runOne({
    ...one,
    workload,
    nemeses: chosen,
    pace: { quietMs, faultMs, restMs },
    name,
    seed,
    startedAt,
    folder,
    world,
    prng,
    minThroughput: 0,
    minAvailability: 0,
    config: { ...one },
    progress,
  }).finally(over)
  // What the nodes stored, and the shim's notes of it, are a gigabyte after some hunts.
  for (const bulk of [folder.nodes, join(folder.path, 'notes')])
    rmSync(bulk, { recursive: true, force: true })
  const found = foundIn(summary, one, folder.path)
  return { ...found, invalid: [...found.invalid, ...stuck] }
}

/** Availability and liveness depend on how fast this machine is; they neither catch nor acquit. */
const paceCheckers = ['availability', 'served', 'liveness', 'coverage']

function foundIn({ judgement }: RunSummary, one: Case, folder: string): Found {
  const invalid = judgement.verdicts.filter(
    ({ checker, result }) => result === 'invalid' && !paceCheckers.includes(checker),
  )
  const expected = ({ checker }: Verdict): boolean => one.catchers.includes(checker)
  const shown = invalid.find(expected) ?? invalid[0]
  return { invalid: invalid.map(({ checker }) => checker), anomaly: shown?.anomalies[0], folder }
}

function named<T extends { readonly name: string }>(list: readonly T[], name: string): T {
  const found = list.find((item) => item.name === name)
  if (!found) throw new CouldNotRun(`a case of the selftest names ${name}, which does not exist`)
  return found
}
