import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { ClusterCut, EmptyCluster } from '../../src/cli/cluster/backup-client.ts'
import { findCluster } from '../../src/cli/cluster/find-cluster.ts'
import { makeOwnCertificates, ownTlsOptions } from '../../src/cli/cluster/own-certificates.ts'
import { program } from '../../src/cli/program.ts'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { encodeEffects } from '../../src/partition/effect.ts'
import { restoringKey } from '../../src/partition/rows.ts'

/** What commands say about a real node that is ready, and yet not well. */
let data: string
let node: EmbeddedNode
let out = ''

beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'flotilla-troubled-'))
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => ((out += String(text)), true))
})
afterEach(async () => {
  await node.close()
  vi.restoreAllMocks()
  rmSync(data, { recursive: true })
})

async function run(command: string): Promise<void> {
  out = ''
  await program([command, '--admin', node.admin]).parseAsync()
}

test('a restore that broke off is named, also after a restart, until it is finished', async () => {
  const options = { 'log-level': 'error' }
  const admin = () =>
    findCluster({ admin: node.admin, 'secret-file': join(data, 'secret') })[0]!.admin
  const cure = 'flotilla backup restore PLACE b1'
  async function expectNamed(): Promise<void> {
    const failed = { exit: 'unhealthy', message: expect.stringContaining(cure) }
    await expect(run('status')).rejects.toMatchObject(failed)
    await expect(run('doctor')).rejects.toThrow(/not well: .*restore/)
    expect(out).toContain(cure)
    expect(out).not.toContain('majority')
    await expect(ClusterCut.take(admin())).rejects.toThrow(cure)
  }
  const client = `127.0.0.1:${(await freePorts(1))[0]}`
  node = await startNode({ data, options, client })
  const broken = new EmptyCluster(admin())
  await broken.prepare('b1')
  await broken.put(1, encodeEffects([{ key: restoringKey, value: Buffer.from('b1') }]))
  await expectNamed()

  await node.close()
  node = await startNode({ data, options, client })
  // The node is ready a moment before its partitions have read their rows.
  await expect.poll(async () => (await admin().status()).restore).toBeTruthy()
  await expectNamed()

  const repeated = new EmptyCluster(admin())
  await repeated.prepare('b1')
  await repeated.finish()
  await run('status')
  await run('doctor')
})

test('a certificate between nodes that has expired is named', async () => {
  await makeOwnCertificates(data, Date.now() - 400 * 24 * 3_600_000)
  const noClientTls = { 'client-tls-cert': '', 'client-tls-key': '' }
  node = await startNode({
    data,
    options: { ...ownTlsOptions(data), ...noClientTls, 'log-level': 'error' },
  })
  await expect(run('doctor')).rejects.toThrow('not well: peer certificates')
})

test('a renewal for clients with which the node would not start again is named', async () => {
  await makeOwnCertificates(data, Date.now())
  const { 'client-tls-cert': cert, 'client-tls-key': key } = ownTlsOptions(data)
  const options = { 'client-tls-cert': cert!, 'client-tls-key': key!, 'log-level': 'error' }
  node = await startNode({ data, options })
  await run('doctor')
  writeFileSync(key!, 'no key')
  const verdict = () => run('doctor').then(() => 'well', String)
  await expect.poll(verdict, { timeout: 30_000, interval: 500 }).toContain('not well: certificates')
  expect(out).toContain('options.client-tls-key: it holds no private key')
})
