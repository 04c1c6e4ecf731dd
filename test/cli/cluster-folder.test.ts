import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { busyPorts, openClusterFolder } from '../../src/cli/cluster/cluster-folder.ts'
import type { FolderOptions } from '../../src/cli/cluster/cluster-folder.ts'
import { LocalCluster } from '../../src/cli/cluster/local-cluster.ts'
import { peerCertificate, readCertificate } from '../../src/config/certificates.ts'
import { loadCluster, noOverrides } from '../../src/config/config.ts'
import { writeMembership } from '../../src/config/membership.ts'
import { findCluster } from '../../src/cli/cluster/find-cluster.ts'

let dir: string
beforeEach(() => {
  dir = join(mkdtempSync(join(tmpdir(), 'flotilla-folder-')), 'f')
})
afterEach(() => rmSync(join(dir, '..'), { recursive: true }))

const wish = (more: Partial<FolderOptions> = {}): FolderOptions => ({
  dir,
  nodes: undefined,
  basePort: undefined,
  name: 'local',
  options: {},
  environment: {},
  ...more,
})

test('a first start makes three nodes, a random secret and addresses; later starts find them again', async () => {
  const first = await openClusterFolder(wish())
  expect(first.fresh).toBe(true)
  expect(first.nodes.map((node) => node.name)).toEqual(['n1', 'n2', 'n3'])
  expect(
    new Set(first.nodes.flatMap(({ client, admin, peer }) => [client, admin, peer])).size,
  ).toBe(9)
  expect(first.nodes[0]!.data).toBe(join(dir, 'n1'))
  expect(statSync(join(dir, 'secret')).mode & 0o777).toBe(0o600)
  const secret = readFileSync(join(dir, 'secret'))
  const second = await openClusterFolder(wish({ nodes: 3, basePort: 9_999 }))
  expect(second).toEqual({ ...first, fresh: false })
  expect(readFileSync(join(dir, 'secret'))).toEqual(secret)
  expect(findCluster({ dir }).map(({ admin }) => admin.address)).toEqual(
    first.nodes.map(({ admin }) => admin),
  )
})

test('ports in use are passed by', async () => {
  const server = createServer()
  const first = await openClusterFolder(wish({ nodes: 1 }))
  const port = Number(first.nodes[0]!.client.split(':')[1])
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  expect(await busyPorts([port])).toEqual([port])
  const other = await openClusterFolder(wish({ dir: `${dir}2`, nodes: 1 }))
  expect(other.nodes[0]!.client).not.toBe(first.nodes[0]!.client)
  await new Promise((resolve) => server.close(resolve))
})

test('another number of nodes is a contradiction', async () => {
  await openClusterFolder(wish({ nodes: 1 }))
  await expect(openClusterFolder(wish({ nodes: 3 }))).rejects.toThrow('--dir')
})

test('with TLS it has certificates of its own, also when it began without', async () => {
  const plain = await openClusterFolder(wish({ nodes: 1 }))
  expect(plain.isTls).toBe(false)
  const switched = await openClusterFolder(wish({ tls: true }))
  expect(switched).toEqual({ ...plain, isTls: true, fresh: false })
  const { options } = loadCluster(switched.file, noOverrides)
  expect(readCertificate(options, peerCertificate).cert).toContain('BEGIN CERTIFICATE')
  expect((await openClusterFolder(wish())).isTls).toBe(true)
  const fresh = await openClusterFolder(wish({ dir: `${dir}2`, nodes: 1, tls: true }))
  expect([fresh.isTls, fresh.fresh]).toEqual([true, true])
  expect(statSync(join(fresh.dir, 'tls/node-key.pem')).mode & 0o777).toBe(0o600)
})

test('a folder with TLS may be moved, and is not switched back', async () => {
  await openClusterFolder(wish({ nodes: 1, tls: true }))
  await expect(openClusterFolder(wish({ tls: false }))).rejects.toThrow('--no-tls')
  renameSync(dir, `${dir}2`)
  const { options } = loadCluster(join(`${dir}2`, 'cluster.json'), noOverrides)
  expect(() => readCertificate(options, peerCertificate)).not.toThrow()
})

test('a cluster that another process runs is not switched to TLS', async () => {
  const { file } = await openClusterFolder(wish({ nodes: 1 }))
  const before = readFileSync(file, 'utf8')
  writeFileSync(join(dir, 'up.pid'), `${process.ppid}\n`)
  const listener = { nodeReady: () => {}, nodeDied: () => {} }
  await expect(LocalCluster.open(wish({ tls: true }), listener)).rejects.toThrow('already')
  expect(readFileSync(file, 'utf8')).toBe(before)
})

test('a start that is refused does not switch to TLS', async () => {
  await openClusterFolder(wish({ nodes: 1 }))
  await expect(openClusterFolder(wish({ nodes: 3, tls: true }))).rejects.toThrow('--dir')
  expect((await openClusterFolder(wish())).isTls).toBe(false)
})

async function takenPort(): Promise<number> {
  const server = createServer()
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

function addJoined(port: number, options: FolderOptions['options'] = {}): void {
  const [client, admin, peer] = [`127.0.0.1:${port}`, '127.0.0.1:20011', '127.0.0.1:20012']
  mkdirSync(join(dir, 'n2'))
  writeMembership(join(dir, 'n2'), {
    format: 1,
    clusterId: 'ab'.repeat(16),
    index: 2,
    cluster: {
      name: 'local',
      profile: 'development',
      partitions: 64,
      replicationFactor: 1,
      virtualNodes: 128,
    },
    self: { name: 'n2', client, admin, peer, zone: '' },
    members: [],
    options,
  })
}

test.for(['a founder', 'a node that joined', 'gRPC'])(
  'nothing is switched to TLS while the port of %s is in use',
  async (whose) => {
    const port = await takenPort()
    const options = whose === 'gRPC' ? { 'grpc-listen': [`127.0.0.1:${port}`] } : {}
    const { file, nodes } = await openClusterFolder(wish({ nodes: 1, options }))
    const moved = readFileSync(file, 'utf8').replace(nodes[0]!.client, `127.0.0.1:${port}`)
    if (whose === 'a founder') writeFileSync(file, moved)
    if (whose === 'a node that joined') addJoined(port)
    const before = readFileSync(file, 'utf8')
    await expect(openClusterFolder(wish({ tls: true }))).rejects.toThrow(String(port))
    expect(readFileSync(file, 'utf8')).toBe(before)
    expect(existsSync(join(dir, 'tls'))).toBe(false)
  },
)

test('a node that joined may run by hand beside a cluster that has TLS already', async () => {
  await openClusterFolder(wish({ nodes: 1, tls: true }))
  addJoined(await takenPort())
  expect((await openClusterFolder(wish({ tls: true }))).joined).toHaveLength(1)
})

test('a folder without a cluster', () => {
  expect(() => findCluster({ dir })).toThrow('flotilla up')
  expect(() => findCluster({ admin: 'nowhere' })).toThrow('host:port')
})

test.for([
  [{}, 4],
  [{ FLOTILLA_EDGES: '0' }, 0],
  [{ FLOTILLA_EDGES: '2' }, 0],
] as const)(
  'spare cores get edges only if nobody has said how many: %j',
  async ([environment, edges]) => {
    const listener = { nodeReady: () => undefined, nodeDied: () => undefined }
    expect((await LocalCluster.open(wish({ environment }), listener, 16)).edges).toBe(edges)
  },
)

test.for([
  [{}, 7],
  [{ edges: 0 }, 0],
  [{ edges: 1 }, 0],
] as const)(
  'nor does a node that joined get them if it has said how many: %j',
  async ([options, edges]) => {
    await openClusterFolder(wish({ nodes: 1 }))
    addJoined(20_010, options)
    const listener = { nodeReady: () => undefined, nodeDied: () => undefined }
    const { nodes } = await LocalCluster.open(wish(), listener, 16)
    expect(nodes.map((node) => node.edges)).toEqual([7, edges])
  },
)

test.for([
  [['starting'], 'ready'],
  [['starting', 'the disk is full'], 'Error: n1 is not ready'],
  [['a minority'], 'Error: n1 is not ready'],
] as const)(
  'when time is up, only a node that still opens its data is waited for: %j',
  async ([reasons, outcome]) => {
    const cluster = await LocalCluster.open(wish(), { nodeReady() {}, nodeDied() {} })
    Object.assign(cluster.folder, { nodes: [] }) // so no port needs to be free
    vi.spyOn(cluster, 'startNode').mockReturnValue()
    for (const node of cluster.nodes) {
      const isLast = node === cluster.nodes.at(-1)
      vi.spyOn(node, 'alive', 'get').mockReturnValue(true)
      vi.spyOn(node, 'ready').mockResolvedValue()
      vi.spyOn(node.admin, 'ready').mockResolvedValue({
        ready: false,
        reasons: isLast ? reasons : [],
      })
    }
    vi.mocked(cluster.nodes[0]!).ready.mockRejectedValueOnce(new Error('n1 is not ready'))
    expect(await cluster.start().then(() => 'ready', String)).toBe(outcome)
  },
)

test('a first start that cannot succeed leaves no folder, which would keep its ports and size', async () => {
  const basePort = await takenPort()
  await expect(openClusterFolder(wish({ basePort }))).rejects.toThrow('another --base-port')
  const environment = { FLOTILLA_MAX_TAG_COUNT: 'many' }
  await expect(openClusterFolder(wish({ environment }))).rejects.toThrow('max-tag-count')
  expect(existsSync(dir)).toBe(false)
})
