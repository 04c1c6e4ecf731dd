import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, expect, test } from 'vitest'
import { readArchive } from '../../src/import/read-archive.ts'
import { mattermostLines, writeFolder, writeZip } from './old-exports.ts'
import type { ExportFiles } from './old-exports.ts'

// Exports that people have unpacked, edited or packed again on their own machines.

const folder = mkdtempSync(join(tmpdir(), 'copied-exports-'))
const packings = { zip: writeZip, folder: writeFolder }
const forms = ['zip', 'folder'] as const
let count = 0

afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** The text of each message, and the content of its files. */
async function contentOf(files: ExportFiles, form: (typeof forms)[number] = 'zip') {
  const path = packings[form](join(folder, String(count++)), files)
  const archive = await readArchive(path, `${path}.import`)
  const found: string[] = []
  try {
    for await (const message of archive.messages(archive.chats[0]!)) {
      found.push(message.text(() => undefined).plain)
      for (const file of message.files) found.push(await text(await file.open()))
    }
  } finally {
    await archive.close()
  }
  return found
}

const post = { team: 't', channel: 'c', user: 'ann', create_at: 5, message: 'hi' }
const slack = (name: string): ExportFiles => ({
  'users.json': [],
  'channels.json': [{ id: 'C1', name }],
})
const day = (more = {}): object[] => [{ user: 'U1', text: 'hi', ts: '1.0', ...more }]

test.for(forms)('a name in a %s is found whether its letters are composed or not', async (form) => {
  const spellings = ['NFC', 'NFD'].map((how) => 'café-ガイド'.normalize(how))
  for (const [listed, stored] of [spellings, spellings.toReversed()]) {
    const channel = { ...slack(listed!), [`${stored}/2024-01-01.json`]: day() }
    expect(await contentOf(channel, form)).toEqual(['hi'])
    const lines = mattermostLines({ post: { ...post, attachments: [{ path: `1/${listed}` }] } })
    expect(await contentOf({ ...lines, [`data/1/${stored}`]: 'plan' }, form)).toEqual([
      'hi',
      'plan',
    ])
  }
})

test.for(forms)('what macOS adds to a %s takes the place of no file', async (form) => {
  const sent = {
    ...slack('c'),
    'c/2024-01-01.json': day({ files: [{ id: 'F1' }, { id: 'F2' }] }),
    '__uploads/F1/plan.txt': 'plan',
    '__uploads/F2/._sent': 'sent',
  }
  for (const added of [
    '__MACOSX/__uploads/F1/._plan.txt',
    '__uploads/F1/._plan.txt',
    '__uploads/F1/.DS_Store',
  ]) {
    expect(await contentOf({ ...sent, [added]: 'of macOS' }, form)).toEqual(['hi', 'plan', 'sent'])
  }
  const lines = { ...mattermostLines({ post }), '._import.jsonl': 'of macOS' }
  expect(await contentOf(lines, form)).toEqual(['hi'])
})
