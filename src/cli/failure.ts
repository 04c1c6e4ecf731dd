import { BrokenInvariant } from '../assert.ts'
import { ConfigRefused } from '../config/cluster-file.ts'
import { withCure } from '../config/machine-cure.ts'
import { lastingFault, StepFailed } from '../node/lifecycle.ts'
import { sentChanges } from './cluster/sent-changes.ts'
import { CommandFailed } from './exit-codes.ts'
import type { ExitName } from './exit-codes.ts'

/** The last words of a command that has failed, and how it ends. */
export interface CommandFailure {
  readonly exit: ExitName
  readonly says: string
}

/** They are shown with their stack. Errors of the machine or of a room (a port or folder in use, a full disk) are not. */
const bugs = [TypeError, ReferenceError, RangeError, BrokenInvariant]

const mayBeDone =
  'The cluster may have done what was asked, or a part of it. When it answers again, look how things are before you repeat the command'

/** Runs a command. Null: it has succeeded. */
export async function failureOf(command: () => Promise<unknown>): Promise<CommandFailure | null> {
  Object.assign(sentChanges, { confirmed: 0, inDoubt: 0 })
  try {
    await command()
    return null
  } catch (error) {
    const exit = exitOf(error)
    const lines = [withCure(error)]
    const { confirmed, inDoubt } = sentChanges
    const isBrokenOff = exit === 'unreachable' && confirmed + inDoubt > 0
    if (isBrokenOff || (exit === 'refused' && inDoubt > 0)) lines.push(mayBeDone)
    const cause = error instanceof StepFailed ? error.cause : error
    if (bugs.some((kind) => cause instanceof kind)) lines.push(String((cause as Error).stack))
    return { exit, says: lines.join('\n') }
  }
}

function exitOf(error: unknown): ExitName {
  if (error instanceof CommandFailed) return error.exit
  if (error instanceof ConfigRefused) return 'config'
  return (error instanceof StepFailed ? lastingFault(error.cause) : null) ?? 'failed'
}
