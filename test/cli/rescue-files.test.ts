import { randomBytes } from 'node:crypto'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import { openRepository } from '../../src/cli/commands/backup-place.ts'
import { missingFilesText } from '../../src/cli/commands/backup-texts.ts'
import { program } from '../../src/cli/program.ts'
import { blockBytes } from '../../src/files/copy-format.ts'
import { CopyReader } from '../../src/files/copy-reader.ts'
import { keeperFile } from '../../src/files/file-store.ts'
import { startNode } from '../../src/node/start-node.ts'
import { RawClient } from '../e2e/raw-client.ts'

/** A stopped node that keeps one file itself. */
const dir = mkdtempSync(join(tmpdir(), 'flotilla-rescue-files-'))
const data = join(dir, 'n1')
const content = randomBytes(2 * blockBytes + 1)

beforeAll(async () => {
  const node = await startNode({ data })
  const anna = await RawClient.signUp(node.client, 'anna')
  const body = new FormData()
  body.append('file', new Blob([content]), 'a')
  const headers = { 'x-tinode-apikey': node.apiKey, 'x-tinode-auth': `Token ${anna.token}` }
  const made = await fetch(`http://${node.client}/v0/file/u/`, { method: 'POST', headers, body })
  expect(made.status).toBe(200)
  anna.close()
  await node.close()
}, 60_000)
afterEach(() => void vi.restoreAllMocks())
afterAll(() => rmSync(dir, { recursive: true }))

/** Another folder like it, and the path of its copy of the file. */
function twin(): { folder: string; copy: string } {
  const folder = mkdtempSync(join(dir, 'twin-'))
  cpSync(data, folder, { recursive: true })
  const below = readdirSync(join(folder, 'files'), { recursive: true, withFileTypes: true })
  const { parentPath, name } = below.find((it) => it.isFile())!
  return { folder, copy: join(parentPath, name) }
}

async function rescue(...folders: string[]) {
  const place = mkdtempSync(join(dir, 'backup-'))
  let said = ''
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => ((said += String(text)), true))
  await program(['backup', 'rescue', place, '--data', ...folders]).parseAsync()
  const backups = openRepository(place, undefined)
  return { said, manifest: await backups.manifest((await backups.ids())[0]!) }
}

function failToRead(copy: string, code: string): void {
  const open = CopyReader.open.bind(CopyReader)
  const error = Object.assign(new Error(`${code}, read`), { code })
  vi.spyOn(CopyReader, 'open').mockImplementation((path) =>
    path === copy ? Promise.reject(error) : open(path),
  )
}

test('a copy that the disk cannot read is passed over', async () => {
  const { folder, copy } = twin()
  failToRead(copy, 'EIO')
  expect((await rescue(folder, data)).manifest).toMatchObject({ files: [{}], missingFiles: [] })
  expect((await rescue(folder)).manifest.missingFiles).toEqual([`fil:${basename(copy)}`])
})

/** A folder whose copy is damaged in these blocks. */
function damagedIn(...blocks: number[]): string {
  const { folder, copy } = twin()
  const bytes = readFileSync(copy)
  for (const block of blocks) bytes[block * blockBytes]! ^= 1
  writeFileSync(copy, bytes)
  return folder
}

test('a file is put together from damaged copies, if each block is good in one', async () => {
  const [first, second] = [damagedIn(0, 2), damagedIn(1)]
  expect((await rescue(first, second)).manifest).toMatchObject({ files: [{}], missingFiles: [] })
  expect((await rescue(first, damagedIn(2))).manifest.missingFiles).toHaveLength(1)
})

test('a copy that the operator may not read is not given up', async () => {
  const { folder, copy } = twin()
  failToRead(copy, 'EACCES')
  await expect(rescue(folder)).rejects.toThrow('EACCES')
})

test('a file without a whole copy is named, with a cure that fits', async () => {
  const { folder, copy } = twin()
  writeFileSync(copy, 'x', { flag: 'a' })
  const { said, manifest } = await rescue(folder)
  expect(said).toMatch(/1 file had no whole copy\. Name more folders with --data/)
  for (const text of [said, missingFilesText(manifest)]) {
    expect(text).toContain(`fil:${basename(copy)}`)
    expect(text).not.toContain('bucket')
  }
  expect(missingFilesText(manifest)).toContain('flotilla file delete')
})

test('the folder of an older version may be of a cluster with a bucket', async () => {
  const { folder, copy } = twin()
  for (const path of [copy, join(folder, keeperFile)]) rmSync(path)
  expect((await rescue(folder)).said).toMatch(/1 file had no whole copy.*--file-s3/)
})
