import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { createServer, Socket } from 'node:net'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { leaveFolder, machineName } from '../../src/cli/cluster/chosen-folder.ts'
import { checkNewNode } from '../../src/cli/cluster/config-check.ts'
import { joinHere } from '../../src/cli/cluster/join-here.ts'
import type { JoinHere } from '../../src/cli/cluster/join-here.ts'
import { makeOwnCertificates, ownTlsOptions } from '../../src/cli/cluster/own-certificates.ts'
import { program } from '../../src/cli/program.ts'
import { openAdminHttp } from '../../src/admin/admin-http.ts'
import type { AdminHttp } from '../../src/admin/admin-http.ts'
import { noOverrides } from '../../src/config/config.ts'
import type { Options } from '../../src/config/options.ts'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { draftConfig, readMembership } from '../../src/config/membership.ts'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import type { NodeFacts } from '../../src/admin/facts.ts'
import { noMetrics } from '../../src/ports.ts'
import { logFolder } from '../../src/store/folders.ts'
import { NodeDisk } from '../../src/store/node-disk.ts'
import { administrationOf, FakeMeta, foundedBy } from '../admin/fake-meta.ts'

const secret = new Uint8Array(32).fill(5)
let dir: string
let meta: FakeMeta
let admin: AdminHttp
let administration: ReturnType<typeof administrationOf>
let facts: NodeFacts | undefined
let token: string
let said: string

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'flotilla-here-'))
  meta = new FakeMeta(foundedBy(1))
  facts = undefined
  said = ''
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => ((said += String(text)), true))
  administration = administrationOf(meta, secret)
  admin = await openAdminHttp({
    listen: '127.0.0.1:0',
    token: () => 'x',
    clusterName: 'c',
    facts: () => facts,
    administration: () => administration,
    people: () => undefined,
    backups: () => undefined,
    metrics: new MetricRegistry({}),
  })
  const made = await administration.newToken(60_000)
  token = made.ok ? made.value.token : ''
})
afterEach(async () => {
  vi.restoreAllMocks()
  await admin.close()
  rmSync(dir, { recursive: true })
})

const wish = (more: Partial<JoinHere> = {}): JoinHere => ({
  members: [admin.address],
  token,
  name: 'n2',
  data: join(dir, 'n2'),
  zone: undefined,
  addresses: {},
  overrides: noOverrides,
  ...more,
})

test('free ports are chosen on the address from which the cluster is reached', async () => {
  const data = await joinHere(wish({ zone: 'east' }))
  const { self, index } = readMembership(data)!
  expect(index).toBe(2)
  expect(self).toMatchObject({ name: 'n2', zone: 'east' })
  const ports = [self.client, self.admin, self.peer].map((it) => Number(it.split(':')[1]))
  expect([self.client, self.admin, self.peer].every((it) => it.startsWith('127.0.0.1:'))).toBe(true)
  expect(ports[1]! - ports[0]!).toBe(1)
  expect(ports[2]! - ports[0]!).toBe(2)
  expect(said).toContain(`flotilla serve --data ${data}`)
  expect(said).not.toContain(token)
  expect(said).not.toContain('config set')
})

test('that address is also found if the first member is down', async () => {
  // As on another machine: connections come from an address that is not the last resort.
  const connect = Reflect.get(Socket.prototype, 'connect')
  vi.spyOn(Socket.prototype, 'connect').mockImplementation(function (
    this: Socket,
    ...args: unknown[]
  ) {
    Object.assign(args.flat()[0] as object, { localAddress: '127.0.0.2' })
    return Reflect.apply(connect, this, args) as Socket
  })
  const data = await joinHere(wish({ members: ['127.0.0.1:1', admin.address] }))
  expect(readMembership(data)!.self.peer).toMatch(/^127\.0\.0\.2:/)
})

/** What a node stores that was let in by one with these options. */
async function inherited(options: Partial<Options>, more?: Partial<JoinHere>): Promise<object> {
  administration = administrationOf(meta, secret, { options })
  return readMembership(await joinHere(wish(more)))!.options
}

test('places to listen that are taken, or of another machine, are not inherited', async () => {
  const server = createServer()
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void server.close())
  const taken = (server.address() as AddressInfo).port
  const [free] = await freePorts(1)
  const options = await inherited({
    'grpc-listen': [`127.0.0.1:${taken}`],
    'goim-listen': [`tcp://127.0.0.1:${free}`, `ws://127.0.0.1:${taken}`],
    'kim-listen': [`ws://192.0.2.1:${free}`],
    'edge-base-port': taken,
    'max-tag-count': 5,
  })
  expect(options).toEqual({ 'max-tag-count': 5 })
  for (const name of ['grpc-listen', 'goim-listen', 'kim-listen', 'edge-base-port'])
    expect(said).toContain(`--${name}`)
})

test('places to listen that are free here are inherited, unless the node is given its own', async () => {
  const [grpc, goim, kim, base] = await freePorts(4)
  const kept = { 'grpc-listen': [`127.0.0.1:${grpc}`], 'edge-base-port': base! }
  const others = {
    'goim-listen': [`tcp://127.0.0.1:${goim}`],
    'kim-listen': [`ws://127.0.0.1:${kim}`],
  }
  const overrides = {
    environment: { FLOTILLA_GOIM_LISTEN: '' },
    flags: { 'kim-listen': 'ws://127.0.0.1:8000' },
  }
  expect(await inherited({ ...kept, ...others }, { overrides })).toEqual(kept)
  expect(said).not.toContain('cannot listen')
})

test('paths that this machine lacks stay, and are told with their cure', async () => {
  writeFileSync(join(dir, 'ca.pem'), '')
  const offered = {
    'peer-tls-ca': join(dir, 'ca.pem'),
    'peer-tls-cert': join(dir, 'n1.pem'),
    'backup-folder': join(dir, 'share'),
  }
  expect(await inherited(offered)).toEqual(offered)
  expect(said).toContain(`has peer-tls-cert at ${join(dir, 'n1.pem')}`)
  expect(said).toContain('another path with --peer-tls-cert')
  expect(said).toContain('mount the share')
  expect(said).not.toContain('peer-tls-ca')
})

test('a path that the node is given takes the place of one that this machine lacks', async () => {
  const offered = {
    'peer-tls-cert': join(dir, 'n1.pem'),
    'peer-tls-key': join(dir, 'n1-key.pem'),
    hooks: join(dir, 'hooks.json'),
  }
  const overrides = {
    environment: { FLOTILLA_PEER_TLS_KEY: join(dir, 'n2-key.pem'), FLOTILLA_HOOKS: '' },
    flags: { 'peer-tls-cert': 'n2.pem' },
  }
  expect(await inherited(offered, { overrides })).toEqual({
    'peer-tls-cert': resolve('n2.pem'),
    'peer-tls-key': join(dir, 'n2-key.pem'),
    hooks: '',
  })
  expect(said).not.toContain('cure')
})

test('what a person says is taken', async () => {
  const peer = '127.0.0.1:7444'
  const { self } = readMembership(await joinHere(wish({ addresses: { peer } })))!
  expect(self.peer).toBe(peer)
})

test('once more on the same folder is a start, without a token', async () => {
  const data = await joinHere(wish())
  expect(await joinHere(wish({ token: undefined, members: ['127.0.0.1:1'] }))).toBe(data)
  expect(meta.state().members).toHaveLength(2)
})

test('a name or a port that was chosen here and is taken is chosen anew', async () => {
  const first = await joinHere(wish({ name: undefined, data: join(dir, 'a') }))
  await meta.submit({ kind: 'set-state', index: 2, expect: 'joining', state: 'active' })
  const second = await joinHere(wish({ name: undefined, data: join(dir, 'b') }))
  const [a, b] = [readMembership(first)!.self, readMembership(second)!.self]
  expect(b.name).not.toBe(a.name)
  expect(b.name.startsWith(a.name)).toBe(true)
  expect(b.peer).not.toBe(a.peer) // nobody listens there yet, but the cluster knows that it is taken
})

/** The command without --name and --data, given in `dir`. */
async function plainJoin(more: Partial<JoinHere> = {}): Promise<string> {
  vi.spyOn(process, 'cwd').mockReturnValue(dir)
  const data = await joinHere(wish({ name: undefined, data: undefined, ...more }))
  onTestFinished(() => leaveFolder(data))
  return data
}

/** The same, by a process that has ended. */
async function endedJoin(more: Partial<JoinHere> = {}): Promise<string> {
  const data = await plainJoin(more)
  await leaveFolder(data)
  return data
}

test('commands without name and folder get a node each, and after a stop the same nodes', async () => {
  const first = await Promise.all([plainJoin(), plainJoin()])
  const all = [...first, await plainJoin()]
  expect(new Set(all).size).toBe(3)
  for (const data of all) await leaveFolder(data)
  const again = await Promise.all(all.map(() => plainJoin({ token: undefined })))
  expect(again.toSorted()).toEqual(all.toSorted())
  expect(meta.state().members).toHaveLength(4)
})

test('of its earlier folders a command takes the one with its address, role and zone', async () => {
  const wishes: Partial<JoinHere>[] = [
    { addresses: { peer: '127.0.0.1:7444' } },
    { addresses: { peer: '127.0.0.1:7445' } },
  ]
  const folders = await Promise.all(wishes.map(plainJoin))
  for (const data of folders) await leaveFolder(data)
  for (const [at, more] of wishes.entries()) expect(await endedJoin(more)).toBe(folders[at])
  expect(folders).not.toContain(await endedJoin({ role: 'edge' }))
  expect(folders).not.toContain(await endedJoin({ zone: 'east' }))
})

test('an earlier folder is passed over while its node runs, or if it is of another cluster', async () => {
  const data = await endedJoin()
  const log = new NodeDisk(logFolder(data), noMetrics)
  await log.lock()
  expect(await plainJoin()).not.toBe(data)
  await log.close()
  const tells = (id: string) => ({ status: () => ({ cluster: { id } }) }) as NodeFacts
  facts = tells('another')
  expect(await plainJoin()).not.toBe(data)
  facts = tells(readMembership(data)!.clusterId)
  expect(await plainJoin()).toBe(data)
})

test('without name and folder, a refused join leaves nothing, and an interrupted one goes on', async () => {
  await expect(plainJoin({ token: 'join-half' })).rejects.toThrow('copied whole')
  expect(readdirSync(dir)).toEqual([])
  const name = `${machineName(false)}-0a1b`
  const addresses = { peer: '127.0.0.1:7777', client: '127.0.0.1:6777', admin: '127.0.0.1:5777' }
  const before = { name, ...addresses, zone: '', bootId: 5, incarnation: 'e'.repeat(32) }
  mkdirSync(join(dir, name))
  writeFileSync(join(dir, name, 'joining.json'), JSON.stringify(before))
  expect(await plainJoin()).toBe(join(dir, name))
  expect(meta.state().members[1]).toMatchObject({ name, bootId: 5 })
})

test('an interrupted join goes on with what it had asked for', async () => {
  const before = {
    name: 'n7',
    peer: '127.0.0.1:7777',
    client: '127.0.0.1:6777',
    admin: '127.0.0.1:5777',
    zone: '',
    bootId: 5,
    incarnation: 'e'.repeat(32),
  }
  mkdirSync(join(dir, 'n2'))
  writeFileSync(join(dir, 'n2/joining.json'), JSON.stringify(before))
  const { self } = readMembership(await joinHere(wish({ name: undefined })))!
  expect(self).toMatchObject({ name: 'n7', peer: before.peer })
  expect(meta.state().members[1]).toMatchObject({ bootId: 5, incarnation: before.incarnation })
})

test.for([
  [{ name: 'n1' }, 'refused', 'nodes remove n1 --dead'],
  [{ addresses: { peer: '127.0.0.1:7001' } }, 'refused', '--peer'],
  [{ token: 'join-half' }, 'refused', 'copied whole'],
  [{ token: undefined }, 'usage', '--token'],
  [{ members: ['nowhere'] }, 'usage', 'host:port'],
  [{ name: 'N 2' }, 'usage', '--name'],
  [{ zone: 'East' }, 'usage', '--zone'],
] as const)('%j ends as %s', async ([more, exit, cure]) => {
  const message = expect.stringContaining(cure)
  await expect(joinHere(wish(more))).rejects.toMatchObject({ exit, message })
  expect(existsSync(join(dir, 'n2'))).toBe(false)
})

test('a join names the flags that the next start will not know, and how to keep them', async () => {
  const flags = { edges: '1', 'sign-up': 'closed' }
  const data = await joinHere(wish({ overrides: { environment: {}, flags } }))
  expect(said).toMatch(/not stored: (--edges, --sign-up|--sign-up, --edges)\./)
  expect(said).toContain(`flotilla config set --data ${data}`)
})

test('ports in use are passed over', async () => {
  const server = createServer()
  await new Promise<void>((go) => server.listen(0, '127.0.0.1', go))
  const { port } = server.address() as AddressInfo
  const { self } = readMembership(await joinHere(wish()))!
  expect([self.client, self.admin, self.peer]).not.toContain(`127.0.0.1:${port}`)
  await new Promise((go) => server.close(go))
})

test.for(['--peer', '--api', '--listen-client'])('with a wrong %s nobody joins', async (flag) => {
  await expect(serve(flag, '8080')).rejects.toThrow(
    `the command line cannot be used:\n  ${flag}: "8080" is not host:port`,
  )
  expect(readdirSync(dir)).toEqual([])
})

function serve(...more: string[]): Promise<unknown> {
  const words = ['serve', '--join', admin.address, '--token', token, '--data', join(dir, 'new')]
  return program([...words, ...more]).parseAsync()
}

test.for([
  ['--hooks /no/such/file', 'options.hooks'],
  ['--client-tls-cert /no/such/file --client-tls-key /no/such/file', 'client-tls-cert'],
  ['--max-tag-count many', 'the configuration of the new node cannot be used'],
  ['--client TAKEN', 'the client address cannot be used: listen EADDRINUSE'],
  ['--listen-admin TAKEN', 'the admin address cannot be used'],
  ['--peer 192.0.2.1:7444', 'the peer address cannot be used: listen EADDRNOTAVAIL'],
  ['--client FREE --api FREE', 'the api address cannot be used'],
  ['--grpc-listen TAKEN', 'grpc-listen cannot be used'],
  ['--goim-listen tcp://TAKEN', 'goim-listen cannot be used'],
] as const)('a node that could not start with %s does not join', async ([flags, says]) => {
  const free = `127.0.0.1:${(await freePorts(1))[0]}`
  const words = flags.replace('TAKEN', admin.address).replaceAll('FREE', free).split(' ')
  await expect(serve(...words)).rejects.toThrow(says)
  expect(meta.state().members).toHaveLength(1)
  expect(readdirSync(dir)).toEqual([])
})

test.for([
  [{ options: { hooks: '/no/such/file' } }, [], 'options.hooks'],
  [{ profile: 'production' }, ['--debug-code', '123456'], 'debug-code'],
] as const)(
  'nor does one that could not start in a cluster with %j',
  async ([has, flags, says]) => {
    administration = administrationOf(meta, secret, has)
    await expect(serve(...flags)).rejects.toThrow(says)
    expect(meta.state().members).toHaveLength(1)
  },
)

test('if a member of 0.3.24 admits the node at once, the join is finished, so that a start may name other addresses', async () => {
  const member = administration
  const preview = (tokenHash: string) => {
    const asked = JSON.parse(readFileSync(join(dir, 'n2/joining.json'), 'utf8'))
    return member.admit({ ...asked, tokenHash })
  }
  vi.spyOn(member, 'preview').mockImplementation(preview as never)
  const data = await joinHere(wish({ check: () => Promise.reject(new Error('port in use')) }))
  expect(readMembership(data)?.index).toBe(2)
  expect(meta.state().members).toHaveLength(2)
})

test('a join that was interrupted is remembered if the check fails', async () => {
  mkdirSync(join(dir, 'n2'))
  const attempt = { name: 'other', bootId: 1, incarnation: 'a'.repeat(32) }
  writeFileSync(join(dir, 'n2/joining.json'), JSON.stringify(attempt))
  await expect(joinHere(wish({ check: () => Promise.reject(new Error('no')) }))).rejects.toThrow()
  expect(said).toContain('flotilla nodes remove n2')
  expect(readdirSync(join(dir, 'n2'))).toEqual(['joining.json'])
})

test('what the members run with keeps no new node out, unless it could not link', async () => {
  await makeOwnCertificates(dir, Date.parse('2001-01-01'))
  writeFileSync(join(dir, 'key'), 'short')
  const ended = { ...ownTlsOptions(dir), 'backup-key-file': join(dir, 'key') }
  const check: JoinHere['check'] = (draft, data) =>
    checkNewNode(draftConfig(draft, data, {}, noOverrides, {}), {})
  administration = administrationOf(meta, secret, { options: ended })
  await expect(joinHere(wish({ check }))).rejects.toThrow('peer-tls-cert: the certificate ended')
  administration = administrationOf(meta, secret, {
    options: {
      'backup-key-file': join(dir, 'key'),
      'client-tls-cert': ended['client-tls-cert']!,
      'client-tls-key': ended['client-tls-key']!,
    },
  })
  expect(readMembership(await joinHere(wish({ check })))?.index).toBe(2)
})

test('a node keeps the options that are proven, whatever the preview has said', async () => {
  const cluster = { name: 'c', options: { 'max-tag-count': 5 } }
  vi.spyOn(administration, 'preview').mockReturnValue({ ok: true, value: { cluster } } as never)
  expect(readMembership(await joinHere(wish({ check: async () => {} })))?.options).toEqual({})
})
