import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { afterEach, expect, test, vi } from 'vitest'
import type { BackupManifest } from '../../src/backup/manifest.ts'
import type { Repository } from '../../src/backup/repository.ts'
import { drill } from '../../src/cli/cluster/backup-drill.ts'
import { LocalCluster } from '../../src/cli/cluster/local-cluster.ts'

vi.mock('node:child_process', { spy: true })

afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

/** A drill that gets as far as the start of its nodes. */
function drillUntil(
  start: (cluster: LocalCluster) => Promise<void>,
  fileBytes = 0,
): Promise<unknown> {
  vi.spyOn(LocalCluster.prototype, 'start').mockImplementation(function (this: LocalCluster) {
    return start(this)
  })
  const size = { nodes: 1, partitions: 4 }
  const manifest = { files: [{ size: fileBytes }] } as unknown as BackupManifest
  return drill(manifest, {} as Repository, size, { progress: () => {} })
}

test('the nodes of a drill do not get the options of the cluster that people use', async () => {
  vi.stubEnv('FLOTILLA_BACKUP_FOLDER', '/mnt/backups')
  vi.stubEnv('FLOTILLA_TICK_MS', 'no number')
  vi.stubEnv('TZ', 'UTC')
  let given: NodeJS.ProcessEnv = {}
  vi.mocked(spawn).mockImplementation((_program, _words, { env = {} }) => {
    given = env
    throw new Error('far enough')
  })
  const ended = drillUntil(async ({ nodes }) => nodes[0]!.start())
  await expect(ended).rejects.toThrow('far enough')
  expect(Object.keys(given).filter((name) => name.startsWith('FLOTILLA_'))).toEqual([])
  expect(given['TZ']).toBe('UTC')
  expect(process.env['FLOTILLA_BACKUP_FOLDER'], 'the caller keeps its own').toBe('/mnt/backups')
})

test('a drill that is interrupted removes its cluster', async () => {
  let dir = ''
  const others = process.listeners('SIGINT')
  const ended = drillUntil(async ({ folder }) => {
    dir = folder.dir
    const own = process.listeners('SIGINT').find((it) => !others.includes(it))
    if (own === undefined) throw new Error('the process would end at once')
    own('SIGINT')
    await new Promise(() => {})
  })
  await expect(ended).rejects.toThrow('interrupted')
  expect(existsSync(dir)).toBe(false)
})

test('a drill that has no room says so before it starts a node', async () => {
  const ended = drillUntil(() => Promise.reject(new Error('started')), 2 ** 60)
  await expect(ended).rejects.toThrow('Name a larger folder with TMPDIR')
})

test('a drill whose folder is missing says which it means', async () => {
  vi.stubEnv('TMPDIR', '/nowhere/at/all')
  const ended = drillUntil(() => Promise.reject(new Error('started')))
  await expect(ended).rejects.toThrow('name another with TMPDIR')
})

test('a drill tells why a node has ended, before it removes the log', async () => {
  vi.mocked(spawn).mockReset()
  vi.stubEnv('NODE_OPTIONS', '--no-such-flag')
  let said = ''
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => ((said += String(text)), true))
  const ended = drillUntil(async (cluster) => {
    cluster.startNode(cluster.nodes[0]!)
    await cluster.nodes[0]!.ready(60_000)
  })
  await expect(ended).rejects.toThrow('n1 ended while it started')
  expect(said).toMatch(/n1 of the drill ended with code 9.*\n.*--no-such-flag/)
})
