import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { backupId } from '../../src/backup/manifest.ts'
import { TestCluster, until } from './cluster.ts'

test('a node whose folder of backups hangs starts, says so, and ends when it is stopped', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-share-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  mkdirSync(join(folder, 'backups'))
  writeFileSync(join(folder, 'backups', backupId(Date.now())), '')
  // Who opens a pipe without a writer waits, as on a share whose server is gone.
  execFileSync('mkfifo', [join(folder, 'made-by')])
  await using cluster = await TestCluster.start(1, {
    'backup-folder': folder,
    'backup-every-s': 60,
  })
  const failure = async () => (await cluster.admin(0, '/v1/status')).body.backups.failure
  await expect.poll(failure, { timeout: 20_000 }).toContain('does not answer')
  const { process: child, logFile } = cluster.nodes[0]!
  cluster.signal(0, 'SIGTERM')
  await until('its end', () => child?.signalCode === 'SIGKILL')
  expect(readFileSync(logFile, 'utf8')).toContain('the folder of backups hangs')
})
