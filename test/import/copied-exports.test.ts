import { mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, expect, test } from 'vitest'
import { openArchive } from '../../src/import/archive-files.ts'
import { ArchiveUnusable } from '../../src/import/archive.ts'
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
function contentOf(files: ExportFiles, form: (typeof forms)[number] = 'zip') {
  return contentAt(packings[form](join(folder, String(count++)), files))
}

async function contentAt(path: string) {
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

/** Longer than a block that is read at once, so that a letter is cut in two. */
const long = '日é'.repeat(20_000)
const savings = {
  'UTF-8 with a mark': (it: string) => Buffer.from(`\ufeff${it}`),
  'UTF-16': (it: string) => Buffer.from(`\ufeff${it}`, 'utf16le'),
}

test.for(Object.entries(savings))('files that Windows has saved in %s', async ([, saved]) => {
  const edited = saved(JSON.stringify(day({ text: long })))
  expect(await contentOf({ ...slack('c'), 'c/2024-01-01.json': edited })).toEqual([long])
  const lines = [long, 'a\u2028b'].map((message) => JSON.stringify({ post: { ...post, message } }))
  const found = await contentOf({ 'import.jsonl': saved(`${lines.join('\r\n')}\r\n`) })
  expect(found).toEqual([long, 'a\u2028b'])
})

test('a file in an older encoding is refused, because its letters would be lost', async () => {
  const saved = (json: object): Buffer => Buffer.from(JSON.stringify(json), 'latin1')
  const users = { ...slack('c'), 'users.json': saved([{ id: 'U1', name: 'rené' }]) }
  await expect(contentOf(users)).rejects.toThrow(/^users.json .* UTF-8/)
  const lines = { 'import.jsonl': saved({ post: { ...post, message: 'café' } }) }
  await expect(contentOf(lines)).rejects.toThrow(/^import.jsonl .* UTF-8/)
})

test('a private channel stays private, also in the list of the open ones', async () => {
  const channels = [true, false].map((is_private) => ({ id: `C${is_private}`, is_private }))
  const files = { 'users.json': [], 'channels.json': channels }
  const archive = await readArchive(writeZip(join(folder, 'private'), files), folder)
  await archive.close()
  expect(archive.chats).toMatchObject([{ isOpen: false }, { isOpen: true }])
})

test('a file of a folder that cannot be opened is named, and not taken for a silent node', async () => {
  const path = writeFolder(join(folder, 'unreadable'), { 'plan.pdf': 'a plan' })
  const files = await openArchive(path)
  rmSync(join(path, 'plan.pdf')) // root may read a file without rights
  const read = files.open('plan.pdf').then(text)
  await expect(read).rejects.toThrow(ArchiveUnusable)
  await expect(read).rejects.toThrow('plan.pdf cannot be read: ENOENT')
})

test('a file of Mattermost by itself is refused with the cure', async () => {
  const lines = join(writeFolder(join(folder, 'bare'), mattermostLines({ post })), 'import.jsonl')
  await expect(readArchive(lines, folder)).rejects.toThrow('name that folder')
})

test('folders of Slack that fit no chat are named', async () => {
  const unpacked = { '├⌐t├⌐/2024-01-01.json': day(), 'FC:F1:Plan/2024-01-01.json': day() }
  const path = writeZip(join(folder, 'garbled'), { ...slack('été'), ...unpacked })
  const archive = await readArchive(path, folder)
  await archive.close()
  expect([...archive.unread]).toEqual([[expect.stringMatching(/such as "├⌐t├⌐"$/), 2]])
})

const withUpload = {
  ...slack('c'),
  'c/2024-01-01.json': day({ text: 'pay 100', files: [{ id: 'F1' }] }),
  '__uploads/F1/plan.txt': 'the whole plan',
}

test.for([
  ['c/2024-01-01.json', 'pay 100', 'pay 900'],
  ['__uploads/F1/plan.txt', 'whole plan', 'whole\0\0\0\0\0'],
] as const)('%s is refused if it is damaged in the zip', async ([name, right, wrong]) => {
  const path = writeZip(join(folder, String(count++)), withUpload)
  writeFileSync(path, readFileSync(path, 'latin1').replace(right, wrong), 'latin1')
  await expect(contentAt(path)).rejects.toThrow(
    `${name} cannot be read from the zip: its checksum is wrong`,
  )
})

// Real exports are deflated, and most holes are noticed before the checksum is.
test.for([
  [
    'its header is gone',
    (zip: Buffer, name: string) => zip.fill(0, zip.indexOf(name) - 30, zip.indexOf(name)),
  ],
  [
    'it does not inflate',
    (zip: Buffer, name: string) => zip.writeUInt16LE(8, zip.lastIndexOf(name) - 36),
  ],
] as const)('a file in a zip is named if %s', async ([, damage]) => {
  const name = '__uploads/F1/plan.txt'
  const path = writeZip(join(folder, String(count++)), withUpload)
  const zip = readFileSync(path)
  damage(zip, name)
  writeFileSync(path, zip)
  const failure: unknown = await contentAt(path).catch((error: unknown) => error)
  expect(String(failure)).toContain(`${name} cannot be read from the zip`)
  expect(failure).not.toHaveProperty('code') // an upload would take it for a fault of the network
})

test.for(['c', 'c/2024-01-01.json'])('a link in the place of %s is refused', async (name) => {
  const path = writeFolder(join(folder, String(count++)), withUpload)
  renameSync(join(path, name), `${path}.elsewhere`)
  symlinkSync(`${path}.elsewhere`, join(path, name))
  await expect(contentAt(path)).rejects.toThrow(`${name} is a symbolic link`)
})
