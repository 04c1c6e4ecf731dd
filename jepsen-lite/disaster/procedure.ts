import { execFile } from 'node:child_process'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import type { HistoryWriter } from '../history.ts'
import type { RunFolder } from '../store.ts'
import { groupName } from '../world/admin-view.ts'
import type { DataFolder } from './data-folder.ts'

export interface ProcedureOptions {
  readonly program: string
  readonly history: HistoryWriter
  readonly folder: RunFolder
  /** Those that are left, of stopped nodes. */
  readonly left: readonly DataFolder[]
}

/** How a command has ended. */
interface Ended {
  /** Null: by a signal. */
  readonly code: number | null
  readonly printed: string
  readonly said: string
}

/** Of `backup rescue --json`, what is read here. Older servers do not know all lists. */
interface RescueReport {
  readonly users: number
  readonly topics: number
  readonly messages: number
  readonly files: number
  readonly missingFiles: number
  readonly missingPartitions?: readonly number[]
  readonly outdatedPartitions?: readonly number[]
  readonly doubtfulPartitions?: readonly number[]
}

/** Above: the command is killed, and has failed. */
const commandDeadlineMs = 60_000

/**
 * The commands that docs/operating/lost-majority.md tells an operator, and the cures that they name. Each is an
 * operation of the history, and `logs/operator.log` has all that it printed.
 */
export class Procedure {
  readonly #options: ProcedureOptions

  constructor(options: ProcedureOptions) {
    this.#options = options
  }

  /** False: there is no backup to restore. It is made twice, for the first time must have taken nothing away. */
  async rescue(): Promise<boolean> {
    const { folder, left } = this.#options
    const data = left.flatMap(({ path }) => ['--data', path])
    const into = (place: string, ...more: string[]): Promise<Ended> => {
      const words = ['backup', 'rescue', join(folder.path, place), ...data, '--json', ...more]
      return this.#withCure(() => this.#run('rescue', words, rescued))
    }
    const first = await into('rescued')
    const more = first.code !== 0 && first.said.includes('--incomplete') ? ['--incomplete'] : []
    const { code } = more.length > 0 ? await into('rescued', ...more) : first
    if (code === 0) await into('rescued-again', ...more)
    return code === 0
  }

  /** Into the new cluster of that folder. */
  async restore(into: RunFolder): Promise<boolean> {
    const place = join(this.#options.folder.path, 'rescued')
    const words = ['backup', 'restore', place, '--config', join(into.path, 'cluster.json')]
    return (await this.#run('restore', words)).code === 0
  }

  async acceptLoss(node: string): Promise<boolean> {
    const config = join(this.#options.folder.path, 'cluster.json')
    const words = ['accept-loss', '--config', config, '--node', node, '--yes']
    return (await this.#withCure(() => this.#run('accept-loss', words))).code === 0
  }

  async #withCure(command: () => Promise<Ended>): Promise<Ended> {
    const ended = await command()
    if (ended.code === 0 || !ended.said.includes('CURRENT; write it anew')) return ended
    for (const folder of this.#options.left) folder.writeCurrent()
    this.#log('# the files CURRENT are written anew\n')
    return command()
  }

  async #run(f: string, words: string[], read?: (printed: string) => object): Promise<Ended> {
    const { program, history } = this.#options
    const at = { process: 'operator', f }
    history.record({ ...at, type: 'invoke', value: { words } })
    const ended = await run([program, ...words])
    const { code, printed, said } = ended
    this.#log(`$ flotilla ${words.join(' ')}\n${said}${printed}# exit code ${code}\n`)
    const error = said.slice(Math.max(0, said.lastIndexOf('flotilla: '))).trim()
    if (code === 0) history.record({ ...at, type: 'ok', value: read?.(printed) ?? {} })
    else history.record({ ...at, type: 'fail', value: { code }, error })
    return ended
  }

  #log(text: string): void {
    appendFileSync(join(this.#options.folder.logs, 'operator.log'), text)
  }
}

function rescued(printed: string): object {
  const report = JSON.parse(printed) as RescueReport
  const { missingPartitions = [], outdatedPartitions = [], doubtfulPartitions = [] } = report
  return {
    has: `${report.users} users, ${report.topics} topics, ${report.messages} messages, ${report.files} files`,
    missingFiles: report.missingFiles,
    lacking: [...missingPartitions, ...outdatedPartitions].map(groupName),
    doubtful: doubtfulPartitions.map(groupName),
  }
}

function run(words: readonly string[]): Promise<Ended> {
  return new Promise((resolve) => {
    const options = { timeout: commandDeadlineMs, killSignal: 'SIGKILL' } as const
    const child = execFile(process.execPath, words, options, (_, printed, said) =>
      resolve({ code: child.exitCode, printed, said }),
    )
  })
}
