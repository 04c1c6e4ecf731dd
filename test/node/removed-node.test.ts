import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test, vi } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { nodeConfig, noOverrides, resolveCluster } from '../../src/config/config.ts'
import { MetaGroup } from '../../src/meta/meta-group.ts'
import { exitExpelled, lastingFault } from '../../src/node/lifecycle.ts'
import { FlotillaNode } from '../../src/node/node.ts'
import { NodeRun } from '../../src/node/run-node.ts'
import { silentLogger } from '../../src/ports.ts'

const dir = mkdtempSync(join(tmpdir(), 'flotilla-removed-'))
afterAll(() => rmSync(dir, { recursive: true }))
const ports = await freePorts(9)
const nodes = ['n1', 'n2', 'n3'].map((name, at) => {
  const [peer, client, admin] = ports.slice(3 * at).map((port) => `127.0.0.1:${port}`)
  return { name, peer: peer!, client: client!, admin: admin!, data: name }
})
const file = { cluster: { name: 'c', partitions: 1 }, nodes }
const cluster = resolveCluster(file, join(dir, 'c.json'), noOverrides)

async function start(name: string) {
  let exit = (_code: number): void => {}
  const ended = new Promise<number>((done) => (exit = done))
  const run = new NodeRun(
    nodeConfig(cluster, name, 'c.json'),
    (config, deps) => FlotillaNode.start(config, deps),
    { on: () => undefined, exit },
    silentLogger,
  )
  await run.start()
  return { name, run, ended }
}

test('a node that has stored its own removal says so at the next start', async () => {
  const open = vi.spyOn(MetaGroup, 'open')
  const all = [await start('n1'), await start('n2'), await start('n3')]
  const metas: MetaGroup[] = await Promise.all(open.mock.results.map(({ value }) => value))
  await Promise.all(all.map(({ run }) => run.untilReady()))
  // The leader is sure to apply its removal before the others cut it off.
  const at = await vi.waitFor(async () => {
    const leader = metas.findIndex(({ isLeader }) => isLeader)
    const removal = { index: leader + 1, expect: 'active', force: true } as const
    const outcome = await metas[leader]!.submit({ kind: 'remove-member', ...removal })
    expect(outcome.ok).toBe(true)
    return leader
  }, 20_000)
  const [removed] = all.splice(at, 1)
  expect(await removed!.ended).toBe(exitExpelled)
  await Promise.all(all.map(({ run }) => run.close()))

  const failure = (await start(removed!.name).catch((error: unknown) => error)) as Error
  expect(failure.message).toContain('was removed from the cluster')
  expect(lastingFault(failure.cause)).toBe('expelled')
}, 90_000)
