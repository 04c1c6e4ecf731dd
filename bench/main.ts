#!/usr/bin/env node
import yargs from 'yargs'
import { hideBin } from 'yargs/helpers'
import { CommandFailed, exitCodes } from '../src/cli/exit-codes.ts'
import { endWithReader, say } from '../src/cli/output.ts'
import { apiCommand } from './api/api-command.ts'
import { measurements } from './measurements/commands.ts'
import { agedCommand } from './measurements/aged.ts'
import { chatsCommand } from './measurements/chats.ts'
import { crowdCommand } from './measurements/crowd.ts'
import { onlineCommand } from './measurements/online.ts'
import { outageCommand } from './measurements/outage.ts'
import { pushCommand } from './measurements/push.ts'
import { lightCommand } from './measurements/light.ts'
import { returnCommand } from './measurements/return.ts'
import { scaleCommand } from './measurements/scale.ts'
import { peersCommand } from './peers/peers-command.ts'

/** Measures clusters over real sockets; see bench/README.md. */
endWithReader(false)
try {
  const words = yargs(hideBin(process.argv))
  for (const measurement of measurements) words.command(measurement)
  await words
    .scriptName('npm run bench --')
    .usage('$0 <command>\n\nMeasures a cluster: a temporary one, or one that runs already.')
    .command(chatsCommand)
    .command(pushCommand)
    .command(lightCommand)
    .command(returnCommand)
    .command(crowdCommand)
    .command(onlineCommand)
    .command(outageCommand)
    .command(scaleCommand)
    .command(agedCommand)
    .command(peersCommand)
    .command(apiCommand)
    .demandCommand(1, 'Say what to measure; --help has the list.')
    .strict()
    .version(false)
    .help()
    .epilogue('Exit codes: docs/operating/exit-codes.md')
    .fail((message, error) => {
      throw error ?? new CommandFailed('usage', message)
    })
    .parseAsync()
  process.exit(exitCodes.ok.code) // whatever a system's client left open
} catch (error) {
  const told = error instanceof CommandFailed
  say(`bench: ${told ? error.message : String((error as Error).stack ?? error)}`)
  process.exit(exitCodes[told ? error.exit : 'failed'].code)
}
