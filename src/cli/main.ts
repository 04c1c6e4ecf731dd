import type { CommandModule } from 'yargs'
import { hideBin } from 'yargs/helpers'
import { BrokenInvariant } from '../assert.ts'
import { ConfigRefused } from '../config/cluster-file.ts'
import { withCure } from '../config/machine-cure.ts'
import { lastingFault, StepFailed } from '../node/lifecycle.ts'
import { allowFarHosts } from '../tcp/name-lookups.ts'
import { CommandFailed, exitCodes } from './exit-codes.ts'
import type { ExitName } from './exit-codes.ts'
import { endWithReader, say } from './output.ts'
import { commandLine } from './command-line.ts'

const bugs = [TypeError, ReferenceError, RangeError, BrokenInvariant]

/** Runs the command that the process was started with. */
async function main(): Promise<void> {
  const words = hideBin(process.argv)
  endWithReader(words[0] === 'serve' || words[0] === 'up')
  allowFarHosts()
  try {
    await commandLine(words, await commandsFor(words[0])).parseAsync()
  } catch (error) {
    say(`flotilla: ${withCure(error)}`)
    const exit = exitOf(error)
    const cause = error instanceof StepFailed ? error.cause : error
    if (isBug(cause)) say(String((cause as Error).stack))
    process.exitCode = exitCodes[exit].code
    // A pipe takes long output in parts, and the rest would be lost.
    process.stdout.write('', () => process.exit())
  }
}

/** People wait for a start, so it loads no other commands. */
async function commandsFor(word: string | undefined): Promise<readonly CommandModule[]> {
  if (word === 'up') return [(await import('./commands/up.ts')).upCommand as CommandModule]
  if (word === 'serve') return [(await import('./commands/serve.ts')).serveCommand as CommandModule]
  return (await import('./program.ts')).commands
}

function exitOf(error: unknown): ExitName {
  if (error instanceof CommandFailed) return error.exit
  if (error instanceof ConfigRefused) return 'config'
  return (error instanceof StepFailed ? lastingFault(error.cause) : null) ?? 'failed'
}

/**
 * True for a bug, which is shown with its stack. Errors of the machine or of a room (a port or
 * folder in use, a full disk) are shown without one.
 */
function isBug(error: unknown): boolean {
  return bugs.some((kind) => error instanceof kind)
}

void main()
