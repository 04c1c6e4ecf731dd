import { spawn } from 'node:child_process'
import { join } from 'node:path'
import type { Cancel, Timers } from '../ports.ts'
import { packageFolder } from './version.ts'

/** A backup may take any time, but only so long for one step, ms. Above: its process is killed. */
export const backupStepMs = 30 * 60_000
/** So much is kept of what it says, characters. */
const maxSaid = 1024 * 1024

const stalled = `the backup made no progress for ${backupStepMs / 60_000} minutes, and was ended. Look at the share or the bucket, and at its server`

export interface BackupProcessDeps {
  readonly adminToken: string
  /** Ends it. */
  readonly signal: AbortSignal
  readonly timers: Pick<Timers, 'after'>
  /** It has found these parts damaged in the place. */
  readonly onRotten: (paths: readonly string[]) => void
}

/**
 * Runs `flotilla backup create` with these words, and rejects with what it says. It sends a message when it has made a step. It could not
 * end itself: a share that hangs may stop its event loop, and keeps it from exiting.
 */
export function backUpInProcess(
  words: readonly string[],
  { adminToken, signal, timers, onRotten }: BackupProcessDeps,
): Promise<void> {
  const program = join(packageFolder(), 'dist/src/cli/flotilla.cjs')
  const env = { ...process.env, FLOTILLA_ADMIN_TOKEN: adminToken }
  let cancel: Cancel | undefined
  return new Promise<void>((resolve, reject) => {
    const child = spawn(process.execPath, [program, 'backup', 'create', ...words], {
      env,
      signal,
      killSignal: 'SIGKILL', // it would handle SIGTERM itself, which it cannot while it hangs
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    })
    const awaitStep = (): void => {
      cancel?.()
      cancel = timers.after(backupStepMs, () => {
        child.off('message', awaitStep).kill('SIGKILL')
        reject(new Error(stalled))
      })
    }
    let says = ''
    child.stderr?.setEncoding('utf8').on('data', (more: string) => {
      if (says.length < maxSaid) says += more
    })
    child.on('message', awaitStep).on('error', reject)
    child.on('message', (message: 'step' | { readonly rotten: readonly string[] }) => {
      if (message !== 'step') onRotten(message.rotten)
    })
    child.on('close', (code, by) => {
      if (code === 0) resolve()
      else reject(new Error(says.trim() || `the process of the backup ended with ${code ?? by}`))
    })
    awaitStep()
  }).finally(() => cancel?.())
}
