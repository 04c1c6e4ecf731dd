import {
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import { makeFolder } from '../src/store/make-folder.ts'
import { CouldNotRun } from './could-not-run.ts'
import type { RunSummary } from './report/run-summary.ts'

/** Everything of one run lies in one folder; `latest` beside it points at the newest. */
export interface RunFolder {
  readonly path: string
  readonly history: string
  readonly summary: string
  readonly report: string
  /** One file per node, and their data directories under `nodes`. */
  readonly logs: string
  readonly nodes: string
}

/** Makes `<root>/<time>-<name>` and points `<root>/latest` at it. Throws CouldNotRun. */
export function createRunFolder(root: string, name: string, startedAt: Date): RunFolder {
  const time = startedAt.toISOString().slice(0, 19).replaceAll(':', '').replace('T', '-')
  const safe = name.replaceAll(/[^A-Za-z0-9._+-]+/g, '_').slice(0, 100)
  try {
    makeFolder(root)
    const path = firstFree(join(root, `${time}-${safe}`))
    const folder = makeRunFolder(path)
    // A rename replaces the old link in one step, so `latest` always leads somewhere.
    const fresh = join(root, `.latest-${process.pid}`)
    rmSync(fresh, { force: true })
    symlinkSync(basename(path), fresh)
    renameSync(fresh, join(root, 'latest'))
    return folder
  } catch (error) {
    throw new CouldNotRun(`${(error as Error).message}. Name another folder with --store`)
  }
}

/** A folder at `path` with what a cluster needs in it. */
export function makeRunFolder(path: string): RunFolder {
  const folder = runFolder(path)
  mkdirSync(folder.logs, { recursive: true })
  mkdirSync(folder.nodes, { recursive: true })
  return folder
}

export function runFolder(path: string): RunFolder {
  return {
    path,
    history: join(path, 'history.jsonl'),
    summary: join(path, 'run.json'),
    report: join(path, 'report.html'),
    logs: join(path, 'logs'),
    nodes: join(path, 'nodes'),
  }
}

/** Whether a run has left this folder before its verdict. */
export function hasNoVerdict(folder: string): boolean {
  const { logs, summary } = runFolder(folder)
  return existsSync(logs) && !existsSync(summary)
}

/** What nodes stored, and the notes about their disks, are hundreds of MiB; nobody looks for a fault in them when all was well. */
export function dropData({ path, nodes }: RunFolder): void {
  for (const bulk of [nodes, join(path, 'notes')]) rmSync(bulk, { recursive: true, force: true })
}

/** What the run in this folder says about itself. Undefined: it is no folder of a run. Throws CouldNotRun. */
export function readSummary(folder: string): RunSummary | undefined {
  const path = runFolder(folder).summary
  if (!existsSync(path)) return undefined
  const read = JSON.parse(readFileSync(path, 'utf8')) as Partial<RunSummary>
  if (!read.judgement || !read.versions || !read.config)
    throw new CouldNotRun(`${path} is no summary of a run`)
  return read as RunSummary
}

export function writeJson(path: string, value: unknown): void {
  writeFileSync(path, `${JSON.stringify(value, null, 2)}\n`)
}

/** Two runs may start in one second. */
function firstFree(path: string): string {
  for (let i = 1; ; i++) {
    const candidate = i === 1 ? path : `${path}-${i}`
    try {
      mkdirSync(candidate)
      return candidate
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
    }
  }
}
