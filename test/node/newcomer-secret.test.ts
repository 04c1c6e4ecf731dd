import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pack } from 'msgpackr'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { sealSecret } from '../../src/admin/join-seal.ts'
import { splitAddress } from '../../src/config/address.ts'
import { nodeConfig, noOverrides, resolveCluster } from '../../src/config/config.ts'
import { secretId, writeBundle, type ClusterSecrets } from '../../src/config/secret-versions.ts'
import { FlotillaNode } from '../../src/node/node.ts'
import { NodeRun } from '../../src/node/run-node.ts'
import { silentLogger } from '../../src/ports.ts'
import { peerKinds } from '../../src/wire/peer-kinds.ts'
import { startNode, until, type TestNode } from '../peer/surroundings.ts'

/** A cluster of one node, which is ready. */
async function alone() {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-newcomer-'))
  const [peer, client, admin] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`)
  const nodes = [{ name: 'n1', peer: peer!, client: client!, admin: admin!, data: 'n1' }]
  const file = { cluster: { name: 'c', partitions: 1 }, nodes }
  let node!: FlotillaNode
  let secrets!: ClusterSecrets
  const run = new NodeRun(
    nodeConfig(resolveCluster(file, join(dir, 'c.json'), noOverrides), 'n1', 'c.json'),
    async (config, deps) => {
      secrets = deps.secrets
      return (node = await FlotillaNode.start(config, deps))
    },
    { on: () => undefined, exit: () => undefined },
    silentLogger,
  )
  onTestFinished(async () => {
    await run.close()
    rmSync(dir, { recursive: true })
  })
  await run.start()
  await until(() => node.facts.isReady, 'the node', 15_000)
  return { clusterId: node.identity.clusterId, secrets, peer: peer!, node }
}

/** Beside it `other`, which has the secret and is in no list. They are linked both ways. */
async function withUnlisted() {
  const { clusterId, secrets, peer, node } = await alone()
  const keys = secrets.peerKeys()
  const incarnation = '9'.repeat(32)
  const other = await startNode(
    { index: 9, clusterId, incarnation },
    { secrets: () => keys, settings: {} },
  )
  onTestFinished(() => other.close())
  other.members.set(1, { name: 'n1', ...splitAddress(peer) })
  other.peers.refresh()
  await until(() => other.peers.isUp(1), 'its link')
  other.peers.post(1, [peerKinds.announce, `127.0.0.1:${other.peers.port}`, '', 1, incarnation])
  await until(() => other.got.length > 0, 'the link back')
  return { clusterId, secrets, node, other }
}

/** Resolves when the node has handled all that `other` has posted: it refuses an announcement that comes behind. */
async function handled(other: TestNode): Promise<void> {
  const refusals = () => other.got.filter(({ message }) => isRefusal(message)).length
  const before = refusals()
  other.peers.post(1, [peerKinds.announce, `127.0.0.1:${other.peers.port}`, '', 1, '9'.repeat(32)])
  await until(() => refusals() > before, 'the answer to its announcement')
}

const isRefusal = (m: readonly unknown[]) => m[0] === peerKinds.announce && m.length === 2

const report = { node: 9, bootId: 1, tableVersion: 0, holds: [], leads: [] }

test('a node that the cluster does not list gets no new secret, and keeps no old one alive', async () => {
  const { secrets, other } = await withUnlisted()
  other.peers.post(1, [peerKinds.report, pack({ ...report, secrets: [secretId(secrets.newest)] })])
  secrets.rotate(Date.now(), 0)
  const isGiven = () => other.got.some(({ message }) => message[0] === peerKinds.secrets)
  await until(() => isGiven() || secrets.accepted.length === 1, 'the end of the old secret')
  expect(isGiven()).toBe(false)
  await until(() => !other.peers.isUp(1), 'the end of its link')
}, 30_000)

test('a node that the cluster does not list cannot hold up a change of the secret', async () => {
  const { node, other } = await withUnlisted()
  other.peers.post(1, [peerKinds.report, pack(report)])
  await handled(other)
  expect(await node.administration.secret.rotate(1, 0)).toMatchObject({ ok: true })
}, 30_000)

test('no secret is taken from a node that the cluster does not list', async () => {
  const { clusterId, secrets, other } = await withUnlisted()
  const { newest } = secrets
  const own = { ...newest, version: 2, secret: new Uint8Array(32).fill(9) }
  const bundle = writeBundle({ first: newest.secret, versions: [own, newest] })
  const word = `secret-${Buffer.from(newest.secret).toString('base64url')}`
  other.peers.post(1, [peerKinds.secrets, secretId(newest), sealSecret(bundle, word, clusterId)])
  await handled(other)
  expect(secrets.newest.version).toBe(1)
}, 30_000)
