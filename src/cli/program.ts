import type { Argv, CommandModule } from 'yargs'
import { commandLine } from './command-line.ts'
import { acceptLossCommand } from './commands/accept-loss.ts'
import { adminCommand } from './commands/admin.ts'
import { appCommand } from './commands/app.ts'
import { backupCommand } from './commands/backup.ts'
import { chatCommand } from './commands/chat.ts'
import { clockCommand } from './commands/clock.ts'
import { compareCommand } from './commands/compare.ts'
import { configCommand } from './commands/config.ts'
import { importCommand } from './commands/import.ts'
import { hooksCommand } from './commands/hooks.ts'
import { inviteCommand } from './commands/invite.ts'
import { doctorCommand } from './commands/doctor.ts'
import { fileCommand } from './commands/file.ts'
import { keyCommand } from './commands/key.ts'
import { nodesCommand } from './commands/nodes.ts'
import { profileCommand } from './commands/profile.ts'
import { purgeCommand } from './commands/purge.ts'
import { ringCommand } from './commands/ring.ts'
import { secretCommand } from './commands/secret.ts'
import { serveCommand } from './commands/serve.ts'
import { statusCommand } from './commands/status.ts'
import { tokenCommand } from './commands/token.ts'
import { topCommand } from './commands/top.ts'
import { topicCommand } from './commands/topic.ts'
import { traceCommand } from './commands/trace.ts'
import { upCommand } from './commands/up.ts'
import { usersCommand } from './commands/users.ts'

/** Every command, in the order of the help. Those with a `<command>` have others below them. */
export const commands = [
  upCommand,
  serveCommand,
  statusCommand,
  topCommand,
  doctorCommand,
  compareCommand,
  traceCommand,
  profileCommand,
  nodesCommand,
  tokenCommand,
  inviteCommand,
  adminCommand,
  usersCommand,
  appCommand,
  hooksCommand,
  backupCommand,
  importCommand,
  clockCommand,
  ringCommand,
  topicCommand,
  fileCommand,
  purgeCommand,
  chatCommand,
  configCommand,
  keyCommand,
  secretCommand,
  acceptLossCommand,
] as readonly CommandModule[]

/** All commands, for the words that a person typed. */
export function program(words: readonly string[]): Argv {
  return commandLine(words, commands)
}
