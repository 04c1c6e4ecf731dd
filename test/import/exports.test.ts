import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, expect, test } from 'vitest'
import type { Archive, OldMessage } from '../../src/import/archive.ts'
import { readArchive } from '../../src/import/read-archive.ts'
import { mattermostLines, writeFolder, writeZip } from './old-exports.ts'
import type { ExportFiles } from './old-exports.ts'

const folder = mkdtempSync(join(tmpdir(), 'exports-'))
let count = 0

afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** What a chat says, as `author: text`. */
async function said(archive: Archive, id: string): Promise<string[]> {
  const chat = archive.chats.find((it) => it.id === id)
  const nobody = (): undefined => undefined
  const lines: string[] = []
  for await (const message of archive.messages(chat!)) {
    const files = message.files.map(({ name }) => ` [${name}]`).join('')
    lines.push(`${message.from}: ${message.text(nobody).plain}${files}`)
  }
  return lines
}

function read(files: ExportFiles): Promise<Archive> {
  const path = join(folder, String(count++))
  return readArchive(writeFolder(path, files), `${path}.import`)
}

test('an organisation in Slack has people and channels of its own, and those of each workspace', async () => {
  const say = (ts: string, text: string) => ({ type: 'message', user: 'U1', text, ts })
  const archive = await read({
    'org_users.json': [{ id: 'U1', name: 'ann', deleted: false }],
    'channels.json': [{ id: 'C0', name: 'everybody', members: ['U1'] }],
    'everybody/2024-01-01.json': [say('1.0', 'all')],
    'teams/east/users.json': [
      { id: 'U1', name: 'ann', deleted: true },
      { id: 'U2', name: 'ben' },
    ],
    'teams/east/channels.json': [
      { id: 'C1', name: 'general', members: ['U1'] },
      { id: 'C3', name: 'shared', members: ['U1'] },
    ],
    'teams/east/general/2024-01-01.json': [say('1.0', 'east')],
    'teams/east/shared/2024-01-02.json': [say('3.0', 'third')],
    'teams/west/users.json': [],
    'teams/west/channels.json': [
      { id: 'C2', name: 'general', members: [] },
      { id: 'C3', name: 'shared', members: ['U2'] },
    ],
    'teams/west/general/2024-01-01.json': [say('1.0', 'west')],
    'teams/west/shared/2024-01-01.json': [say('1.0', 'first')],
    'teams/west/shared/2024-01-02.json': [say('2.0', 'second')],
    'dms.json': [{ id: 'D1', members: ['U1', 'U2'] }],
    'D1/2024-01-02.json': [say('2.0', 'later')],
    'teams/west/dms.json': [{ id: 'D2', members: ['U2', 'U1'] }],
    'teams/west/D2/2024-01-01.json': [say('1.0', 'before')],
    'FC:F1:plan/2024-01-01.json': [say('1.0', 'about a file')],
  })
  expect(archive.people.map(({ id, isActive }) => [id, isActive])).toEqual([
    ['U1', true],
    ['U2', true],
  ])
  const longestFirst = ['C3', 'D1', 'C1', 'C2', 'C0']
  expect(archive.chats.map(({ id }) => id)).toEqual(longestFirst)
  expect(await said(archive, 'D1')).toEqual(['U1: before', 'U1: later'])
  expect(await said(archive, 'C0')).toEqual(['U1: all'])
  expect(await said(archive, 'C1')).toEqual(['U1: east'])
  expect(await said(archive, 'C2')).toEqual(['U1: west'])
  expect(await said(archive, 'C3')).toEqual(['U1: first', 'U1: second', 'U1: third'])
  expect(archive.chats.find(({ id }) => id === 'C3')?.members).toEqual(['U1', 'U2'])
  expect([...archive.unread.values()]).toEqual([1])
})

test('all kinds of messages that people see in Slack', async () => {
  const messages = [
    { user: 'U1', text: 'see <#C1> and <#C1|>' },
    { subtype: 'channel_topic', user: 'U1', text: 'set the topic' },
    {
      subtype: 'bot_message',
      bot_id: 'B7',
      text: 'short',
      blocks: [{ type: 'header', text: { text: 'long' } }],
    },
    { subtype: 'bot_message', username: 'cron', text: 'old' },
    { subtype: 'bot_message', bot_id: 'B1', username: 'Nagios', text: 'full' },
    { subtype: 'bot_message', bot_id: 'B1', username: 'Jenkins', text: 'built' },
    { subtype: 'file_comment', comment: { user: 'U2', comment: 'nice' }, text: '<@U2> commented' },
    { subtype: 'huddle_thread', user: 'U1', text: '' },
    { subtype: 'slackbot_response', user: 'USLACKBOT', text: 'ha' },
    { subtype: 'tombstone', hidden: true, user: 'USLACKBOT', text: 'This message was deleted.' },
    { user: 'U1', text: '', files: [{ id: 'F1', mode: 'tombstone' }] },
    {
      user: 'U1',
      text: '',
      files: [{ mode: 'external', title: 'Plan', url_private: 'https://x.org' }],
    },
    { user: 'U1', text: '', file: { id: 'F2', name: 'a.txt', mimetype: 'text/plain' } },
    {
      user: 'U1',
      text: 'look',
      attachments: [
        { from_url: 'https://x.org', text: 'preview' },
        {
          from_url: 'https://x.slack.com/1',
          is_share: true,
          author_name: 'Ben',
          text: 'passed on',
          files: [{ id: 'F3', name: 'b.pdf' }],
        },
      ],
    },
  ].map((it, i) => ({ type: 'message', ts: `${i + 1}.0`, ...it }))
  const archive = await read({
    'users.json': [{ id: 'U7', name: 'deploy', is_bot: true, profile: { bot_id: 'B7' } }],
    'channels.json': [{ id: 'C1', name: 'lunch', purpose: { value: '<#C1> &amp; more' } }],
    'lunch/2024-01-01.json': messages,
    '__uploads/F2/a.txt': 'in the archive',
  })
  expect(archive.chats[0]?.about).toBe('#lunch & more')
  expect(await said(archive, 'C1')).toEqual([
    'U1: see #lunch and #lunch',
    'U7: long',
    'bot-cron: old',
    'bot-B1-Nagios: full',
    'bot-B1-Jenkins: built',
    'U2: nice',
    'U1: 📞 Huddle',
    'USLACKBOT: ha',
    'U1:  [file]',
    'U1: Plan',
    'U1:  [a.txt]',
    'U1: look\nBen\npassed on [b.pdf]',
  ])
})

test('a file whose type Slack did not know has one, and unnamed people who reacted are counted', async () => {
  const files = [{ id: 'F1', name: 'notes', mimetype: '' }]
  const reactions = [{ name: 'tada', users: ['U1'], count: 3 }]
  const archive = await read({
    'users.json': [],
    'channels.json': [{ id: 'C1', name: 'lunch' }],
    'lunch/2024-01-01.json': [{ type: 'message', user: 'U1', ts: '1.0', files, reactions }],
  })
  for await (const message of archive.messages(archive.chats[0]!)) {
    expect(message.files).toMatchObject([{ name: 'notes', type: 'application/octet-stream' }])
    expect(message.reactions.map(({ from }) => from)).toEqual(['U1', undefined, undefined])
  }
  expect(archive.done()).toBe(1)
})

test('the names in a zip of Slack are in UTF-8, although it does not say so', async () => {
  const path = writeZip(join(folder, 'names.zip'), {
    'users.json': [],
    'channels.json': [{ id: 'C1', name: 'équipe-été' }],
    'équipe-été/2024-01-01.json': [{ type: 'message', user: 'U1', text: 'hi', ts: '1.0' }],
  })
  const archive = await readArchive(path, join(folder, 'names'))
  expect(await said(archive, 'C1')).toEqual(['U1: hi'])
  await archive.close()
})

test('what Mattermost writes for programs, deleted channels and more than one file', async () => {
  const post = (create_at: number, more: object): object => {
    return { type: 'post', post: { team: 't', channel: 'gone', user: 'ann', create_at, ...more } }
  }
  const lines = (...all: object[]): string => all.map((it) => JSON.stringify(it)).join('\n')
  const hook = {
    override_username: 'Build Bot',
    attachments: [{ title: 'Build', fields: [{ title: 'State', value: 7 }] }],
  }
  const archive = await read({
    'data/1/train.jsonl': '{"text": "somebody sent this"}',
    'a.jsonl': lines(
      { type: 'version', version: 1, info: { generator: 'mattermost-server' } },
      { type: 'user', user: { username: 'bot' } },
      { type: 'bot', bot: { username: 'bot', display_name: 'Bot' } },
      post(2, { message: 'two', attachments: [{ path: '1/train.jsonl' }] }),
    ),
    'b.jsonl': lines(post(1, { message: '', props: hook })),
  })
  expect(archive.people).toEqual([{ id: 'bot', login: 'bot', name: 'Bot', isActive: false }])
  expect(archive.chats).toMatchObject([{ id: 't:gone', name: 'gone', isClosed: true }])
  expect(await said(archive, 't:gone')).toEqual([
    'webhook-Build_Bot: Build\nState: 7',
    'ann: two [train.jsonl]',
  ])
  await archive.close()
})

test('posts of Mattermost keep their ids when they are edited, and reactions their order', async () => {
  const post = (message: string, more = {}): string =>
    JSON.stringify({
      type: 'post',
      post: { team: 't', channel: 'c', user: 'ann', create_at: 5, message, ...more },
    })
  const reactions = [
    { user: 'ben', emoji_name: 'heart', create_at: 9 },
    { user: 'ben', emoji_name: 'tada', create_at: 7 },
  ]
  const idsOf = async (...lines: string[]) => {
    const archive = await read({ 'import.jsonl': lines.join('\n') })
    const found: OldMessage[] = []
    for await (const message of archive.messages(archive.chats[0]!)) found.push(message)
    await archive.close()
    expect(found[0]?.reactions).toEqual([
      { from: 'ben', name: 'tada' },
      { from: 'ben', name: 'heart' },
    ])
    return found.map(({ id }) => id)
  }
  const before = await idsOf(post('one', { reactions }), post('two'))
  expect(new Set(before).size).toBe(2)
  expect(await idsOf(post('one, edited', { reactions }), post('two'))).toEqual(before)
})

test('files that people have sent are not taken for lists of the export', async () => {
  const sent = {
    'users.json': [{ id: 'U9', name: 'sample' }],
    'groups.json': [{ id: 'G1', name: 'wages', members: ['U9'] }],
  }
  const within = (at: string): ExportFiles =>
    Object.fromEntries(Object.entries(sent).map(([name, it]) => [at + name, it]))
  const slack = await read({
    'acme/users.json': [{ id: 'U1', name: 'ann' }],
    'acme/groups.json': [{ id: 'G1', name: 'wages', members: ['U1'] }],
    'acme/__uploads/F2/train.jsonl': '{}',
    ...within('acme/__uploads/F1/'),
  })
  expect(slack).toMatchObject({ people: [{ id: 'U1' }], chats: [{ members: ['U1'] }] })
  const mattermost = await read({ 'import.jsonl': '', ...within('data/1/') })
  expect(mattermost.system).toBe('mattermost')
  await mattermost.close()
})

test('posts of Mattermost with the same time and text have ids of their own', async () => {
  const post = { team: 't', channel: 'c', user: 'ann', create_at: 5, message: '' }
  const line = `${JSON.stringify({ type: 'post', post })}\n`
  const archive = await read({ 'import.jsonl': line.repeat(4) })
  const ids = new Set<string>()
  for await (const { id } of archive.messages(archive.chats[0]!)) ids.add(id)
  await archive.close()
  expect(ids.size).toBe(4)
})

test('a late answer in the file of its thread changes the time of no other message', async () => {
  const say = (ts: string) => ({ user: 'U1', text: 'hi', ts })
  const archive = await read({
    'users.json': [],
    'channels.json': [{ id: 'C1', name: 'lunch' }],
    'lunch/2024-01-01.json': [say('1.000000'), say('9.000002')],
    'lunch/2024-01-02.json': [say('2.000000'), say('9.000001')],
  })
  const found: string[] = []
  for await (const { id, at } of archive.messages(archive.chats[0]!)) found.push(`${id} ${at}`)
  await archive.close()
  expect(found).toEqual(['1.000000 1000', '2.000000 2000', '9.000001 9000', '9.000002 9000'])
})

/** Exports of both systems with one message in the chat `t:c`. */
const withMessage = {
  mattermost: (more: object, props?: object): ExportFiles =>
    mattermostLines({ post: { ...post, ...more, props } }),
  slack: (more: object, props?: object): ExportFiles => ({
    'users.json': [],
    'channels.json': [{ id: 't:c', name: 'c' }],
    'c/2024-01-01.json': [{ user: 'ann', ts: '5.0', ...more, ...props }],
  }),
}
const post = { team: 't', channel: 'c', user: 'ann', create_at: 5_000 }
const systems = ['mattermost', 'slack'] as const

/** The messages of the only chat. Closes the archive. */
async function messagesOf(archive: Archive): Promise<OldMessage[]> {
  const found: OldMessage[] = []
  try {
    for await (const message of archive.messages(archive.chats[0]!)) found.push(message)
  } finally {
    await archive.close()
  }
  return found
}

test.for(systems)('what does not fit in the attachments of %s is ignored', async (system) => {
  const odd = ['x', { text: 'a' }, null, [null, 7], [{ fields: [null], text: {} }, { fields: 'x' }]]
  for (const attachments of odd) {
    const props = { attachments, override_username: 42 }
    const archive = await read(withMessage[system]({ message: 'hi', text: 'hi' }, props))
    expect(await said(archive, 't:c')).toEqual(['ann: hi'])
    await archive.close()
  }
})

test.for(systems)('a message of %s that cannot be read is named', async (system) => {
  for (const broken of [{ reactions: [null] }, { message: 7, blocks: 7 }]) {
    const archive = await read(withMessage[system](broken))
    await expect(said(archive, 't:c')).rejects.toThrow('1970-01-01T00:00:05.000Z in "c"')
    await archive.close()
  }
})

test.for(systems)('attachments of %s keep their links, pictures and zeros', async (system) => {
  const attachments = [
    {
      author_name: 'Carl',
      title: ':tada: MR 42',
      title_link: 'https://git.x/42',
      text: 'Build <https://ci.x/1|#1>',
      fields: [{ title: 'failed', value: 0 }],
      footer: 'repo',
    },
    { image_url: 'https://g.x/p.png' },
  ]
  const [message] = await messagesOf(await read(withMessage[system]({}, { attachments })))
  const written = message!.text(() => undefined)
  const lines = ['Carl', '🎉 MR 42', 'Build #1', 'failed: 0', 'repo', 'https://g.x/p.png']
  expect(written.plain.split(/\n+/)).toEqual(lines)
  const urls = ['https://git.x/42', 'https://ci.x/1', 'https://g.x/p.png']
  expect(written.done().content).toMatchObject({ ent: urls.map((url) => ({ data: { url } })) })
})

test.for(systems)('a file of %s may have backslashes in its name', async (system) => {
  const name = 'a\\..\\b.txt'
  const sent = { attachments: [{ path: `1/${name}` }], files: [{ id: 'F1', name }] }
  const place = system === 'slack' ? '__uploads/F1' : 'data/1'
  const files = { ...withMessage[system](sent), [`${place}/${name}`]: 'content' }
  const path = writeZip(join(folder, `${system}.zip`), files)
  const archive = await readArchive(path, `${path}.import`)
  const found: string[] = []
  for await (const { files } of archive.messages(archive.chats[0]!)) {
    for (const file of files) found.push(file.name, await text(await file.open()))
  }
  await archive.close()
  expect(found).toEqual([name, 'content'])
})

test('chats of two of which the export does not say whose they are are left out', async () => {
  const lost = { user: 'ann', create_at: 5, channel_members: [] }
  const replies = [{ user: 'ben', create_at: 6 }]
  const mattermost = await read(
    mattermostLines({ direct_channel: { members: [] } }, { direct_post: { ...lost, replies } }),
  )
  const slack = await read({
    'users.json': [],
    'dms.json': [{ id: 'D1', members: [] }],
    'D1/2024-01-01.json': [{ user: 'U1', text: 'hi', ts: '1.0' }],
  })
  await Promise.all([mattermost.close(), slack.close()])
  expect([...mattermost.chats, ...slack.chats]).toEqual([])
  expect([...mattermost.unread.values(), ...slack.unread.values()]).toEqual([2, 1])
})

test('answers to posts of one user in one millisecond stay with their own', async () => {
  const thread = (message: string, create_at: number): object => {
    return { post: { ...post, message, replies: [{ user: 'ben', create_at }] } }
  }
  const found = await messagesOf(await read(mattermostLines(thread('A', 7e3), thread('B', 6e3))))
  const [a, b] = ['5000-ann', '5000-ann-335w5QIVRPSD'] // as earlier imports know them
  expect(found.map(({ id, replyTo }) => replyTo ?? id)).toEqual([a, b, b, a])
})

test('no copy of the messages stays on the disk, also if the export is broken', async () => {
  const sorted = join(folder, 'sorted')
  const whole = writeFolder(join(folder, 'whole'), withMessage.mattermost({}))
  await messagesOf(await readArchive(whole, sorted))
  expect(existsSync(join(sorted, 'messages'))).toBe(false)
  const broken = writeFolder(join(folder, 'broken'), { 'import.jsonl': '{' })
  await expect(readArchive(broken, sorted)).rejects.toThrow('not JSON')
  expect(existsSync(join(sorted, 'messages'))).toBe(false)
})

test('a direct chat of several has no note that lists their login names', async () => {
  const purpose = { value: 'Group messaging with: @ann @ben' }
  const archive = await read({ 'users.json': [], 'mpims.json': [{ id: 'G1', purpose }] })
  expect(archive.chats[0]).not.toHaveProperty('about')
})
