import { spawn, spawnSync } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { chmodSync, mkdtempSync, promises, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { S3mini } from 's3mini'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { openStorage } from '../../src/backup/storage.ts'
import { until } from '../e2e/cluster.ts'

/** Folders, and a bucket of a real S3 server: moto, from PyPI (`pip install 'moto[server]'`). */
const program = process.env['MOTO_SERVER'] ?? 'moto_server'
const isMissing = spawnSync(program, ['--help']).error !== undefined
const folder = mkdtempSync(join(tmpdir(), 'flotilla-storage-'))
const settingsFile = join(folder, 's3.json')
let server: ChildProcess | undefined

beforeAll(async () => {
  if (isMissing) return
  const [port] = await freePorts(1)
  server = spawn(program, ['-H', '127.0.0.1', '-p', String(port)], { stdio: 'ignore' })
  const settings = {
    endpoint: `http://127.0.0.1:${port}/backups`,
    region: 'eu-west-1',
    accessKeyId: 'key',
    secretAccessKey: 'secret',
  }
  writeFileSync(settingsFile, JSON.stringify(settings))
  await until('the bucket', () => new S3mini(settings).createBucket(), 30_000)
}, 40_000)
afterAll(() => {
  server?.kill()
  rmSync(folder, { recursive: true })
})

const places = [join(folder, 'new/place'), ...(isMissing ? [] : [`s3:${settingsFile}`])]

describe.each(places)('%s (a bucket needs moto)', (place) => {
  test('what was written is there, whole and listed, until it is removed', async () => {
    const storage = openStorage(place)
    expect(await storage.read('chunks/aa/one')).toBe(null)
    expect(await storage.list('chunks')).toEqual([])
    const bytes = Buffer.alloc(3_000_000, 'bytes')
    await storage.write('chunks/aa/one', bytes)
    await storage.write('chunks/bb/two', Buffer.from('2'))
    await storage.write('chunks/bb/two', Buffer.from('3'))
    await storage.write('backups/x', Buffer.from('4'))
    expect(Buffer.compare((await storage.read('chunks/aa/one'))!, bytes)).toBe(0)
    expect((await storage.read('chunks/bb/two'))!.toString()).toBe('3')
    expect((await storage.list('chunks')).sort()).toEqual(['chunks/aa/one', 'chunks/bb/two'])
    await storage.remove('chunks/aa/one')
    await storage.remove('chunks/aa/one')
    expect(await storage.list('chunks')).toEqual(['chunks/bb/two'])
  })
})

test('a list of a folder passes over a name whose file has gone, as a draft does at any time', async () => {
  const storage = openStorage(join(folder, 'busy'))
  await storage.write('backups/1', Buffer.from('1'))
  symlinkSync('gone', join(folder, 'busy/backups/2.part'))
  expect(await storage.list('backups')).toEqual(['backups/1'])
})

test('what was removed from a folder does not come back with a loss of power', async () => {
  const { open, readdir } = promises
  const storage = openStorage(join(folder, 'lasting'))
  const backups = join(storage.name, 'backups')
  let onDisk: string[] = []
  promises.open = async (path, flags, mode) => {
    const file = await open(path, flags, mode)
    const sync = async (): Promise<void> => void (onDisk = await readdir(path))
    return path === backups ? Object.assign(file, { sync }) : file
  }
  syncBuiltinESMExports()
  onTestFinished(() => {
    promises.open = open
    syncBuiltinESMExports()
  })
  await storage.remove('backups/1') // there is no folder yet
  for (const id of ['1', '2']) await storage.write(`backups/${id}`, Buffer.from(id))
  await storage.remove('backups/1')
  expect(onDisk).toEqual(['2'])
})

test('a backup that another user has made is named with what gives it back', async () => {
  const storage = openStorage(join(folder, 'shared'))
  await storage.write('backups/x', Buffer.from('1'))
  chmodSync(join(storage.name, 'backups/x'), 0)
  // Root may read everything.
  const isRoot = process.geteuid?.() === 0
  if (isRoot) process.seteuid?.(65_534)
  try {
    await expect(storage.read('backups/x')).rejects.toThrow(`chown -R USER ${storage.name}`)
  } finally {
    if (isRoot) process.seteuid?.(0)
  }
})
