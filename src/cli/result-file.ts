import { accessSync, constants, lstatSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { CommandFailed } from './exit-codes.ts'

/**
 * For a command that writes its result into a file, before it begins. Under `sudo -u flotilla` the working folder is mostly
 * somebody else's. `flag` names another file. Throws CommandFailed.
 */
export function refuseUnwritable(file: string, flag: string): void {
  const folder = dirname(resolve(file))
  try {
    accessSync(folder, constants.W_OK)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    throw new CommandFailed(
      'failed',
      `this user cannot write into ${folder} (${code}). Name a file in another folder: ${flag} FILE`,
    )
  }
  // The result is renamed to this name. As root it would take the place of /dev/stdout or /dev/null.
  if (lstatSync(file, { throwIfNoEntry: false })?.isFile() === false) {
    throw new CommandFailed('failed', `${file} is no plain file. Name another: ${flag} FILE`)
  }
}
