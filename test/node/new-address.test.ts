import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { nodeConfig, noOverrides, resolveCluster } from '../../src/config/config.ts'
import { FlotillaNode } from '../../src/node/node.ts'
import { NodeRun } from '../../src/node/run-node.ts'
import { silentLogger } from '../../src/ports.ts'

/** Three nodes that are ready. `startMoved` starts n2 with another peer address, which only its own file has. */
async function founded() {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-address-'))
  const running = new Map<string, NodeRun>()
  const stop = async (name: string): Promise<void> => {
    await running.get(name)?.close()
    running.delete(name)
  }
  onTestFinished(async () => {
    await Promise.all([...running.keys()].map(stop))
    rmSync(dir, { recursive: true })
  })
  const addresses = (await freePorts(10)).map((port) => `127.0.0.1:${port}`)
  const first = ['n1', 'n2', 'n3'].map((name, at) => {
    const [peer, client, admin] = addresses.slice(3 * at)
    return { name, peer: peer!, client: client!, admin: admin!, data: name }
  })
  /** Resolves when the node is ready. */
  const start = async (name: string, nodes = first): Promise<void> => {
    const file = { cluster: { name: 'c', partitions: 1 }, nodes }
    let node: FlotillaNode | undefined
    const run = new NodeRun(
      nodeConfig(resolveCluster(file, join(dir, 'c.json'), noOverrides), name, 'c.json'),
      async (config, deps) => (node = await FlotillaNode.start(config, deps)),
      { on: () => undefined, exit: () => undefined },
      silentLogger,
    )
    running.set(name, run)
    await run.start()
    await expect.poll(() => node?.facts.ready().reasons, { timeout: 15_000 }).toEqual([])
  }
  await Promise.all(first.map(({ name }) => start(name)))
  const moved = first.with(1, { ...first[1]!, peer: addresses[9]! })
  return { start, stop, startMoved: () => start('n2', moved) }
}

test('a node with a new address gives the cluster its majority back', async () => {
  const { stop, startMoved } = await founded()
  await Promise.all([stop('n2'), stop('n3')])
  await startMoved()
}, 60_000)

test('a node that has missed the new address of another makes a majority with it', async () => {
  const { start, stop, startMoved } = await founded()
  await Promise.all([stop('n1'), stop('n2')])
  await startMoved()
  await stop('n3')
  await start('n1')
}, 60_000)
