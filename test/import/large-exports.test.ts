import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { mattermostFiles } from '../../src/import/mattermost.ts'
import { readArchive } from '../../src/import/read-archive.ts'
import { writeFolder } from './old-exports.ts'

const folder = mkdtempSync(join(tmpdir(), 'large-exports-'))
/** More than a call can have arguments. */
const many = 200_000

afterAll(() => rmSync(folder, { recursive: true, force: true }))

test('a list of Slack may have any number of chats', async () => {
  const ofNobody = Array.from({ length: many }, (_, i) => ({ id: `D${i}` }))
  const files = { 'users.json': [], 'dms.json': [...ofNobody, { id: 'D', members: ['U1', 'U2'] }] }
  const archive = await readArchive(writeFolder(join(folder, 'slack'), files), folder)
  await archive.close()
  expect(archive.chats).toMatchObject([{ id: 'D' }])
}, 60_000)

test('people may have sent any number of files that are named like an export of Mattermost', () => {
  const sent = Array.from({ length: many }, (_, i) => `data/${i}.jsonl`)
  expect(mattermostFiles({ names: [...sent, 'import.jsonl'] })).toEqual(['import.jsonl'])
})
