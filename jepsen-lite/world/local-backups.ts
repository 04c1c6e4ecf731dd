import { execFile } from 'node:child_process'
import { ChangeRefused } from './world.ts'
import type { World, WorldBackups } from './world.ts'

export interface LocalBackupsOptions {
  readonly program: string
  readonly secretFile: string
  /** Where the backups lie. */
  readonly place: string
  /** Admin addresses of the cluster, those that serve first. */
  admins(): Promise<readonly string[]>
  /** An empty cluster that was started, and its admin address. */
  newCluster(): Promise<{ readonly world: World; readonly admin: string }>
}

const commandDeadlineMs = 60_000

/** Takes and restores backups with the command line of the server, as a person would. */
export class LocalBackups implements WorldBackups {
  readonly #options: LocalBackupsOptions

  constructor(options: LocalBackupsOptions) {
    this.#options = options
  }

  async create(): Promise<string> {
    const [admin] = await this.#options.admins()
    if (admin === undefined) throw new ChangeRefused('backup create: no node answers')
    const told = await this.#run(['create', this.#options.place, '--json'], admin)
    return (JSON.parse(told) as { id: string }).id
  }

  async restore(id: string): Promise<World> {
    const { world, admin } = await this.#options.newCluster()
    try {
      await this.#run(['restore', this.#options.place, id], admin)
      return world
    } catch (error) {
      await world.stop()
      throw error
    }
  }

  #run(command: readonly string[], admin: string): Promise<string> {
    const { program, secretFile } = this.#options
    const where = ['--admin', admin, '--secret-file', secretFile]
    return new Promise((resolve, reject) => {
      execFile(
        process.execPath,
        [program, 'backup', ...command, ...where],
        { timeout: commandDeadlineMs },
        (error, told, complaint) => {
          const says = complaint.trim().split('\n').at(-1) ?? ''
          if (error) reject(new ChangeRefused(`backup ${command[0]}: ${says || error.message}`))
          else resolve(told)
        },
      )
    })
  }
}
