import { mkdtempSync, rmSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { BenchTarget } from '../cluster/bench-target.ts'
import { startSmallServer } from '../cluster/small-server.ts'
import { residentKb } from '../cluster/process-usage.ts'
import { printTable, say } from '../../src/cli/output.ts'
import { measurement, number, showRow, value } from '../measurement.ts'
import { transfer } from '../files/curl.ts'
import { startNginx } from '../files/nginx.ts'
import type { Nginx } from '../files/nginx.ts'
import { BenchUsers } from '../load/bench-users.ts'
import { SteadyPublisher } from '../load/steady-publisher.ts'
import { BenchSession } from '../load/bench-session.ts'
import { Latencies, median, rounded } from '../load/latencies.ts'

interface FilesSettings {
  /** Of the file whose rates are measured, and of the one that passes while somebody writes. */
  readonly mib: number
  readonly largeMib: number
  readonly runs: number
  /** How often quiet and upload take turns. */
  readonly turns: number
  /** Folder of the files that are sent, and of what nginx serves. */
  readonly tmp: string | undefined
}

/** Medians, MB/s. */
interface Rates {
  readonly up: number
  readonly down: number
}

interface FilesResult {
  readonly rates: {
    readonly flotilla: Rates
    /** Missing: it is not installed. */
    readonly nginx?: Rates
    /** The least that Node can do: see plain-node.ts. */
    readonly plainNode: Rates
  }
  /** Of what users on all nodes publish, alone, and while the large file is uploaded: medians of the turns. */
  readonly quietP99Ms: number | null
  readonly busyP99Ms: number | null
  readonly timesQuiet: number | null
  readonly largeUploadMbPerS: number | null
  /** By node: how much its resident memory grew during an upload, at most. */
  readonly grownMib: readonly (number | null)[]
  readonly clean: boolean
}

/** Each server with its rates, and what they are of nginx's. */
function rowsOf(rates: FilesResult['rates']): (string | number)[][] {
  const of = (one: number, all: number | undefined): string =>
    all === undefined ? '' : (one / all).toFixed(2)
  return Object.entries(rates).map(([name, { up, down }]) => {
    return [name, up, of(up, rates.nginx?.up), down, of(down, rates.nginx?.down)]
  })
}

const kibPerMib = 1024
const publishesPerSecond = 100
const quietMs = 4_000
/** What the last upload has left behind is done after this, ms. */
const restMs = 1_000

/**
 * Files through the cluster, three copies on disk, and through nginx, one copy that is not synced; and what a large upload
 * costs the nodes, and somebody who writes meanwhile.
 */
async function benchFiles(target: BenchTarget, settings: FilesSettings): Promise<FilesResult> {
  const dir = mkdtempSync(join(settings.tmp ?? tmpdir(), 'flotilla-files-'))
  const nginx = await startNginx(dir)
  if (nginx === undefined) say('nginx is not installed (Debian: apt-get install nginx-light)')
  try {
    const who = await signUp(target)
    const rates = await measureRates({ target, settings, dir, who }, nginx)
    rmSync(join(dir, 'www'), { recursive: true, force: true }) // or the kernel writes it while something is measured
    return { rates, ...(await measureCost({ target, settings, dir, who })), clean: true }
  } finally {
    await nginx?.close()
    rmSync(dir, { recursive: true, force: true })
  }
}

interface Work {
  readonly target: BenchTarget
  readonly settings: FilesSettings
  readonly dir: string
  /** Arguments of curl that say who asks. */
  readonly who: readonly string[]
}

/** Sends the file and fetches it back. */
interface Way {
  readonly name: keyof FilesResult['rates']
  up(run: number): Promise<number>
  down(run: number): Promise<number>
}

async function measureRates(
  { target, settings, dir, who }: Work,
  nginx: Nginx | undefined,
): Promise<FilesResult['rates']> {
  const file = await randomFile(dir, settings.mib)
  const plain = await startSmallServer('files/plain-node.js', [file, dir])
  const ways = [flotillaWay(target, who, file)]
  if (nginx !== undefined) ways.push(putAndGet('nginx', nginx.url, file))
  ways.push(putAndGet('plainNode', `http://${plain.address}`, file))
  const found = ways.map(({ name }) => ({ name, up: [] as number[], down: [] as number[] }))
  try {
    // At first each node serves one file that does not count, because its code is still being compiled.
    for (let run = -target.urls.length; run < settings.runs; run++) {
      const line: string[] = []
      for (const [i, way] of ways.entries()) {
        const [up, down] = [await way.up(run), await way.down(run)]
        line.push(`${way.name} up ${Math.round(up)}, down ${Math.round(down)}`)
        if (run < 0) continue
        found[i]?.up.push(up)
        found[i]?.down.push(down)
      }
      say(`  ${run < 0 ? 'to warm up' : `run ${run + 1}`}, MB/s: ${line.join('; ')}`)
    }
  } finally {
    plain.close()
  }
  const rates = found.map(({ name, up, down }) => {
    return [name, { up: Math.round(median(up)), down: Math.round(median(down)) }]
  })
  return Object.fromEntries(rates) as FilesResult['rates']
}

/** Each run fetches the file from another node. */
function flotillaWay(target: BenchTarget, who: readonly string[], file: string): Way {
  let path = ''
  return {
    name: 'flotilla',
    up: async () => {
      const sent = await transfer([...who, '-F', `file=@${file}`, at(target, 0, '/v0/file/u/')])
      const { ctrl } = JSON.parse(sent.body) as { ctrl: { params: { url: string } } }
      path = ctrl.params.url
      return sent.rate
    },
    down: async (run) => {
      const node = run + target.urls.length
      return (await transfer([...who, '-o', '/dev/null', at(target, node, path)])).rate
    },
  }
}

function putAndGet(name: Way['name'], url: string, file: string): Way {
  const path = `${url}/sent`
  return {
    name,
    up: async () => (await transfer(['-T', file, path])).rate,
    down: async () => (await transfer(['-o', '/dev/null', path])).rate,
  }
}

/**
 * The machine becomes faster and slower, and other programs hold up its disk now and then, so quiet parts and uploads take turns, and medians count.
 */
async function measureCost({ target, settings, dir, who }: Work) {
  const file = await randomFile(dir, settings.largeMib)
  const users = new BenchUsers(target.urls, target.urls.length)
  const publishers = await Promise.all(
    target.urls.map((_, node) => SteadyPublisher.start(users, publishesPerSecond, node)),
  )
  const p99 = (): number =>
    Latencies.together(publishers.map((publisher) => publisher.take())).quantile(0.99)
  const quietPart = async (): Promise<number> => {
    await pause(restMs)
    p99()
    await pause(quietMs)
    return p99()
  }
  const growth = new Growth(target.pids())
  const quiet = [await quietPart()]
  const busy: number[] = []
  const rates: number[] = []
  for (let turn = 0; turn < settings.turns; turn++) {
    const stop = growth.watch()
    const { rate } = await transfer([...who, '-F', `file=@${file}`, at(target, 0, '/v0/file/u/')])
    stop()
    busy.push(p99())
    rates.push(rate)
    quiet.push(await quietPart())
    const ms = [quiet[turn], busy[turn], quiet[turn + 1]].map((one) => one?.toFixed(1)).join(', ')
    say(
      `  ${settings.largeMib} MiB at ${rate.toFixed(0)} MB/s; p99 before, meanwhile, after: ${ms} ms`,
    )
  }
  await Promise.all(publishers.map((it) => it.stop()))
  return {
    quietP99Ms: rounded(median(quiet)),
    busyP99Ms: rounded(median(busy)),
    timesQuiet: rounded(median(busy) / median(quiet)),
    largeUploadMbPerS: rounded(median(rates), 0),
    grownMib: growth.mib,
  }
}

/** How much the resident memory of processes grows while it is watched, at most. */
class Growth {
  readonly #pids: readonly number[]
  readonly #kib: number[]

  constructor(pids: readonly number[]) {
    this.#pids = pids
    this.#kib = pids.map(() => 0)
  }

  /** Call the result to stop. */
  watch(): () => void {
    const before = this.#pids.map((pid) => residentKb([pid]))
    const timer = setInterval(() => {
      for (const [i, pid] of this.#pids.entries()) {
        this.#kib[i] = Math.max(this.#kib[i]!, residentKb([pid]) - before[i]!)
      }
    }, 20)
    return () => clearInterval(timer)
  }

  get mib(): (number | null)[] {
    return this.#kib.map((kib) => rounded(kib / kibPerMib, 0))
  }
}

async function signUp({ urls, apiKey }: BenchTarget): Promise<string[]> {
  const session = await BenchSession.open(urls[0]!)
  const secret = Buffer.from(`files${Date.now().toString(36)}:secret-1`).toString('base64')
  const account = `"scheme":"basic","secret":"${secret}","login":true`
  const reply = await session.ask((id) => `{"acc":{"id":"${id}","user":"new${id}",${account}}}`)
  session.close()
  const { token } = reply.params as { token: string }
  return ['-H', `X-Tinode-APIKey: ${apiKey}`, '-H', `X-Tinode-Auth: Token ${token}`]
}

function at({ urls }: BenchTarget, node: number, path: string): string {
  return `http://${new URL(urls[node % urls.length]!).host}${path}`
}

/** On disk, so that the kernel does not write it while something is measured. */
async function randomFile(dir: string, mib: number): Promise<string> {
  const path = join(dir, `${mib}.bin`)
  const handle = await open(path, 'w')
  const block = crypto.getRandomValues(new Uint8Array(65_536))
  for (let i = 0; i < mib * 16; i++) {
    block[0] = i
    block[1] = i >> 8
    await handle.write(block)
  }
  await handle.sync()
  await handle.close()
  return path
}

export const filesCommand = measurement(
  'files',
  'uploads and downloads beside nginx, and what a large file costs the nodes and other users',
  (y) =>
    y
      .option('mib', number(256, 'size of the file whose rates are measured'))
      .option('large-mib', number(1_024, 'size of the file that passes while somebody writes'))
      .option('runs', number(3, 'transfers; the median counts'))
      .option('turns', number(3, 'uploads of the large file, each between quiet parts')),
  async (target, argv) => {
    const settings = {
      mib: value(argv, 'mib'),
      largeMib: value(argv, 'large-mib'),
      runs: value(argv, 'runs'),
      turns: value(argv, 'turns'),
      tmp: argv['tmp'] as string | undefined,
    }
    const result = await benchFiles(target, settings)
    const { rates, grownMib, ...figures } = result
    return {
      result,
      clean: result.clean,
      show: () => {
        printTable(['', 'up MB/s', '× nginx', 'down MB/s', '× nginx'], rowsOf(rates))
        showRow({ ...figures, grownMib: grownMib.join(', ') })
      },
    }
  },
  () => ({ options: { 'max-file-size': 65_536 * 1024 * 1024, 'file-quota-per-user': 0 } }),
)
