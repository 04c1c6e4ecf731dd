import { spawn, spawnSync } from 'node:child_process'
import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative, resolve } from 'node:path'

export const canTrace = spawnSync('strace', ['-f', '-o', '/dev/null', 'true']).status === 0

const traced = '/^(mkdir|open|rename|link|unlink|rmdir|fsync|fdatasync|write)'

/** A system call that has succeeded, and the lines of the trace in which it began and ended. */
interface Call {
  readonly name: string
  readonly text: string
  readonly began: number
  readonly ended: number
}

/** Node.js under strace, in a folder. It tells what a loss of power may take there at the moment when the process says something. */
export class Traced {
  readonly #root: string
  readonly #before: readonly string[]
  readonly #file = join(tmpdir(), `flotilla-trace-${randomUUID()}`)
  readonly #child: ChildProcessWithoutNullStreams
  readonly #closed: Promise<unknown>
  #output = ''
  #calls: readonly Call[] = []

  /** `root` has no symbolic links. What is in it now counts as synced. */
  constructor(root: string, words: readonly string[]) {
    this.#root = root
    this.#before = readdirSync(root, { recursive: true }).map((it) => join(root, String(it)))
    const options = ['-f', '--seccomp-bpf', '-y', '-s', '400', '-e', traced, '-o', this.#file]
    // Calls that the kernel makes for the process cannot be seen.
    const env = { ...process.env, UV_USE_IO_URING: '0' }
    this.#child = spawn('strace', [...options, process.execPath, ...words], { cwd: root, env })
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream.on('data', (part: Buffer) => (this.#output += String(part)))
    this.#closed = once(this.#child, 'close')
  }

  /** Ends its input, and waits for it. Throws if it has failed. */
  async end(): Promise<this> {
    this.#child.stdin.end()
    await this.#closed
    this.#calls = callsIn(readFileSync(this.#file, 'utf8'))
    rmSync(this.#file)
    if (this.#child.exitCode !== 0) throw new Error(this.#output)
    return this
  }

  /** Paths with a name or content that was not synced when the process began to write `said` to a socket or pipe. Call it after `end`. */
  unsyncedAt(said: string): string[] {
    const saying = this.#calls.find(
      ({ name, text }) =>
        name.startsWith('write') &&
        !/^\d+<\//.test(text) &&
        text.includes(said.replaceAll('"', '\\"')),
    )
    if (saying === undefined) throw new Error(`it has never said ${said}:\n${this.#output}`)
    const paths = new Paths(this.#root, this.#before)
    for (const call of this.#calls) if (call.ended < saying.began) paths.take(call)
    return paths.unsynced()
  }
}

/** In the order of their ends. strace writes a call in two lines if another thread comes in between. */
function callsIn(trace: string): Call[] {
  const calls: Call[] = []
  const unfinished = new Map<string, { start: string; began: number }>()
  for (const [ended, line] of trace.split('\n').entries()) {
    const [, thread = '', isResumed, rest = ''] =
      /^(\d+) +(<\.\.\. \w+ resumed>)?(.*)/.exec(line) ?? []
    if (rest.endsWith(' <unfinished ...>')) {
      unfinished.set(thread, { start: rest, began: ended })
      continue
    }
    const { start, began } = isResumed ? unfinished.get(thread)! : { start: '', began: ended }
    const [, name, text] = /^(\w+)\((.*)\) += \d\S*$/.exec(start + rest) ?? []
    if (name !== undefined && text !== undefined) calls.push({ name, text, began, ended })
  }
  return calls
}

/** The rules of POSIX: a name is on disk after a sync of its folder that began later, and content after such a sync of its file. */
class Paths {
  readonly #root: string
  /** For each path: the lines since which its name and its content wait for a sync. */
  readonly #all = new Map<string, { name?: number; content?: number }>()

  constructor(root: string, synced: readonly string[]) {
    this.#root = root
    for (const path of synced) this.#all.set(path, {})
  }

  take({ name, text, began, ended }: Call): void {
    const opened = /^\d+<(.*?)>/.exec(text)?.[1] ?? ''
    const named = [...text.matchAll(/"(.*?)"/g)].map((it) => resolve(this.#root, it[1]!))
    const [path = '', to = ''] = named
    if (name.startsWith('write')) Object.assign(this.#all.get(opened) ?? {}, { content: ended })
    else if (name.endsWith('sync')) this.#sync(opened, began)
    else if (name.startsWith('mkdir')) this.#all.set(path, { name: ended })
    else if (name.startsWith('open')) {
      if (text.includes('O_CREAT') && !this.#all.has(path)) this.#all.set(path, { name: ended })
    } else if (/^(rename|link)/.test(name)) {
      this.#all.set(to, { ...this.#all.get(path), name: ended })
      if (name.startsWith('rename')) this.#all.delete(path)
    } else this.#all.delete(path)
  }

  unsynced(): string[] {
    return [...this.#all]
      .filter(([path, waits]) => path.startsWith(`${this.#root}/`) && Object.keys(waits).length > 0)
      .map(([path]) => relative(this.#root, path))
      .sort()
  }

  #sync(synced: string, began: number): void {
    for (const [path, waits] of this.#all) {
      if (dirname(path) === synced && (waits.name ?? 0) < began) delete waits.name
      if (path === synced && (waits.content ?? 0) < began) delete waits.content
    }
  }
}
