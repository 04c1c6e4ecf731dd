import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { FlotillaClient } from '../client/client.ts'
import { parseClusterFile } from '../config/cluster-file.ts'
import { nodeConfig, noOverrides, resolveCluster } from '../config/config.ts'
import { stockApiKey } from '../config/secrets.ts'
import { freePorts } from '../node/free-ports.ts'
import { withDeadline } from '../node/lifecycle.ts'
import { FlotillaNode } from '../node/node.ts'
import { NodeRun } from '../node/run-node.ts'
import { openLog } from '../node/log.ts'
import { AdminClient } from './cluster/admin-client.ts'
import { endSignals } from './exit-codes.ts'
import { program } from './program.ts'

const names = ['n1', 'n2', 'n3']
/** With less free space, in sizes of its reserve, a new node takes no message (store/disk-space.ts). */
const neededReserves = 3

/**
 * Does in this process what nodes do from their start to the first message, and when a node is lost: three of them run on
 * free ports of 127.0.0.1, in a temporary folder. Rejects if they cannot, at the latest after `deadlineMs`. Leaves nothing behind
 * in either case, nor if a signal ends the process.
 */
export async function rehearseStart(deadlineMs = 30_000): Promise<void> {
  const words = ['serve', '--help']
  await program(words).parseAsync(words, {}, () => undefined) // the callback takes the text
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-rehearsal-'))
  const removeDir = (): void => rmSync(dir, { recursive: true, force: true, maxRetries: 3 })
  const onSignal = (signal: NodeJS.Signals): void => {
    removeDir()
    process.kill(process.pid, signal) // nobody listens any more, so this ends the process
  }
  for (const signal of endSignals) process.once(signal, onSignal)
  const runs: NodeRun[] = []
  try {
    runs.push(...(await nodesIn(dir)))
    checkSpace(dir, runs[0]!.config.options['disk-reserve-bytes'])
    // A node waits for ever for space on its disk.
    await withDeadline({ deadlineMs, run: () => play(runs, deadlineMs) })
  } finally {
    await Promise.all(runs.map((run) => run.close()))
    removeDir()
    for (const signal of endSignals) process.off(signal, onSignal)
  }
}

function checkSpace(dir: string, reserveBytes: number): void {
  const { bavail, bsize } = statfsSync(dir)
  const needed = neededReserves * reserveBytes
  if (bavail * bsize < needed)
    throw new Error(`${tmpdir()} has less than ${needed / 1024 / 1024} MiB free`)
}

async function play(runs: readonly NodeRun[], readyMs: number): Promise<void> {
  for (const run of runs) await run.start()
  for (const run of runs) {
    if (!(await run.untilReady(readyMs)))
      throw new Error(`a node was not ready within ${readyMs} ms`)
  }
  const addresses = [runs[0]!.config.self.client]
  const client = new FlotillaClient({ addresses, apiKey: stockApiKey })
  try {
    await client.connect()
    await client.createAccount({ login: 'rehearsal', password: randomUUID() })
    const { subscription } = await client.createGroup({ fn: 'Rehearsal' })
    if (subscription === null) throw new Error('the nodes made no group')
    const { topic } = subscription
    await sendMessage(client, topic)
    const { actual } = await new AdminClient(runs[0]!.config.self.admin).locate(topic)
    // Not the first node, to which the client is connected.
    await runs[Math.max(1, names.indexOf(actual ?? ''))]!.close()
    await sendMessage(client, topic)
  } finally {
    client.close()
  }
}

async function nodesIn(dir: string): Promise<NodeRun[]> {
  const ports = await freePorts(4 * names.length, '127.0.0.1')
  const nodes = names.map((name) => {
    const [client, admin, peer, api] = ports.splice(0, 4).map((port) => `127.0.0.1:${port}`)
    return { name, data: name, client, admin, peer, api }
  })
  const path = join(dir, 'cluster.json')
  const file = JSON.stringify({ cluster: { name: 'rehearsal', partitions: 4 }, nodes })
  const cluster = resolveCluster(parseClusterFile(file, path), path, noOverrides)
  const noProcess = { on: () => undefined, exit: () => undefined }
  return names.map(
    (name) =>
      new NodeRun(
        nodeConfig(cluster, name, path),
        (config, deps) => FlotillaNode.start(config, deps),
        noProcess,
        openLog({ level: 'info', fields: { name }, to: { write: () => undefined } }),
      ),
  )
}

async function sendMessage(client: FlotillaClient, topic: string): Promise<void> {
  const sent = await client.publish(topic, 'hello')
  if (sent.kind !== 'ok') throw new Error('the nodes took no message')
}
