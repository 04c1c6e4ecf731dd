import type { Options } from 'yargs'
import { maxNoteLength } from '../admin/people-routes.ts'

/** `--note` of keys and invitations. With a longer one the command ends as `usage`, before it asks a node. */
export const noteOption = {
  type: 'string',
  default: '',
  describe: `what it is for, in ${maxNoteLength} characters at most; shown in the list`,
  coerce(said: string): string {
    // The schema of the node counts code points, too.
    if (Array.from(said).length <= maxNoteLength) return said
    throw new Error(`--note takes ${maxNoteLength} characters at most.`)
  },
} as const satisfies Options
