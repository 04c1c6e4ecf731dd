import { resolve } from 'node:path'
import { stopOnSignal } from '../commands/stop-on-signal.ts'
import { CouldNotRun } from '../could-not-run.ts'
import { hunt, isGood, rowOf, tableHead } from './campaign.ts'
import type { Hunted } from './campaign.ts'
import { cases } from './cases.ts'
import { runCase } from './hunt.ts'
import type { Found } from './hunt.ts'

export interface SelftestArguments {
  readonly only: string
  readonly seed: number
  readonly 'max-runs': number
  readonly 'max-seconds': number
  readonly store: string
  readonly json: boolean
}

/** Plants the bugs, one after the other, and prints what became of each. True: all were caught, no control accused. */
export async function selftest(argv: SelftestArguments): Promise<boolean> {
  const options = {
    store: resolve(argv.store),
    progress: () => undefined,
    running: stopOnSignal,
  }
  const bounds = { seed: argv.seed, maxRuns: argv['max-runs'], maxSeconds: argv['max-seconds'] }
  const say = (line: string): void => {
    if (!argv.json) console.log(line)
  }
  const hunts: Hunted[] = []
  say(tableHead)
  for (const one of chosen(argv.only)) {
    const hunted = await hunt(one, bounds, async (which, how) => {
      const found = await runCase(which, how, options).catch((error: unknown) => {
        console.error(`${which.bug}, seed ${how.seed}, could not run: ${String(error)}`)
        throw error
      })
      console.error(runLine(which.bug, how, found))
      return found
    })
    hunts.push(hunted)
    say(rowOf(hunted))
  }
  if (argv.json) console.log(JSON.stringify(hunts, null, 2))
  return hunts.every(isGood)
}

function runLine(
  bug: string,
  { seed, isPlanted }: { readonly seed: string; readonly isPlanted: boolean },
  { invalid, folder }: Found,
): string {
  const what = isPlanted ? 'planted' : 'without it'
  return `${bug}, seed ${seed}, ${what}: ${invalid.join(', ') || 'nothing wrong'} (${folder})`
}

function chosen(only: string): typeof cases {
  const bugs = only
    .split(',')
    .map((bug) => bug.trim())
    .filter((bug) => bug !== '')
  const unknown = bugs.find((bug) => !cases.some((one) => one.bug === bug))
  if (unknown !== undefined)
    throw new CouldNotRun(
      `there is no case for ${unknown}; there are ${cases.map(({ bug }) => bug).join(', ')}`,
    )
  return bugs.length === 0 ? cases : cases.filter(({ bug }) => bugs.includes(bug))
}
