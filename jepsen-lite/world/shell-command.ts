import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { CouldNotRun } from '../could-not-run.ts'
import { sleep } from '../sleep.ts'

/** Above: the shell is ended, and the command has failed. */
const commandDeadlineMs = 60_000
/** What a command that failed has said may come after its end. */
const complaintDeadlineMs = 1_000
/** So much is kept of it, from the end. */
const maxComplaintChars = 2_000

/**
 * Runs a command of the user's in a session of its own: signals of the terminal reach neither the command nor a node
 * that it leaves running. Rejects with CouldNotRun.
 */
export async function runInShell(command: string): Promise<void> {
  const shell = spawn('/bin/sh', ['-c', command], {
    detached: true,
    stdio: ['ignore', 'ignore', 'pipe'],
    timeout: commandDeadlineMs,
  })
  let complaint = ''
  const words = (shell.stderr as Socket).setEncoding('utf8')
  words.on('data', (text: string) => (complaint = (complaint + text).slice(-maxComplaintChars)))
  // What it leaves running may hold the pipe for ever.
  words.unref()
  const [code, signal] = (await once(shell, 'exit')) as [number | null, string | null]
  if (code === 0) return
  if (!words.closed) await Promise.race([once(words, 'close'), sleep(complaintDeadlineMs)])
  const end = shell.killed
    ? `not done in ${commandDeadlineMs} ms`
    : `it ended with ${code ?? signal}`
  throw new CouldNotRun(`"${command}" failed: ${complaint.trim() || end}`)
}
