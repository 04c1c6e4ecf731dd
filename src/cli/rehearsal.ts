import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { FlotillaClient } from '../client/client.ts'
import { parseClusterFile } from '../config/cluster-file.ts'
import { nodeConfig, noOverrides, resolveCluster } from '../config/config.ts'
import { stockApiKey } from '../config/secrets.ts'
import { freePorts } from '../node/free-ports.ts'
import { withDeadline } from '../node/lifecycle.ts'
import { FlotillaNode } from '../node/node.ts'
import { NodeRun } from '../node/run-node.ts'
import { silentLogger } from '../ports.ts'
import { AdminClient } from './cluster/admin-client.ts'
import { endSignals } from './exit-codes.ts'
import { program } from './program.ts'

const names = ['n1', 'n2', 'n3']
/** With less free space, in sizes of its reserve, a new node takes no message (store/disk-space.ts). */
const neededReserves = 3
const lookMs = 20

/**
 * Does in this process what nodes do from their start to the first message: three of them run on free ports of
 * 127.0.0.1, in a temporary folder. Rejects if they cannot, at the latest after `deadlineMs`. Leaves nothing behind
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
  for (const run of runs) await untilReady(run.config.self.admin, readyMs)
  await sendMessage(runs[0]!.config.self.client)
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
        silentLogger,
      ),
  )
}

async function untilReady(address: string, readyMs: number): Promise<void> {
  const admin = new AdminClient(address, readyMs)
  const end = performance.now() + readyMs
  while (!(await admin.ready()).ready) {
    if (performance.now() > end) throw new Error(`a node was not ready within ${readyMs} ms`)
    await pause(lookMs)
  }
}

async function sendMessage(address: string): Promise<void> {
  const client = new FlotillaClient({ addresses: [address], apiKey: stockApiKey })
  try {
    await client.connect()
    await client.createAccount({ login: 'rehearsal', password: randomUUID() })
    const { subscription } = await client.createGroup({ fn: 'Rehearsal' })
    const sent = subscription === null ? null : await client.publish(subscription.topic, 'hello')
    if (sent?.kind !== 'ok') throw new Error('the nodes took no message')
  } finally {
    client.close()
  }
}
