import { rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { CommandModule } from 'yargs'
import { defaultCheckOptions } from '../checker/checker.ts'
import { recovery } from '../checker/recovery.ts'
import { answerOf, fields } from '../checker/topic-log.ts'
import { worst } from '../checker/verdict.ts'
import { CouldNotRun } from '../could-not-run.ts'
import { disasters } from '../disaster/disasters.ts'
import type { Disaster } from '../disaster/disasters.ts'
import { Rehearsal } from '../disaster/rehearsal.ts'
import { resultTable } from '../disaster/result-table.ts'
import type { DisasterResult } from '../disaster/result-table.ts'
import { exitCodeOf } from '../exit-code.ts'
import { judgementText } from '../judgement-text.ts'
import { History } from '../operations.ts'
import { Prng } from '../prng.ts'
import { createRunFolder, dropData, makeRunFolder, writeJson } from '../store.ts'
import { builtServer } from '../world/local.ts'
import { stopOnSignal } from './stop-on-signal.ts'
import { serverOption, storeOption } from './path-options.ts'

interface DisasterArguments {
  readonly only: string
  readonly seed: string
  readonly partitions: number
  readonly topics: number
  readonly messages: number
  readonly server: string | undefined
  readonly store: string
  readonly json: boolean
}

interface Case {
  readonly name: string
  readonly disaster: Disaster
  readonly isStarted: boolean
}

const cases: readonly Case[] = disasters.flatMap((disaster) => [
  { name: disaster.name, disaster, isStarted: false },
  { name: `${disaster.name}+start`, disaster, isStarted: true },
])

const names = `The disasters are ${disasters.map(({ name }) => name).join(', ')}. With +start behind a name the damaged nodes are started first`
const epilogue = `${names}. \`jepsen-lite list\` says what happens in each.

Each starts a cluster of its own on this machine, and takes about half a minute. Begin with --only two-gone.

Exit codes: 0 valid, 1 invalid, 2 unknown, 3 could not run.`

export const disasterCommand: CommandModule<object, DisasterArguments> = {
  command: 'disaster',
  describe:
    'let most nodes or all lose data, do what the documents tell an operator, and judge what comes back',
  builder: (y) =>
    y
      .option('only', {
        type: 'string',
        default: '',
        defaultDescription: 'all, with and without +start',
        describe: 'names from below, with commas',
      })
      .option('seed', {
        type: 'string',
        default: String(Date.now() % 1_000_000),
        defaultDescription: 'another each time',
        describe: 'the same seed draws the same nodes and places',
      })
      .option('partitions', {
        type: 'number',
        default: 4,
        describe: 'of the cluster; a power of two',
      })
      .option('topics', { type: 'number', default: 12, describe: 'that people write to' })
      .option('messages', {
        type: 'number',
        default: 40,
        describe: 'for each topic, before the disaster',
      })
      .option('server', serverOption)
      .option('store', storeOption)
      .option('json', {
        type: 'boolean',
        default: false,
        describe: 'the results as JSON; progress goes to stderr',
      })
      .epilogue(epilogue) as never,
  handler: async (argv) => {
    const chosen = casesNamed(argv.only)
    for (const option of ['partitions', 'topics', 'messages'] as const) {
      if (!Number.isInteger(argv[option]) || argv[option] < 1)
        throw new CouldNotRun(`--${option} takes a whole number, 1 or more`)
    }
    const { path } = createRunFolder(resolve(argv.store), 'disaster', new Date())
    const results: DisasterResult[] = []
    console.error(`seed ${argv.seed}; histories and logs go to ${path}`)
    for (const [i, one] of chosen.entries()) {
      const started = one.isStarted ? ' Then the damaged nodes are started.' : ''
      console.error(`${i + 1}/${chosen.length} ${one.name}: ${one.disaster.says}${started}`)
      const done = await rehearse(one, join(path, one.name), argv)
      console.error(`  ${done.result}`)
      results.push(done)
    }
    const result = worst(results.map((one) => one.result))
    const summary = { seed: argv.seed, result, folder: path, disasters: results }
    writeJson(join(path, 'disasters.json'), summary)
    const texts = [...results.flatMap(troubleOf), resultTable(results)]
    const end = `seed: ${argv.seed}\nfolder: ${path}\nall: ${result}`
    console.log(argv.json ? JSON.stringify(summary, null, 2) : [...texts, end].join('\n\n'))
    process.exitCode = exitCodeOf(result)
  },
}

function casesNamed(list: string): readonly Case[] {
  if (list === '') return cases
  return [...new Set(list.split(',').map((name) => name.trim()))].map((name) => {
    const found = cases.find((one) => one.name === name)
    if (!found) throw new CouldNotRun(`there is no disaster ${name}. ${names}`)
    return found
  })
}

async function rehearse(one: Case, path: string, argv: DisasterArguments): Promise<DisasterResult> {
  const { name } = one
  const { seed, partitions, topics, messages, server } = argv
  const begun = performance.now()
  const folder = makeRunFolder(path)
  const program = server === undefined ? builtServer : resolve(server)
  const prng = new Prng(seed).split(name)
  const rehearsal = new Rehearsal({ ...one, program, partitions, topics, messages, folder, prng })
  const history = new History(await rehearsal.run().finally(stopOnSignal(rehearsal)))
  const verdict = recovery.check(history, defaultCheckOptions)
  if (verdict.result === 'valid') {
    dropData(folder)
    for (const bulk of ['rescued', 'rescued-again', 'successor/nodes'])
      rmSync(join(path, bulk), { recursive: true, force: true })
  }
  const sizes = `--partitions ${partitions} --topics ${topics} --messages ${messages}`
  return {
    name,
    result: verdict.result,
    seconds: Math.round((performance.now() - begun) / 1000),
    ...courseOf(history),
    verdict,
    folder: path,
    again: `jepsen-lite disaster --only ${name} --seed ${seed} ${sizes}${server === undefined ? '' : ` --server ${server}`}`,
  }
}

function courseOf(history: History): Pick<DisasterResult, 'harms' | 'steps'> {
  const disaster = history.facts.filter(({ f }) => f === 'disaster')
  const commands = history.operations.filter(({ invoke }) => 'words' in fields(invoke))
  return {
    harms: disaster.flatMap((op) => fields(op)['harms'] as string[]),
    steps: commands.map((command) => {
      const { code = 0 } = answerOf(command) as { code?: number | null }
      return `${command.invoke.f} ${code ?? 'killed'}`
    }),
  }
}

function troubleOf({ name, result, harms, verdict, folder, again }: DisasterResult): string[] {
  if (result === 'valid') return []
  const judged = judgementText({ result, verdicts: [verdict] })
  const what = harms.length > 0 ? harms.join('; ') : 'it has not come to the disaster'
  return [`${name}: ${what}\n${judged}\nfolder: ${folder}\nagain: ${again}`]
}
