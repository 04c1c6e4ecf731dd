import { ArchiveUnusable } from './archive.ts'
import type { Chat, OldMessage } from './archive.ts'

/** Calls `read`. If that fails, or later the reading of its text, the error says which message it is. `at`: its time, ms. */
export function readMessage({ name }: Chat, at: number, read: () => OldMessage): OldMessage {
  const named = <T>(step: () => T): T => {
    try {
      return step()
    } catch (error) {
      const which = `the message of ${new Date(at).toJSON()} in ${JSON.stringify(name)}`
      const cure = `Correct or remove it in the export, where its time begins with ${Math.floor(at / 1_000)}`
      throw new ArchiveUnusable(`${which} cannot be read: ${(error as Error).message}. ${cure}`, {
        cause: error,
      })
    }
  }
  const message = named(read)
  return { ...message, text: (people) => named(() => message.text(people)) }
}
