import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { remarkOn } from '../../src/cli/commands/ring.ts'
import { exitCodes } from '../../src/cli/exit-codes.ts'
import { openAdminHttp } from '../../src/admin/admin-http.ts'
import type { AdminHttp } from '../../src/admin/admin-http.ts'
import type { NodeStatus } from '../../src/admin/facts.ts'
import type { MemberVitals, Vitals } from '../../src/admin/vitals.ts'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import { readMembership, writeMembership } from '../../src/config/membership.ts'
import { createSecretFile } from '../../src/config/secrets.ts'
import type { NodeIndex } from '../../src/ids/node-index.ts'
import { packageFolder } from '../../src/node/version.ts'
import { fakeFacts, idleAdministration } from '../admin/fake-facts.ts'

/** The program as it is built: `npm test` builds first. */
const program = join(packageFolder(), 'dist/src/cli/flotilla.cjs')
const dir = mkdtempSync(join(tmpdir(), 'flotilla-cli-'))
let admin: AdminHttp
let broken: Server
let joined: readonly MemberVitals[] = []
let members: NodeStatus['members'] = []
const state = { readiness: { ready: true, reasons: [] as readonly string[] }, drains: 0 }

beforeAll(async () => {
  expect(existsSync(program), 'built by npm run build').toBe(true)
  const usual = fakeFacts(state)
  const facts = {
    ...usual,
    status: () => ({ ...usual.status(), members }),
    vitals: async () => ({ nodes: joined }),
  }
  admin = await openAdminHttp({
    listen: '127.0.0.1:0',
    token: () => 't',
    clusterName: 'c',
    facts: () => facts,
    administration: () => idleAdministration,
    people: () => undefined,
    backups: () => undefined,
    metrics: new MetricRegistry({}),
  })
  broken = createServer((_request, answer) => answer.writeHead(500).end('{"error":"ill"}'))
  await new Promise<void>((resolve) => broken.listen(0, '127.0.0.1', resolve))
})
afterAll(async () => {
  await admin.close()
  broken.close()
  rmSync(dir, { recursive: true })
})

interface Ended {
  code: number
  out: string
  err: string
}

function flotilla(args: readonly string[], env: Record<string, string> = {}): Promise<Ended> {
  return new Promise((resolve) => {
    execFile(
      process.execPath,
      [program, ...args],
      { cwd: dir, env: { ...process.env, ...env } },
      (error, out, err) => resolve({ code: error === null ? 0 : Number(error.code), out, err }),
    )
  })
}

const three = join(packageFolder(), 'cluster-config/three-nodes.json')

test.for([
  ['status'],
  ['ring'],
  ['topic', 'locate', 'grpAQAAAAAAAAA'],
  ['config', 'print', '--config', three],
  ['config', 'check', '--config', three],
  ['config', 'schema'],
] as const)('%j prints facts as JSON', async (args) => {
  const where = args[0] === 'config' ? [] : ['--admin', admin.address]
  const json = args[1] === 'schema' ? [] : ['--json']
  const ended = await flotilla([...args, ...where, ...json])
  expect(ended).toMatchObject({ code: 0, err: '' })
  expect(JSON.parse(ended.out)).toBeTypeOf('object')
})

test.for([
  ['status', 'n1'],
  ['ring', 'table abc'],
  ['topic locate chnAQAAAAAAAAA', 'n2'],
] as const)('%s prints a table', async ([line, part]) => {
  const ended = await flotilla([...line.split(' '), '--admin', admin.address])
  expect(ended.code).toBe(0)
  expect(ended.out).toContain(part)
})

test('ring says why another node leads than the preferred one', () => {
  const partition = { partition: 1, replicas: ['n1', 'n2'], preferred: 'n1', term: 2 }
  const remark = (actual: string | null, ...answering: string[]) =>
    remarkOn({ ...partition, actual }, new Set(answering))
  expect(remark('n1', 'n1', 'n2')).toBe('')
  expect(remark('n2', 'n1', 'n2')).toBe('lent')
  expect(remark('n2', 'n2')).toBe('n1 does not answer')
  expect(remark(null, 'n2')).toBe('no owner known')
})

test('whoever takes low priority takes it for the threads that compress, too, though one ends', async () => {
  const code = `
    const { getPriority } = require('node:os')
    const { readFile, readdirSync } = require('node:fs')
    readFile(process.execPath, async () => { // now there are threads for files
      const ended = String(2 ** 22 + 1) // Linux gives no thread this number
      require('node:fs').readdirSync = (path) => [ended, ...readdirSync(path)]
      require('node:module').syncBuiltinESMExports()
      const { takeLowPriority } = await import(process.argv[1])
      takeLowPriority()
      const threads = readdirSync('/proc/self/task').map(Number)
      console.log(JSON.stringify(threads.map((thread) => getPriority(thread))))
    })`
  const own = join(packageFolder(), 'dist/src/cli/low-priority.js')
  const { stdout } = await promisify(execFile)(process.execPath, ['-e', code, own])
  const priorities = JSON.parse(stdout) as number[]
  expect(priorities.length).toBeGreaterThan(1)
  expect(new Set(priorities)).toEqual(new Set([constants.priority.PRIORITY_LOW]))
})

test('a command goes on to its own end when nobody reads its remarks', async () => {
  const child = spawn(process.execPath, [program, 'top', '--admin', '127.0.0.1:1'])
  child.stderr.destroy()
  expect(await once(child, 'exit')).toEqual([exitCodes.unreachable.code, null])
})

test('top says at once whom it asks, and then what they do', async () => {
  const ended = await flotilla(['top', '--admin', admin.address])
  expect(ended).toMatchObject({ code: 0, err: `asking ${admin.address} …\n` })
  expect(ended.out).toContain('messages stored a second')
})

describe('exit codes', () => {
  test.for([
    [[], 'usage'],
    [['fly'], 'usage'],
    [['status', '--colour'], 'usage'],
    [['serve'], 'usage'],
    [['up', '--nodes', '99'], 'usage'],
    [['profile', '--seconds', 'abc'], 'usage'],
    [['topic', 'locate', 'lunch'], 'usage'],
    [['admin', 'audit', '--month', 'december'], 'usage'],
    [['status'], 'unreachable'],
    [['status', '--admin', '127.0.0.1:1'], 'unreachable'],
    [['ring', '--admin', '127.0.0.1:1'], 'unreachable'],
    [['topic', 'locate', 'grpAQAAAAAAAAA', '--admin', '127.0.0.1:1'], 'unreachable'],
    [['config', 'check', '--config', 'nowhere.json'], 'config'],
    [['config', 'check', '--config', three, '--tick-ms', '1'], 'config'],
    [['serve', '--config', three], 'config'],
    [['serve', '--config', three, '--node', 'n9'], 'config'],
    [['hooks', 'replay', '--since', '5'], 'usage'],
    [['key', 'new'], 'usage'],
    [['config', 'check', '--config', three, '--sign-up', 'closed', '--sign-up', 'closed'], 'usage'],
    [['import', 'nowhere.zip', '--dry-run=yes'], 'usage'],
    [['app', 'new', '--scope'], 'usage'],
    [['app', 'new', '--note', 'a'.repeat(201)], 'usage'],
    [['invite', 'new', '--note', 'a'.repeat(201)], 'usage'],
    [['serve', '--config', three, '--listen-admin', '127.0.0.1:1'], 'usage'],
    [['backup', 'list', 'nowhere'], 'failed'],
    [['backup', 'rescue', 'saved', '--data', 'mistyped'], 'usage'],
  ] as const)('%j ends as %s', async ([args, exit]) => {
    const ended = await flotilla(args)
    expect(ended).toMatchObject({ code: exitCodes[exit].code, out: '' })
    expect(ended.err).not.toBe('')
    expect(ended.err).not.toContain('    at ') // no stack for what a person can cure
  })

  test.for([
    ['nodes remove', 'Something is missing.', 'flotilla nodes remove <name>'],
    ['config print', 'Say --config.', 'flotilla config print'],
    ['status --colour', 'Unknown argument: colour', 'flotilla status'],
    ['status --admin', 'A value is missing behind --admin.', 'flotilla status'],
    ['statsu', 'Did you mean status?', 'flotilla <command>'],
    ['--json status', 'Options stand behind the command.', 'flotilla <command>'],
  ] as const)('%s: what is wrong is not lost above a long help', async ([line, says, usage]) => {
    const { err } = await flotilla(line.split(' '))
    const command = usage.replace(/ <.*/, '')
    expect(err).toBe(`flotilla: ${says}\nUsage: ${usage}\nMore: ${command} --help\n`)
  })

  test('who has not said what to do sees the choices', async () => {
    const { err } = await flotilla(['token'])
    expect(err).toContain('flotilla token revoke')
    expect(err).toMatch(/\nflotilla: Say which command.\n$/)
  })

  test('JSON that is longer than a pipe is whole, also if the cluster is not well', async () => {
    state.readiness = { ready: false, reasons: ['behind '.repeat(100_000)] }
    const { code, out } = await flotilla(['status', '--admin', admin.address, '--json'])
    state.readiness = { ready: true, reasons: [] }
    expect(code).toBe(exitCodes.unhealthy.code)
    expect(JSON.parse(out).nodes).toHaveLength(1)
  })

  test('a node that is not ready, or ill', async () => {
    state.readiness = { ready: false, reasons: ['group 3 is behind'] }
    const unready = await flotilla(['status', '--admin', admin.address])
    state.readiness = { ready: true, reasons: [] }
    expect(unready.code).toBe(exitCodes.unhealthy.code)
    expect(unready.out).toContain('group 3 is behind')
    joined = [{ index: 4 as NodeIndex, name: 'joined-later', vitals: null }]
    const unknown = await flotilla(['status', '--admin', admin.address])
    joined = []
    expect(unknown.code).toBe(exitCodes.unhealthy.code)
    expect(unknown.out).toContain('joined-later: does not answer')
    const { port } = broken.address() as AddressInfo
    expect(await flotilla(['ring', '--admin', `127.0.0.1:${port}`])).toMatchObject({
      code: exitCodes.unreachable.code,
      err: expect.stringContaining('ill'),
    })
  })
})

test('clock compares the members of now, and not those of the file', async () => {
  const file = join(dir, 'clocks.json')
  const [first, second] = JSON.parse(readFileSync(three, 'utf8')).nodes
  const nodes = [{ ...first, admin: admin.address }, second] // the second was removed
  writeFileSync(file, JSON.stringify({ cluster: { name: 'c' }, nodes }))
  const wrong = { clockAheadMs: 3_600_000 } as Vitals
  joined = [
    { index: 1 as NodeIndex, name: first.name, vitals: null },
    { index: 4 as NodeIndex, name: 'joined-later', vitals: wrong },
  ]
  members = [{ name: second.name, state: 'gone' } as NodeStatus['members'][number]]
  const { code, out, err } = await flotilla(['clock', '--config', file])
  joined = []
  members = []
  expect(code).toBe(exitCodes.unhealthy.code)
  expect(out).toMatch(/joined-later .* 1 h ahead/)
  expect(out).not.toContain(second.name)
  expect(err).toContain('the clock of joined-later is not followed')
})

test('serve --explain prints both plans and starts nothing', async () => {
  const ended = await flotilla(['serve', '--config', three, '--node', 'n1', '--explain'])
  expect(ended.code).toBe(0)
  const steps = ended.out.split('\n').map((line) => line.split(' ')[0])
  expect(
    steps.filter((step) => ['data', 'secret', 'admin', 'node', 'drain'].includes(step!)),
  ).toEqual(['data', 'secret', 'admin', 'node', 'drain', 'node', 'admin'])
})

/** The data folder of a node that has joined, and whose admin address is taken. */
function joinedFolder(): string {
  const data = mkdtempSync(join(dir, 'joined-'))
  const places = { client: '127.0.0.1:1', peer: '127.0.0.1:2', admin: admin.address }
  const cluster = { name: 'c', partitions: 1, replicationFactor: 1, virtualNodes: 1 }
  createSecretFile(join(data, 'secret'))
  writeMembership(data, {
    format: 1,
    clusterId: 'c1',
    index: 4,
    cluster: { ...cluster, profile: 'development' },
    self: { name: 'n4', zone: 'east', ...places },
    members: [],
    options: {},
  })
  return data
}

test('an address that a node has not started with is not remembered', async () => {
  const data = joinedFolder()
  const before = readMembership(data)
  const moved = ['serve', '--data', data, '--peer', '127.0.0.1:3']
  expect((await flotilla([...moved, '--explain'])).out).toContain('peer 127.0.0.1:3')
  expect((await flotilla(moved)).err).toContain('EADDRINUSE')
  expect(readMembership(data)).toEqual(before)
})

test('a node that has joined takes no other name or zone', async () => {
  const explain = ['serve', '--data', joinedFolder(), '--explain']
  expect((await flotilla([...explain, '--name', 'n4', '--zone', 'east'])).code).toBe(0)
  for (const flag of ['--name', '--zone']) {
    expect(await flotilla([...explain, flag, 'other'])).toMatchObject({
      code: exitCodes.usage.code,
      err: expect.stringContaining(`Leave ${flag} out`),
    })
  }
})

test('the environment overrides the file, and print says so', async () => {
  const args = ['config', 'print', '--config', three, '--json', '--log-level', 'warn']
  const { out } = await flotilla(args, { FLOTILLA_TICK_MS: '40' })
  expect(JSON.parse(out)).toMatchObject({
    options: { 'tick-ms': 40, 'log-level': 'warn' },
    sources: { 'tick-ms': 'environment', 'log-level': 'command line', 'p2p-delete': 'default' },
  })
})

test('config check looks for the share with the backups', async () => {
  const file = join(dir, 'share.json')
  const { cluster, nodes } = JSON.parse(readFileSync(three, 'utf8'))
  writeFileSync(file, JSON.stringify({ cluster, nodes, options: { 'backup-folder': 'no-share' } }))
  const { code, out } = await flotilla(['config', 'check', '--config', file])
  expect({ code, out }).toEqual({ code: 0, out: expect.stringContaining('mount the share') })
})

test('admin token prints only one that the cluster takes', async () => {
  const ask = ['admin', 'token', '--admin', admin.address]
  expect(await flotilla([...ask, '--admin-token', 't'])).toMatchObject({ code: 0, out: 't\n' })
  createSecretFile(join(dir, 'of-another'))
  expect(await flotilla([...ask, '--secret-file', 'of-another'])).toMatchObject({
    code: exitCodes.refused.code,
    out: '',
  })
})

test('a secret is never printed', async () => {
  const secret = 'S'.repeat(43)
  const file = join(dir, 'inline.json')
  const { nodes } = JSON.parse(readFileSync(three, 'utf8'))
  const options = { 'trace-collectors': [`https://chat:${secret}@example.org/v1/traces`] }
  writeFileSync(file, JSON.stringify({ cluster: { name: 'c', secret }, nodes, options }))
  for (const json of [[], ['--json']]) {
    const { code, out } = await flotilla(['config', 'print', '--config', file, ...json])
    expect(code).toBe(0)
    expect(out).not.toContain('SSSS')
    expect(out).toContain('[redacted]')
  }
})

test('config check refuses files that a start would refuse', async () => {
  const { nodes } = JSON.parse(readFileSync(three, 'utf8'))
  const file = join(dir, 'files.json')
  const named = { hooks: 'a.json', 'login-providers': 'b.json', 'backup-key-file': 'c' }
  const cluster = { name: 'c', profile: 'production', secretFile: 'shared' }
  writeFileSync(file, JSON.stringify({ cluster, nodes, options: named }))
  const check = () => flotilla(['config', 'check', '--config', file])
  const refused = { code: exitCodes.config.code, out: '' }
  const make = ['key', 'new', '--secret-file', join(dir, 'shared')]
  expect(await check()).toMatchObject({ ...refused, err: expect.stringContaining(make.join(' ')) })
  expect((await flotilla(make)).err).toContain('keep a copy where the cluster is not')
  const { err, ...rest } = await check()
  expect(rest).toEqual(refused)
  for (const name of Object.keys(named)) expect(err).toContain(`options.${name}: `)
  writeFileSync(join(dir, 'c'), 'hunter2')
  writeFileSync(file, JSON.stringify({ cluster, nodes, options: { 'backup-key-file': 'c' } }))
  expect(await check()).toMatchObject({ ...refused, err: expect.stringContaining('32 bytes') })
})

test('keys: a production cluster accepts its own and no other', async () => {
  const file = join(dir, 'production.json')
  const { nodes } = JSON.parse(readFileSync(three, 'utf8'))
  writeFileSync(
    file,
    JSON.stringify({
      cluster: { name: 'c', profile: 'production', secretFile: 'own' },
      nodes,
      options: { 'sign-up': 'open' },
    }),
  )
  expect((await flotilla(['key', 'new', '--config', file])).code).toBe(exitCodes.config.code)
  expect((await flotilla(['key', 'new', '--secret-file', 'own'])).code).toBe(0)
  const key = (await flotilla(['key', 'new', '--config', file])).out.trim()
  const again = (await flotilla(['key', 'new', '--config', file, '--sequence', '2'])).out.trim()
  expect(again).not.toBe(key)
  for (const [each, code] of [
    [key, 0],
    [again, 0],
    ['AQEAAAABAAD_rAp4DJh05a1HAwFT3A6K', 1],
  ] as const) {
    expect(await flotilla(['key', 'check', each, '--config', file])).toMatchObject({ code })
  }
})

test('serve tells in one line why it does not start', async () => {
  const file = join(dir, 'busy.json')
  const [node] = JSON.parse(readFileSync(three, 'utf8')).nodes
  writeFileSync(
    file,
    JSON.stringify({
      cluster: { name: 'c' },
      nodes: [{ ...node, admin: admin.address, data: 'busy' }],
    }),
  )
  const ended = await flotilla(['serve', '--config', file])
  expect(ended.code).toBe(exitCodes.failed.code)
  expect(ended.err.trim().split('\n')).toEqual([
    expect.stringMatching(/step "admin" failed: .*EADDRINUSE/),
  ])
})
