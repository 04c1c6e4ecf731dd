#!/usr/bin/env node
import yargs from 'yargs'
import { hideBin } from 'yargs/helpers'
import { attachCommand } from './commands/attach.ts'
import { checkCommand } from './commands/check.ts'
import { disasterCommand } from './commands/disaster.ts'
import { listCommand } from './commands/list.ts'
import { matrixCommand } from './commands/matrix.ts'
import { reportCommand } from './commands/report.ts'
import { runCommand } from './commands/run.ts'
import { selftestCommand } from './commands/selftest.ts'
import { CouldNotRun } from './could-not-run.ts'
import { exitCodes } from './exit-code.ts'

let isDone = false

// `jepsen-lite list | head`: whoever reads has enough. The exit code stays that of the verdict, if there is one yet.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error
  // A command that has just written its last line is done before the next turn.
  setImmediate(() => {
    if (isDone) process.exit()
    console.error('jepsen-lite: not finished, for nobody reads the output')
    process.exit(exitCodes.couldNotRun)
  })
})

/** yargs makes NaN of `60s`, and no figure is ever below a floor of NaN. Throws CouldNotRun. */
function checkNumbers(argv: Readonly<Record<string, unknown>>): true {
  for (const [name, value] of Object.entries(argv))
    if (typeof value === 'number' && !(value >= 0))
      throw new CouldNotRun(`--${name} takes a number, 0 or more, without a unit`)
  if (Number(argv['min-availability']) > 1)
    throw new CouldNotRun('--min-availability takes a share from 0 to 1')
  return true
}

try {
  await yargs(hideBin(process.argv))
    .scriptName('jepsen-lite')
    .usage('$0 <command>: does a cluster keep its promises while things break?')
    .command(runCommand)
    .command(attachCommand)
    .command(checkCommand)
    .command(reportCommand)
    .command(matrixCommand)
    .command(disasterCommand)
    .command(selftestCommand)
    .command(listCommand)
    .demandCommand(1, 'say what to do')
    .strict()
    .check(checkNumbers)
    .parserConfiguration({ 'duplicate-arguments-array': false })
    .fail((message, error) => {
      throw error ?? new CouldNotRun(message)
    })
    .epilogue('Exit codes: 0 valid, 1 invalid, 2 unknown, 3 could not run.')
    .parseAsync()
  isDone = true
} catch (error) {
  // A stack helps with bugs only; what the reader can mend has a sentence.
  const text =
    error instanceof CouldNotRun ? error.message : error instanceof Error ? error.stack : error
  console.error(`jepsen-lite: ${String(text)}`)
  // Clients of a run that broke off may be at work for a while yet, for nobody.
  process.exit(exitCodes.couldNotRun)
}
