import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test, vi } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { nodeConfig, noOverrides, resolveCluster } from '../../src/config/config.ts'
import { MetaGroup } from '../../src/meta/meta-group.ts'
import { exitExpelled } from '../../src/node/lifecycle.ts'
import { FlotillaNode } from '../../src/node/node.ts'
import { NodeRun } from '../../src/node/run-node.ts'
import { silentLogger } from '../../src/ports.ts'

const dir = mkdtempSync(join(tmpdir(), 'flotilla-copy-'))
afterAll(() => rmSync(dir, { recursive: true }))
const ports = await freePorts(9)
const nodes = ['n1', 'n2', 'n3'].map((name, at) => {
  const [peer, client, admin] = ports.slice(3 * at).map((port) => `127.0.0.1:${port}`)
  return { name, peer: peer!, client: client!, admin: admin!, data: name }
})
const file = { cluster: { name: 'c', partitions: 1 }, nodes }
const cluster = resolveCluster(file, join(dir, 'c.json'), noOverrides)

/** Resolves when the node is ready, or has ended with a code. `isAlone`: as soon as it runs. */
async function start(name: string, isAlone = false) {
  let node: FlotillaNode | undefined
  let code: number | undefined
  const run = new NodeRun(
    nodeConfig(cluster, name, 'c.json'),
    async (config, deps) => (node = await FlotillaNode.start(config, deps)),
    { on: () => undefined, exit: (it) => void (code = it) },
    silentLogger,
  )
  await run.start()
  if (!isAlone)
    await expect.poll(() => code ?? node?.facts.ready().ready, { timeout: 20_000 }).toBeTruthy()
  return { outcome: code ?? 'ready', stop: () => run.close(), bootId: node?.identity.bootId }
}

test('an older copy of a folder is refused however often it is started, with or without the others', async () => {
  const open = vi.spyOn(MetaGroup, 'open')
  let [n1, n2] = await Promise.all([start('n1'), start('n2')])
  const metas: MetaGroup[] = await Promise.all(open.mock.results.map(({ value }) => value))
  const n3 = await start('n3')
  await n3.stop()
  const [folder, copy] = [join(dir, 'n3'), join(dir, 'copy')]
  cpSync(folder, copy, { recursive: true })
  const later = await start('n3')
  for (const meta of metas)
    await expect.poll(() => meta.state()?.members[2]?.bootId).toBe(later.bootId)
  await later.stop()
  rmSync(folder, { recursive: true })
  cpSync(copy, folder, { recursive: true })

  await Promise.all([n1.stop(), n2.stop()])
  await (await start('n3', true)).stop()
  ;[n1, n2] = await Promise.all([start('n1'), start('n2')])

  const outcomes = []
  for (let round = 0; round < 2; round++) {
    const old = await start('n3')
    outcomes.push(old.outcome)
    await old.stop()
  }
  await Promise.all([n1.stop(), n2.stop()])
  expect(outcomes).toEqual([exitExpelled, exitExpelled])
}, 90_000)
