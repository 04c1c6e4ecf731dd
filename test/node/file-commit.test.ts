import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { nodeConfig, noOverrides, resolveCluster } from '../../src/config/config.ts'
import { ClusterStore } from '../../src/files/cluster-store.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { FlotillaNode } from '../../src/node/node.ts'
import { NodeRun } from '../../src/node/run-node.ts'
import { silentLogger } from '../../src/ports.ts'

async function loneNode(): Promise<FlotillaNode> {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-commit-'))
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

test('a restored file counts only if the voters have it, whatever the table says', async () => {
  const { backups, people } = await loneNode()
  const file = fileIdFromBytes(new Uint8Array(16))
  const facts = { size: 1, type: '', hash: createHash('sha256').update('x').digest('hex'), at: 1 }
  expect(await people.restorations.file(file, facts, '')).toMatchObject({ error: 'no-owner' })
  await backups.files.write(file, 0, Buffer.from('x'))
  expect(await backups.files.finish(file, facts)).toBe(true)
  const table = vi.spyOn(ClusterStore.prototype, 'keepersOf').mockReturnValue([2])
  onTestFinished(() => table.mockRestore())
  expect(await people.restorations.file(file, facts, '')).toEqual({ ok: true, value: 'ok' })
}, 30_000)
