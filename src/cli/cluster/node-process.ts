import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { closeSync, openSync, readSync, fstatSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { NodeSeed } from '../../config/cluster-file.ts'
import { withDeadline } from '../../node/lifecycle.ts'
import { packageFolder } from '../../node/version.ts'
import { environmentName } from '../../config/options.ts'
import { AdminClient } from './admin-client.ts'
import { reasonOf } from './find-cluster.ts'
import type { ClusterFolder, FolderOptions } from './cluster-folder.ts'
import { listenersAt } from './other-ports.ts'
import type { OtherListeners } from './other-ports.ts'

export interface Exit {
  readonly code: number | null
  readonly signal: string | null
}

/** The program with which `serve` is started. */
export const ownProgram = join(packageFolder(), 'dist/src/cli/flotilla.cjs')

/** Where a node says that it is ready. To ask it again and again would slow its start. */
const readyFd = 3
const tailBytes = 4_096

/** One node of a cluster on this machine. `serve` runs it in a process of its own. */
export class NodeProcess {
  readonly seed: NodeSeed
  readonly admin: AdminClient
  readonly logFile: string
  /** Where clients of other protocols connect. */
  readonly listeners: OtherListeners
  /** Processes that take its clients. 0: as its options say. */
  readonly edges: number
  readonly #folder: ClusterFolder
  readonly #environment: FolderOptions['environment']
  readonly #pidFile: string
  #child: ChildProcess | undefined
  /** Resolves when the latest process has become ready, or has ended. */
  #started: Promise<void> = Promise.resolve()
  #exit: Promise<Exit> = Promise.resolve({ code: 0, signal: null })

  /** `place`: among the nodes, from 0. */
  constructor(
    folder: ClusterFolder,
    environment: FolderOptions['environment'],
    seed: NodeSeed,
    place: number,
    edges = 0,
  ) {
    this.seed = seed
    this.listeners = listenersAt(place, folder.listeners)
    this.admin = new AdminClient(seed.admin)
    this.logFile = join(folder.dir, `${seed.name}.log`)
    this.#folder = folder
    this.#environment = environment
    this.edges = edges
    this.#pidFile = join(folder.dir, `${seed.name}.pid`)
  }

  get pid(): number | undefined {
    return this.#child?.pid
  }

  get alive(): boolean {
    return this.#child !== undefined
  }

  /** Resolves when the process has ended, for whatever reason. */
  get exit(): Promise<Exit> {
    return this.#exit
  }

  /**
   * Starts the process. It has a process group of its own, so that Ctrl-C in a terminal reaches
   * only this process, which then tells it to drain. It also drains by itself when this process is
   * gone.
   */
  start(): void {
    const log = openSync(this.logFile, 'a')
    const child = spawn(
      process.execPath,
      [
        ...process.execArgv,
        ownProgram,
        'serve',
        ...this.#which(),
        '--until-stdin-ends',
        `--ready-fd=${readyFd}`,
      ],
      {
        stdio: ['pipe', log, log, 'pipe'],
        detached: true,
        env: { UV_THREADPOOL_SIZE: '8', ...this.#environment, ...environmentOf(this.listeners) },
      },
    )
    closeSync(log)
    child.stdin?.on('error', () => {}) // the process died; its exit says more
    this.#child = child
    if (child.pid !== undefined) writeFileSync(this.#pidFile, `${child.pid}\n`)
    this.#exit = new Promise((resolve) => {
      const gone = (code: number | null, signal: string | null) => {
        this.#child = undefined
        rmSync(this.#pidFile, { force: true })
        resolve({ code, signal })
      }
      child.once('exit', gone)
      child.once('error', () => gone(null, null))
    })
    const said = new Promise((resolve) => child.stdio?.[readyFd]?.once('data', resolve))
    this.#started = Promise.race([said, this.#exit]).then(() => undefined)
  }

  #which(): string[] {
    const { seed } = this
    const edges = this.edges === 0 ? [] : ['--edges', String(this.edges)]
    if (this.#folder.joined.includes(seed)) return ['--data', seed.data, ...edges]
    return ['--config', this.#folder.file, '--node', seed.name, ...edges]
  }

  signal(name: 'SIGTERM' | 'SIGKILL'): void {
    this.#child?.kill(name)
  }

  /**
   * Waits until the node is ready. Rejects with its reasons when time is up or the process has
   * ended.
   */
  async ready(timeoutMs: number): Promise<void> {
    const isLate = await withDeadline({ deadlineMs: timeoutMs, run: () => this.#started }).then(
      () => false,
      () => true,
    )
    if (!this.alive) throw new Error(`${this.seed.name} ended while it started`)
    if (!isLate) return
    const { ready, reasons } = await this.admin
      .ready()
      .catch((error: unknown) => ({ ready: false, reasons: [reasonOf(error)] }))
    if (!ready) throw new Error(`${this.seed.name} is not ready: ${reasons.join(', ')}`)
  }

  /** The last lines that the node wrote, or why they cannot be had. */
  logTail(lines: number): string {
    let file: number
    try {
      file = openSync(this.logFile, 'r')
    } catch (error) {
      return String(error)
    }
    try {
      const { size } = fstatSync(file)
      const buffer = Buffer.alloc(Math.min(size, tailBytes))
      readSync(file, buffer, 0, buffer.length, size - buffer.length)
      return buffer.toString().trimEnd().split('\n').slice(-lines).join('\n')
    } finally {
      closeSync(file)
    }
  }
}

function environmentOf(listeners: OtherListeners): Record<string, string> {
  const used = Object.entries(listeners).filter(([, list]) => list.length > 0)
  return Object.fromEntries(used.map(([name, list]) => [environmentName(name), list.join()]))
}
