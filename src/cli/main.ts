import type { CommandModule } from 'yargs'
import { hideBin } from 'yargs/helpers'
import { exitCodes } from './exit-codes.ts'
import { failureOf } from './failure.ts'
import { endWithReader, say } from './output.ts'
import { commandLine } from './command-line.ts'

/** Runs the command that the process was started with. */
async function main(): Promise<void> {
  const words = hideBin(process.argv)
  endWithReader(words[0] === 'serve' || words[0] === 'up')
  const failure = await failureOf(async () =>
    commandLine(words, await commandsFor(words[0])).parseAsync(),
  )
  if (failure === null) return
  say(`flotilla: ${failure.says}`)
  process.exitCode = exitCodes[failure.exit].code
  // A pipe takes long output in parts, and the rest would be lost.
  process.stdout.write('', () => process.exit())
}

/** People wait for a start, so it loads no other commands. */
async function commandsFor(word: string | undefined): Promise<readonly CommandModule[]> {
  if (word === 'up') return [(await import('./commands/up.ts')).upCommand as CommandModule]
  if (word === 'serve') return [(await import('./commands/serve.ts')).serveCommand as CommandModule]
  return (await import('./program.ts')).commands
}

void main()
