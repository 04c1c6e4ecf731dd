import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { CouldNotRun } from '../could-not-run.ts'
import { sleep } from '../sleep.ts'

/** Above: the shell is ended with all that it has started, and the command has failed. */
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
  })
  let complaint = ''
  const words = (shell.stderr as Socket).setEncoding('utf8')
  words.on('data', (text: string) => (complaint = (complaint + text).slice(-maxComplaintChars)))
  // What it leaves running may hold the pipe for ever.
  words.unref()
  const end = await endOf(shell)
  if (end === 0) return
  if (end === undefined)
    throw new CouldNotRun(
      `"${command}" failed: not done in ${commandDeadlineMs} ms${endGroup(shell)}. ${complaint}`.trim(),
    )
  if (!words.closed) await Promise.race([once(words, 'close'), sleep(complaintDeadlineMs)])
  throw new CouldNotRun(`"${command}" failed: ${complaint.trim() || `it ended with ${end}`}`)
}

/** Its exit code or its signal. Undefined: it is not done in time. */
function endOf(shell: ChildProcess): Promise<number | string | undefined> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(undefined), commandDeadlineMs)
    shell.once('error', reject).once('exit', (code, signal) => {
      clearTimeout(timer)
      resolve(code ?? String(signal))
    })
  })
}

/** What the shell waits for must go with it, or it may hit the node after the remedy. Returns what the user has to know. */
function endGroup({ pid = NaN }: ChildProcess): string {
  try {
    process.kill(-pid, 'SIGTERM')
    return ''
  } catch (error) {
    return `, and it may still run (${(error as Error).message})`
  }
}
