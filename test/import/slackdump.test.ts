import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import type { OldMessage } from '../../src/import/archive.ts'
import { readArchive } from '../../src/import/read-archive.ts'
import { writeZip } from './old-exports.ts'
import type { ExportFiles } from './old-exports.ts'

// Where the exports of slackdump 4.4 differ from those of Slack itself.

const folder = mkdtempSync(join(tmpdir(), 'slackdump-'))
let count = 0

afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** What is read of these messages of the channel `lunch`. */
async function read(day: readonly object[], more: ExportFiles = {}): Promise<OldMessage[]> {
  const path = writeZip(join(folder, String(count++)), {
    'users.json': [],
    'channels.json': [{ id: 'C1', name: 'lunch', members: null }],
    'lunch/2024-01-01.json': day.map((it, i) => ({ user: 'U1', ts: `${i + 1}.0`, ...it })),
    ...more,
  })
  const archive = await readArchive(path, `${path}.import`)
  onTestFinished(() => archive.close())
  const found: OldMessage[] = []
  for await (const message of archive.messages(archive.chats[0]!)) found.push(message)
  return found
}

const said = (message: OldMessage): string => message.text(() => undefined).plain

test('a list that is null has nothing in it', async () => {
  const emptyLine = { type: 'rich_text', elements: [{ type: 'rich_text_section', elements: null }] }
  const messages = await read([
    { blocks: null, files: [{ id: 'F1', name: 'menu.pdf' }] },
    { blocks: null, bot_id: 'B1', text: 'built' },
    { bot_id: 'B1', attachments: [{ title: 'Build 7', blocks: null }] },
    { bot_id: 'B1', text: 'done', blocks: [emptyLine] },
  ])
  expect(messages.map(said)).toEqual(['', 'built', 'Build 7', 'done'])
})

test('an empty address or title of a file, and a size of 0, say nothing', async () => {
  const unknown = { title: '', url_private_download: '', original_w: 0, original_h: 0 }
  const files = [
    { ...unknown, name: 'a.png', mimetype: 'image/png', url_private: 'https://slack.test/a' },
    { ...unknown, name: 'Plan', mode: 'external', url_private: 'https://docs.test/plan' },
  ]
  const [message] = await read([{ files }])
  const fetched = vi.spyOn(globalThis, 'fetch')
  onTestFinished(() => fetched.mockRestore())
  fetched.mockImplementation(async (url) => new Response(url as string))
  expect.soft(said(message!)).toBe('Plan')
  expect.soft(message!.files[0]).not.toHaveProperty('width')
  expect(await text(await message!.files[0]!.open())).toBe('https://slack.test/a')
})

test.each([
  ['plan?t=xoxe-1-a', 'plan'],
  ['plan?t=xoxp-1-a&usp=sharing#top', 'plan?usp=sharing#top'],
  ['plan?dl=0&t=xoxc-1-a#top', 'plan?dl=0#top'],
  ['plan?a=1&t=xoxe.xoxp-1-a&z=2', 'plan?a=1&z=2'],
  ['film?t=90', 'film?t=90'],
])('the link to a file elsewhere has no token of the export: %s', async (written, shown) => {
  const files = [{ mode: 'external', url_private: `https://docs.test/${written}` }]
  const [message] = await read([{ files }])
  const url = `https://docs.test/${shown}`
  const { content } = message!.text(() => undefined).done()
  expect(content).toMatchObject({ txt: url, ent: [{ data: { url } }] })
})

test('files are found beside the days of a chat, also of another one', async () => {
  const files = ['F1', 'F2'].map((id) => ({ id, name: 'a-b?.txt' }))
  const sent = { 'lunch/attachments/F1-a-b_.txt': 'one', 'D1/attachments/F2-a-b_.txt': 'two' }
  const [message] = await read([{ files }], sent)
  const contents = message!.files.map(async (file) => text(await file.open()))
  expect(await Promise.all(contents)).toEqual(['one', 'two'])
})

test('a forwarded message is kept without is_share, and previews of links are not', async () => {
  const url = 'https://acme.slack.com/archives/C2/p1700000000000100?thread_ts=1.0&cid=C2'
  const attachments = [{ from_url: url, author_name: 'Ben', text: 'Pizza?', blocks: null }]
  const messages = await read([
    { attachments },
    { text: 'look', attachments },
    { text: `<${url.replace('&', '&amp;')}|there>`, attachments },
    { text: 'news', attachments: [{ from_url: 'https://news.test/1', text: 'preview' }] },
  ])
  expect(messages.map(said)).toEqual(['Ben\nPizza?', 'look\nBen\nPizza?', 'there', 'news'])
})
