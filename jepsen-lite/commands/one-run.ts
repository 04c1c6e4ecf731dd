import { resolve } from 'node:path'
import type { Argv } from 'yargs'
import type { Result } from '../checker/verdict.ts'
import { CouldNotRun } from '../could-not-run.ts'
import { judgementText } from '../judgement-text.ts'
import type { Nemesis } from '../nemesis/nemesis.ts'
import { nemeses } from '../nemesis/registry.ts'
import { Prng } from '../prng.ts'
import { runOne } from '../run.ts'
import { createRunFolder, dropData } from '../store.ts'
import type { RunFolder } from '../store.ts'
import { workloads } from '../workload/registry.ts'
import type { Need, World } from '../world/world.ts'
import { writeReport } from '../write-report.ts'
import { stopOnSignal } from './stop-on-signal.ts'
import { storeOption } from './path-options.ts'

/** What `run` and `attach` have in common. */
export interface RunArguments {
  readonly workload: string
  readonly nemesis: string
  readonly time: number
  readonly rate: number
  readonly lanes: number
  readonly topics: number
  readonly seed: string
  readonly 'min-throughput': number
  readonly 'min-availability': number
  readonly store: string
  readonly json: boolean
}

export function runFlags<T>(y: Argv<T>, defaults: { readonly nemesis: string }): Argv<T> {
  return y
    .option('workload', {
      type: 'string',
      default: 'publish',
      choices: workloads.map(({ name }) => name),
    })
    .option('nemesis', {
      type: 'string',
      default: defaults.nemesis,
      describe: 'names from `list`, with commas; none: no faults',
    })
    .option('time', { type: 'number', default: 60, describe: 'seconds with faults' })
    .option('rate', {
      type: 'number',
      default: 1_000,
      describe: 'operations per second asked for',
    })
    .option('lanes', {
      type: 'number',
      default: 20,
      describe: 'clients with one operation at a time',
    })
    .option('topics', { type: 'number', default: 6 })
    .option('seed', {
      type: 'string',
      default: String(Date.now() % 1_000_000),
      describe: 'the same seed draws the same faults',
    })
    .option('min-throughput', {
      type: 'number',
      default: 100,
      describe:
        'operations per second in the 3 s before the first fault; below, the run proves nothing',
    })
    .option('min-availability', {
      type: 'number',
      default: 0.5,
      describe: 'share of every 5 s in which operations must be ok while only a minority is hit',
    })
    .option('store', storeOption)
    .option('json', {
      type: 'boolean',
      default: false,
      describe: 'the summary as JSON; progress goes to stderr',
    }) as never
}

export interface Done {
  readonly name: string
  readonly result: Result
  readonly text: string
  readonly json: object
}

export interface RunPlan {
  /** Of the world, for the report. */
  readonly config: Readonly<Record<string, unknown>>
  /** The command line that does this again, without what `RunArguments` says. */
  readonly again: string
  makeWorld(options: { folder: RunFolder; prng: Prng; uses: ReadonlySet<Need> }): World
}

/** Draws up the world, runs in it, and writes the page. Rejects with CouldNotRun. */
export async function oneRun(argv: RunArguments, plan: RunPlan): Promise<Done> {
  const workload = workloads.find(({ name }) => name === argv.workload)
  if (!workload) throw new CouldNotRun(`there is no workload ${argv.workload}`)
  for (const flag of ['lanes', 'topics'] as const)
    if (argv[flag] < 1) throw new CouldNotRun(`--${flag} takes a number, 1 or more`)
  const wanted = nemesesNamed(argv.nemesis)
  const startedAt = new Date()
  const name = [workload.name, ...wanted.map((nemesis) => nemesis.name)].join('+')
  const folder = createRunFolder(resolve(argv.store), name, startedAt)
  const prng = new Prng(argv.seed)
  const needs = wanted.flatMap((nemesis) => [...nemesis.needs, ...(nemesis.wants ?? [])])
  const uses = new Set([...needs, ...(workload.needs ?? [])])
  const world = plan.makeWorld({ folder, prng, uses })
  if (workload.needs?.some((need) => world.lacks(need)?.kind === 'world'))
    throw new CouldNotRun(`the workload ${workload.name} is not possible with attach; use run`)
  const { able, skipped } = sorted(wanted, world)
  for (const { name: fault, why } of skipped) console.error(`${fault} is skipped: ${why}`)
  const { seed, time, rate, lanes, topics, 'min-throughput': floor } = argv
  if (rate < floor)
    console.error(
      `--rate ${rate} is below --min-throughput ${floor}: expect the verdict unknown, or lower that floor`,
    )
  const release = stopOnSignal(world)
  const summary = await runOne({
    name,
    seed,
    startedAt,
    folder,
    world,
    workload,
    prng,
    rate,
    lanes,
    topics,
    skipped,
    nemeses: able,
    seconds: time,
    afterHealMs: 5_000,
    minThroughput: floor,
    minAvailability: argv['min-availability'],
    config: { ...plan.config, ...settingsOf(argv) },
    progress: (line) => console.error(line),
  }).finally(release)
  const { path } = await writeReport(folder.path)
  if (summary.judgement.result === 'valid') dropData(folder)
  return {
    name,
    result: summary.judgement.result,
    text: `${judgementText(summary.judgement)}\nreport: ${path}\nagain: ${againLine(argv, plan)}`,
    json: { folder: folder.path, report: path, ...summary },
  }
}

/** The flags that shape a run and its verdict, beside the seed. */
const settings = [
  'workload',
  'nemesis',
  'time',
  'rate',
  'lanes',
  'topics',
  'min-throughput',
  'min-availability',
] as const

function settingsOf(argv: RunArguments): Record<string, unknown> {
  return Object.fromEntries(settings.map((name) => [name, argv[name]]))
}

/** The command line that does the same run once more. */
export function againLine(argv: RunArguments, { again }: Pick<RunPlan, 'again'>): string {
  const flags = settings.map((name) => `--${name} ${argv[name]}`)
  return `jepsen-lite ${again} --seed ${argv.seed} ${flags.join(' ')}`
}

/** What this kind of world can never do is refused before anything begins. What a missing tool prevents is skipped. */
function sorted(
  wanted: readonly Nemesis[],
  world: World,
): { able: Nemesis[]; skipped: { name: string; why: string }[] } {
  const able: Nemesis[] = []
  const skipped: { name: string; why: string }[] = []
  for (const nemesis of wanted) {
    const lacks = nemesis.needs.flatMap((need) => world.lacks(need) ?? [])
    const never = lacks.find(({ kind }) => kind === 'world')
    if (never) throw new CouldNotRun(`the fault ${nemesis.name} is not possible here: ${never.why}`)
    if (lacks[0]) skipped.push({ name: nemesis.name, why: lacks[0].why })
    else able.push(nemesis)
  }
  return { able, skipped }
}

function nemesesNamed(list: string): Nemesis[] {
  const names = list
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '')
  // A variable of a script that is not set must not make a valid run without faults.
  if (names.length === 0)
    throw new CouldNotRun('--nemesis is empty; for a run without faults say --nemesis none')
  return names
    .filter((name) => name !== 'none')
    .map((name) => {
      const found = nemeses.find((nemesis) => nemesis.name === name)
      if (!found) throw new CouldNotRun(`there is no nemesis ${name}; see \`list\``)
      return found
    })
}
