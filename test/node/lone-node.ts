import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { nodeConfig, noOverrides, resolveCluster } from '../../src/config/config.ts'
import { FlotillaNode } from '../../src/node/node.ts'
import { NodeRun } from '../../src/node/run-node.ts'
import { silentLogger } from '../../src/ports.ts'

/** A whole node in this process, ready, with one partition. It ends with the test. */
export async function loneNode(): Promise<FlotillaNode> {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-lone-'))
  const [peer, client, admin] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`)
  const nodes = [{ name: 'n1', peer: peer!, client: client!, admin: admin!, data: 'n1' }]
  const file = { cluster: { name: 'c', partitions: 1 }, nodes }
  const cluster = resolveCluster(file, join(dir, 'c.json'), noOverrides)
  let node: FlotillaNode | undefined
  const run = new NodeRun(
    nodeConfig(cluster, 'n1', 'c.json'),
    async (config, deps) => (node = await FlotillaNode.start(config, deps)),
    { on: () => undefined, exit() {} },
    silentLogger,
  )
  onTestFinished(() => run.close().then(() => rmSync(dir, { recursive: true })))
  await run.start()
  await run.untilReady()
  return node!
}
