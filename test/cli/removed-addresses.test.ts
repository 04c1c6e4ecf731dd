import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { nodesServing } from '../../src/cli/cluster/find-cluster.ts'
import { chatCommand } from '../../src/cli/commands/chat.ts'
import { importCommand } from '../../src/cli/commands/import.ts'
import { loadCluster, noOverrides } from '../../src/config/config.ts'
import { membershipFile } from '../../src/config/membership.ts'
import { knownMembersFile } from '../../src/placement/known-members.ts'

function node(index: number) {
  const at = (port: number) => `127.0.0.1:${index}${port}`
  return { name: `n${index}`, peer: at(1), client: at(2), admin: at(3), api: at(4) }
}

/** Returns a cluster file with n1 and n2. Beside the folder of n2, which knows these members, n3 and n4 have joined. */
function machine(members: readonly number[]): string {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-removed-addresses-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const write = (path: string, value: object) =>
    writeFileSync(join(dir, path), JSON.stringify(value))
  const nodes = [1, 2].map((index) => ({ ...node(index), data: `n${index}` }))
  write('c.json', { cluster: { name: 'c', secretFile: 'secret' }, nodes })
  writeFileSync(join(dir, 'secret'), new Uint8Array(32).fill(7), { mode: 0o600 })
  for (const index of [2, 3, 4]) mkdirSync(join(dir, `n${index}`))
  for (const index of [3, 4]) {
    const cluster = { name: 'c', profile: 'production' }
    const membership = { format: 1, clusterId: '', index, cluster, self: node(index), members: [] }
    write(join(`n${index}`, membershipFile), membership)
  }
  write(
    join('n2', knownMembersFile),
    members.map((index) => ({ index, ...node(index) })),
  )
  return join(dir, 'c.json')
}

test.each([
  { members: [1, 2, 3], asked: ['n1', 'n2'] },
  { members: [2, 3], asked: ['n2'] },
  { members: [4, 5], asked: ['n4'] },
  { members: [5], asked: [] },
])('with the members $members, passwords and app keys go to $asked', ({ members, asked }) => {
  const cluster = loadCluster(machine(members), noOverrides)
  for (const kind of ['client', 'api'] as const)
    expect(nodesServing(kind, cluster).map(({ name }) => name)).toEqual(asked)
})

test.each([
  ['--api HOST:PORT', importCommand],
  ['--node HOST:PORT', chatCommand],
])('if all nodes that this machine knows were removed, a command asks for %s', async (cure, it) => {
  const config = machine([5])
  const words = { config, archive: join(config, '../export'), user: '' }
  await expect(it.handler(words as never)).rejects.toThrow(cure)
})
