import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { exitCodes } from '../../src/cli/exit-codes.ts'
import { readMembership, writeMembership } from '../../src/config/membership.ts'
import { createSecretFile } from '../../src/config/secrets.ts'
import { packageFolder } from '../../src/node/version.ts'

/** The program as it is built: `npm test` builds first. */
const program = join(packageFolder(), 'dist/src/cli/flotilla.cjs')
const node = (...args: string[]) => spawnSync(process.execPath, args, { encoding: 'utf8' })

test('config set stores for the user of a node what config check then finds', () => {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-config-set-'))
  onTestFinished(() => rmSync(data, { recursive: true }))
  const cluster = { name: 'c', partitions: 1, replicationFactor: 3, virtualNodes: 1 }
  createSecretFile(join(data, 'secret'))
  writeMembership(data, {
    format: 1,
    clusterId: 'c1',
    index: 4,
    cluster: { ...cluster, profile: 'development' },
    self: { name: 'n4', zone: '', peer: 'h:1', client: 'h:2', admin: 'h:3' },
    members: [],
    options: {},
  })
  const set = ['config', 'set', '--data', data, '--profile', 'production', '--tick-ms', '40']

  const stranger = join(data, 'stranger.cjs')
  writeFileSync(stranger, 'const own = process.getuid(); process.getuid = () => own + 1')
  expect(node('--require', stranger, program, ...set)).toMatchObject({
    status: exitCodes.usage.code,
    stderr: expect.stringContaining('belongs to another user'),
  })
  expect(readMembership(data)?.options).toEqual({})

  expect(node(program, ...set, '--goim-trust-mids', 'false').status).toBe(0)
  expect(readMembership(data)?.options).toEqual({ 'tick-ms': 40, 'goim-trust-mids': false })
  const missing = node(program, ...set, '--backup-folder', join(data, 'unmounted', 'backups'))
  expect(missing.stdout).toMatch(/backup-folder: .*\n +cure: /)
  expect(node(program, 'config', 'check', '--data', data).stdout).toContain('in production')
})
