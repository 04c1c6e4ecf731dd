import { execFileSync } from 'node:child_process'
import { constants, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { backupId } from '../../src/backup/manifest.ts'
import { openRepository } from '../../src/cli/commands/backup-place.ts'
import { backUpInProcess, backupStepMs } from '../../src/node/backup-process.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { TestCluster, until } from './cluster.ts'
import { RawClient } from './raw-client.ts'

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

test('a backup that hangs is killed, one that gets on may take longer, and one tells what has rotted', async () => {
  await using cluster = await TestCluster.start(1)
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-share-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [time, ending] = [new VirtualTime(0), new AbortController()]
  onTestFinished(() => ending.abort())
  const anna = await RawClient.signUp(cluster.nodes[0]!.client, 'anna') // so that a backup has parts
  anna.close()
  const adminToken = (await cluster.flotilla('admin', 'token')).out.trim()
  const words = [folder, '--admin', cluster.nodes[0]!.admin]
  const rotten: string[] = []
  const onRotten = (paths: readonly string[]) => void rotten.push(...paths)
  const backUp = (timers: Pick<VirtualTime, 'after'>) =>
    backUpInProcess(words, { adminToken, signal: ending.signal, timers, onRotten })

  const mark = join(folder, 'running')
  execFileSync('mkfifo', [mark])
  const hanging = backUp(time)
  const opened = () => open(mark, constants.O_WRONLY | constants.O_NONBLOCK).catch(() => null)
  await using pipe = await until('a reader of the mark', opened)
  time.advance(backupStepMs)
  await expect(hanging).rejects.toThrow('no progress for 30 minutes')
  const refusal = () => pipe.write('1').catch(({ code }: NodeJS.ErrnoException) => code)
  await expect.poll(refusal, { timeout: 15_000 }).toBe('EPIPE')

  rmSync(mark)
  const began = time.now()
  await backUp({
    after(ms, task) {
      const cancel = time.after(ms, task)
      time.advance(ms - 1)
      return cancel
    },
  })
  expect(time.now() - began).toBeGreaterThan(backupStepMs)

  // A month later the next backup reads all parts back.
  const place = openRepository(folder, undefined)
  const made = await place.manifest((await place.ids())[0]!)
  await place.save({ ...made, at: made.at - 31 * 86_400_000 })
  const parts = await place.storage.list('chunks')
  for (const part of parts) writeFileSync(join(folder, part), 'rotten')
  await backUp(time)
  expect(rotten).not.toEqual([])
  expect(parts).toEqual(expect.arrayContaining(rotten))
})
