import { execFileSync, spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { successivePorts } from '../../jepsen-lite/world/free-ports.ts'
import { LocalCluster } from '../../src/cli/cluster/local-cluster.ts'
import { packageFolder } from '../../src/node/version.ts'

/** Real processes: `up`, and the nodes that it starts. */
const program = join(packageFolder(), 'dist/src/cli/flotilla.cjs')
let dir: string
const children: Up[] = []

beforeEach(() => {
  dir = join(mkdtempSync(join(tmpdir(), 'flotilla-up-')), 'cluster')
})
afterEach(async () => {
  for (const up of children.splice(0)) {
    up.child.kill('SIGTERM')
    await up.ended
  }
  rmSync(join(dir, '..'), { recursive: true, maxRetries: 3 })
})

interface Announced {
  readonly nodes: readonly { name: string; pid: number; client: string; admin: string }[]
}

interface Up {
  readonly child: ChildProcess
  readonly ended: Promise<number | null>
  /** The line of JSON that tells that all are ready. */
  readonly ready: Promise<Announced>
  err(): string
}

/** Four ports for each of three nodes. */
const basePort = String(await successivePorts(12))

function up(...more: string[]): Up {
  const child = spawn(
    process.execPath,
    [program, 'up', '--dir', dir, '--json', '--base-port', basePort, ...more],
    {
      stdio: ['ignore', 'pipe', 'pipe'],
    },
  )
  let out = ''
  let err = ''
  const ended = new Promise<number | null>((resolve) => child.once('exit', (code) => resolve(code)))
  const ready = new Promise<Announced>((resolve, reject) => {
    child.stdout!.on('data', (part: Buffer) => {
      out += part.toString()
      if (out.endsWith('\n')) resolve(JSON.parse(out))
    })
    void ended.then((code) => reject(new Error(`ended with ${code}: ${err}`)))
  })
  ready.catch(() => {}) // for tests that do not wait for it
  child.stderr!.on('data', (part: Buffer) => (err += part.toString()))
  const it = { child, ended, ready, err: () => err }
  children.push(it)
  return it
}

async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  const end = Date.now() + 15_000
  while (!(await holds())) {
    if (Date.now() > end) throw new Error(`it did not come: ${what}`)
    await new Promise((resolve) => setTimeout(resolve, 30))
  }
}

const isReady = (admin: string) =>
  fetch(`http://${admin}/readyz`).then(
    (answer) => answer.ok,
    () => false,
  )

/** What a linter of Prometheus' text form would say. */
function metricComplaints(text: string): string[] {
  const types = new Map<string, string>()
  const wrong: string[] = []
  for (const line of text.split('\n')) {
    const [, name, type] = /^# TYPE (\S+) (\S+)$/.exec(line) ?? []
    if (name !== undefined && type !== undefined) {
      if (types.has(name)) wrong.push(`${name} twice`)
      if (type === 'counter' && !name.endsWith('_total'))
        wrong.push(`${name} is a counter without _total`)
      if (type === 'gauge' && name.endsWith('_total')) wrong.push(`${name} is a gauge with _total`)
      if (!/^flotilla_[a-z][a-z0-9_]*$/.test(name)) wrong.push(`${name} is no good name`)
      types.set(name, type)
      continue
    }
    if (line === '' || /^# HELP \S+ \S/.test(line)) continue
    const [, sample, value] = /^([a-z_0-9]+)(?:\{[^}]*\})? (\S+)$/.exec(line) ?? []
    const known =
      sample !== undefined &&
      (types.has(sample) || types.has(sample.replace(/_(bucket|sum|count)$/, '')))
    if (!known || !Number.isFinite(Number(value))) wrong.push(line)
  }
  return wrong
}

const isAlive = (pid: number) => {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

test(
  'up: three nodes are ready; one folder is for one up; a signal drains; the next start finds the same',
  { timeout: 60_000 },
  async () => {
    const first = up()
    const { nodes } = await first.ready
    expect(nodes.map((node) => node.name)).toEqual(['n1', 'n2', 'n3'])
    expect(await Promise.all(nodes.map((node) => isReady(node.admin)))).toEqual([true, true, true])
    for (const { pid } of nodes) {
      const environ = `/proc/${pid}/environ`
      if (existsSync(environ))
        expect(readFileSync(environ, 'latin1')).toContain('UV_THREADPOOL_SIZE=8')
    }

    const metrics = await (await fetch(`http://${nodes[0]!.admin}/metrics`)).text()
    expect(metricComplaints(metrics)).toEqual([])
    expect(metrics).toContain('flotilla_log_written_bytes_total')

    const second = up()
    expect(await second.ended).toBe(1)
    expect(second.err()).toContain(`process ${first.child.pid} runs the cluster`)
    expect(nodes.every((node) => isAlive(node.pid))).toBe(true)

    first.child.kill('SIGINT')
    expect(await first.ended).toBe(0)
    expect(nodes.some((node) => isAlive(node.pid))).toBe(false)

    const third = up()
    const again = await third.ready
    expect(again.nodes.map((node) => node.client)).toEqual(nodes.map((node) => node.client))
    expect(third.err()).toContain('known cluster of 3')
  },
)

test(
  'a node that dies is reported with the end of its log, unless it was killed; the others go on',
  { timeout: 60_000 },
  async () => {
    const it = up()
    const { nodes } = await it.ready
    process.kill(nodes[1]!.pid, 'SIGKILL')
    await until('a report', () => /n2 was ended by SIGKILL.*n2\.log/.test(it.err()))
    expect(it.err()).not.toContain('"msg":"')
    process.kill(nodes[2]!.pid, 'SIGVTALRM')
    await until('a log', () => /n3 was ended by SIGVTALRM[^]*"msg":"/.test(it.err()))
    expect(await isReady(nodes[1]!.admin)).toBe(false)
    expect(isAlive(nodes[0]!.pid)).toBe(true)
    it.child.kill('SIGTERM')
    expect(await it.ended).toBe(0)
  },
)

test(
  'nodes drain by themselves when up is gone, and leave no secret in their logs',
  { timeout: 60_000 },
  async () => {
    const it = up('--nodes', '1')
    const { nodes } = await it.ready
    process.kill(nodes[0]!.pid, 'SIGHUP') // a node without a terminal goes on
    it.child.kill('SIGHUP')
    await until('the end of the node', () => !isAlive(nodes[0]!.pid))
    const log = readFileSync(join(dir, 'n1.log'), 'utf8')
    expect(log).toContain('"why":"parent gone"')
    expect(log).toContain('"msg":"stopped"')
    const secret = readFileSync(join(dir, 'secret'))
    for (const form of ['base64', 'base64url', 'hex', 'latin1'] as const)
      expect(log).not.toContain(secret.toString(form))
  },
)

test('a second signal forces, and no node stays behind', { timeout: 60_000 }, async () => {
  const it = up('--nodes', '1')
  const { nodes } = await it.ready
  it.child.kill('SIGTERM')
  it.child.kill('SIGINT')
  expect([0, 1]).toContain(await it.ended) // one node drains quickly: both ends are right
  await until('the end of the node', () => !isAlive(nodes[0]!.pid))
  expect(existsSync(join(dir, 'up.pid'))).toBe(false)
})

test('a node without the others does not say that it is ready, and is asked why', async () => {
  const options = {
    dir,
    nodes: 3,
    basePort: Number(basePort),
    name: 'local',
    options: {},
    environment: process.env,
  }
  const cluster = await LocalCluster.open(options, { nodeReady() {}, nodeDied() {} })
  const node = cluster.nodes[0]!
  try {
    cluster.startNode(node)
    await until('its start', () => readFileSync(node.logFile, 'utf8').includes('"msg":"started"'))
    await expect(node.ready(200)).rejects.toThrow(/n1 is not ready: .*a minority/)
    const ready = node.ready(600_000)
    node.signal('SIGKILL')
    await expect(ready).rejects.toThrow('n1 ended while it started')
  } finally {
    await cluster.stop()
  }
})

test('a log that somebody has removed is no reason for up to end', async () => {
  const options = {
    dir,
    nodes: 1,
    basePort: Number(basePort),
    name: 'local',
    options: {},
    environment: {},
  }
  const { nodes } = await LocalCluster.open(options, { nodeReady() {}, nodeDied() {} })
  expect(nodes[0]!.logTail(3)).toMatch(/no such file.*n1\.log/)
})

test(
  'a node that was removed before the secret changed keeps no later start from being ready',
  { timeout: 90_000 },
  async () => {
    const flotilla = (...words: string[]) =>
      execFileSync(process.execPath, [program, ...words, '--dir', dir], { stdio: 'pipe' })
    const first = up()
    await first.ready
    flotilla('nodes', 'remove', 'n2')
    flotilla('secret', 'rotate')
    first.child.kill('SIGTERM')
    await first.ended

    const second = up()
    expect((await second.ready).nodes.map(({ name }) => name)).toEqual(['n1', 'n3'])
    expect(second.err()).toContain('n2 was removed from the cluster')
  },
)
