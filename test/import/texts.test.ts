import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { fromMarkdown } from '../../src/import/markdown.ts'
import { fromMrkdwn } from '../../src/import/mrkdwn.ts'
import { emojiOf } from '../../src/import/emoji.ts'
import { readArchive } from '../../src/import/read-archive.ts'
import { writeFolder } from './old-exports.ts'

const people = (id: string) =>
  id === 'U1' || id === 'ann' ? { uid: 'usrAnn', name: 'Ann' } : undefined

test('the markup of Slack becomes that of our apps', () => {
  const said = (text: string) => fromMrkdwn(text, people).done()
  expect(said('a &lt; b &amp; c\nnext :tada: :flag-de: :own-emoji: :+1::skin-tone-3:')).toEqual({
    content: 'a < b & c\nnext 🎉 🇩🇪 :own-emoji: 👍',
    head: {},
  })
  expect(said('2*3*4, snake_case_name, 10:100:20 and ~/.ssh')).toMatchObject({
    content: '2*3*4, snake_case_name, 10:100:20 and ~/.ssh',
  })
  expect(said('*very _good_*, `a*b*`')).toEqual({
    content: {
      txt: 'very good, a*b*',
      fmt: [
        { at: 5, len: 4, tp: 'EM' },
        { at: 0, len: 9, tp: 'ST' },
        { at: 11, len: 4, tp: 'CO' },
      ],
    },
    head: { mime: 'text/x-drafty' },
  })
  expect(said('🇩🇪 <@U1>, <@U9|zoe> <https://x.org/?a=1&amp;b=2|here> <#C1|lunch> <!here>')).toEqual(
    {
      content: {
        txt: '🇩🇪 @Ann, @zoe here #lunch @here',
        fmt: [
          { at: 2, len: 4, key: 0 },
          { at: 13, len: 4, key: 1 },
        ],
        ent: [
          { tp: 'MN', data: { val: 'usrAnn' } },
          { tp: 'LN', data: { url: 'https://x.org/?a=1&b=2' } },
        ],
      },
      head: { mime: 'text/x-drafty' },
    },
  )
})

test.for([
  ['`curl <https://a/v1?a=1&amp;b=2>`', 'curl https://a/v1?a=1&b=2', 'CO'],
  ['```ping <http://db|db>; <mailto:git@x|git@x>:a.git```', 'ping db; git@x:a.git', 'CO'],
  ['`<@U1> List<T> &lt;@U1&gt;`', '@Ann List<T> <@U1>', 'CO'],
  ['_see <https://example.com/_next/x> now_', 'see https://example.com/_next/x now', 'EM'],
  ['*`a*b` c*', 'a*b c', 'ST'],
] as const)('%s of Slack reads as it was typed', ([written, txt, tp]) => {
  const fmt = expect.arrayContaining([{ at: 0, len: txt.length, tp }])
  expect(fromMrkdwn(written, people).done().content).toMatchObject({ txt, fmt })
})

test('Markdown becomes what our apps show', () => {
  const said = (text: string) => fromMarkdown(text, people).done()
  expect(said('one < two & three\nnext\n\nlast')).toEqual({
    content: 'one < two & three\nnext\n\nlast',
    head: {},
  })
  expect(said('1. a\n2. b\n\n> quoted')).toMatchObject({ content: '1. a\n2. b\n\n> quoted' })
  expect(said('**x** ~~y~~ `z<1` [l](https://x.org) @ann. mail@ann.org')).toEqual({
    content: {
      txt: 'x y z<1 l @Ann. mail@ann.org',
      fmt: [
        { at: 0, len: 1, tp: 'ST' },
        { at: 2, len: 1, tp: 'DL' },
        { at: 4, len: 3, tp: 'CO' },
        { at: 8, len: 1, key: 0 },
        { at: 10, len: 4, key: 1 },
        { at: 16, len: 12, key: 2 },
      ],
      ent: [
        { tp: 'LN', data: { url: 'https://x.org' } },
        { tp: 'MN', data: { val: 'usrAnn' } },
        { tp: 'LN', data: { url: 'mailto:mail@ann.org' } },
      ],
    },
    head: { mime: 'text/x-drafty' },
  })
})

test.for([
  'takes 5~10 min or 20~30 min',
  'cp ~/a ~/b; PATH=~/bin:~/x',
  '> one\n> two\n> > three\n\nanswer',
  '0. zero\n1. one',
])('the Markdown %j stays as it is', (written) => {
  expect(fromMarkdown(written, people).done().content).toBe(written)
})

test.for([
  ['- [ ] todo\n- [x] done', '• ☐ todo\n• ☑ done'],
  ['- [ ] todo\n\n- [x] done', '• ☐ todo\n• ☑ done'],
  ['- a\n  - a1\n    - a2\n- b', '• a\n  • a1\n    • a2\n• b'],
] as const)('the list %j keeps its shape', ([written, shown]) => {
  expect(fromMarkdown(written, people).done().content).toBe(shown)
})

test.for([
  ['R&amp;D: List&lt;T&gt; &quot;x&quot; &amp;lt; \\&amp;', 'R&D: List<T> "x" &lt; &amp;'],
  ['`&amp;`', '&amp;'],
] as const)('the entities in %j read as in Mattermost', ([written, shown]) => {
  expect(fromMarkdown(written, people).plain).toBe(shown)
})

test.for([
  ['```SELECT a\nFROM b```\nafter', 'SELECT a\nFROM b', '\nafter'],
  ['```ls\npwd```', 'ls\npwd', ''],
  ['```\nls```\n\nafter', 'ls', '\n\nafter'],
  ['```SELECT a\nFROM b\n```', 'SELECT a\nFROM b', ''],
  // Nothing tells a language with further words from a first line such as `export A="b"`.
  ['```js title="a"\nf()\n```', 'js title="a"\nf()', ''],
  ['```c++\nf("```");\n```\nafter', 'f("```");', '\nafter'],
] as const)('the code in %j has all its lines, and no others', ([written, code, rest]) => {
  const read = fromMarkdown(written, people)
  expect(read.plain).toBe(code + rest)
  const fmt = expect.arrayContaining([{ at: 0, len: code.length, tp: 'CO' }])
  expect(read.done().content).toMatchObject({ fmt })
})

test.for([
  ['[Q&amp;A](https://e.x/?a&amp;b)', 'Q&A', 'https://e.x/?a&b'],
  ['<https://e.x/?a&amp;b>', 'https://e.x/?a&b', 'https://e.x/?a&b'],
  ['![Q&amp;A](https://e.x/?a&amp;b)', 'Q&A', 'https://e.x/?a&b'],
  ['https://e.x/@ann/:tada:/b', 'https://e.x/@ann/:tada:/b', 'https://e.x/@ann/:tada:/b'],
  ['[@ann :tada:](https://e.x)', '@ann 🎉', 'https://e.x'],
  ['<https://ci.x/1|build #1>', 'build #1', 'https://ci.x/1'],
] as const)('%s is one link, and mentions nobody', ([written, txt, url]) => {
  const ent = [{ tp: 'LN', data: { url } }]
  expect(fromMarkdown(written, people).done().content).toMatchObject({ txt, ent })
})

test('what programs have said in Slack with blocks alone is there', async () => {
  const section = (text: string) => ({ type: 'section', text: { type: 'mrkdwn', text } })
  const blocks = [
    { type: 'header', text: { type: 'plain_text', text: 'Build 7' } },
    { type: 'section', fields: [{ type: 'mrkdwn', text: 'It &lt;failed&gt;' }] },
    {
      type: 'actions',
      elements: [{ type: 'button', text: { type: 'plain_text', text: 'Again' } }],
    },
    {
      type: 'context',
      elements: [
        { type: 'image', alt_text: '' },
        { type: 'mrkdwn', text: 'main' },
      ],
    },
  ]
  const item = { elements: [{ type: 'text', text: 'third' }] }
  const list = { type: 'rich_text_list', style: 'ordered', indent: 1, offset: 2, elements: [item] }
  const cells = [{ type: 'raw_text', text: '<Pen>' }, null, { type: 'raw_number', value: 0 }]
  const said = [
    { text: "This content can't be displayed.", blocks },
    { text: '', attachments: [{ fallback: '[no preview available]', blocks: [section('Done')] }] },
    { text: 'Hello', blocks: [section('Hello')] },
    { blocks: [{ type: 'rich_text', elements: [list] }] },
    { blocks: [{ type: 'table', rows: [cells] }] },
  ].map((message, i) => ({ type: 'message', bot_id: 'B1', ts: `${i + 1}.0`, ...message }))
  const files = {
    'users.json': [],
    'channels.json': [{ id: 'C1', name: 'builds' }],
    'builds/2021-03-01.json': said,
  }
  const folder = mkdtempSync(join(tmpdir(), 'texts-'))
  const archive = await readArchive(writeFolder(join(folder, 'export'), files), folder)
  const texts: unknown[] = []
  for await (const message of archive.messages(archive.chats[0]!)) {
    texts.push(message.text(people).done().content)
  }
  await archive.close()
  rmSync(folder, { recursive: true })
  expect(texts).toEqual([
    'Build 7\nIt <failed>\nmain',
    'Done',
    'Hello',
    '  3. third',
    '<Pen> |  | 0',
  ])
})

test.each([
  ['+1::skin-tone-3', '👍'],
  ['wave_medium_dark_skin_tone', '👋'],
  ['thinking_face', '🤔'],
  ['male-technologist', '👨‍💻'],
  ['female-farmer', '👩‍🌾'],
  ['large_red_square', '🟥'],
  ['satellite', '🛰️'],
  ['flag-de', '🇩🇪'],
  ['constructor', undefined],
  ['party-parrot', undefined],
])('the emoji %s is %s', (name, emoji) => {
  expect(emojiOf(name)).toBe(emoji)
})

test('Markdown that is nested too deep is taken as it was written', () => {
  const written = `${'>'.repeat(16_000)}x`
  expect(fromMarkdown(written, people).done()).toEqual({ content: written, head: {} })
})

test('code with many empty lines does not hold up the import', () => {
  const code = `a${'\n'.repeat(16_000)}b`
  expect(fromMarkdown(`\`\`\`\n${code}\n\`\`\``, people).plain).toBe(code)
})

test('nor does a name with many dots', () => {
  const written = `@ann${'.'.repeat(600_000)}x`
  expect(fromMarkdown(written, people).plain).toBe(written)
})

test.for([
  ['я', 400_000],
  ['🇩🇪', 3_000],
  ['👩🏽‍🌾', 3_000],
  ['e\u0301\u0316', 3_000],
] as const)('formats of a long text count %s as one character', ([character, count]) => {
  for (const start of count > 3_000 ? [''] : ['', 'a', 'ab', 'abc']) {
    const { content } = fromMrkdwn(`${start}${character.repeat(count)} *end*`, people).done()
    expect(content).toHaveProperty('fmt', [{ at: start.length + count + 1, len: 3, tp: 'ST' }])
  }
})
