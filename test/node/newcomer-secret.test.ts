import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pack } from 'msgpackr'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { splitAddress } from '../../src/config/address.ts'
import { nodeConfig, noOverrides, resolveCluster } from '../../src/config/config.ts'
import { secretId, type ClusterSecrets } from '../../src/config/secret-versions.ts'
import { FlotillaNode } from '../../src/node/node.ts'
import { NodeRun } from '../../src/node/run-node.ts'
import { silentLogger } from '../../src/ports.ts'
import { peerKinds } from '../../src/wire/peer-kinds.ts'
import { startNode, until } from '../peer/surroundings.ts'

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
