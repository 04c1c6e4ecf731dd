import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { ApiCalls } from '../../src/import/api-calls.ts'
import { GroupTooLarge, Importer } from '../../src/import/importer.ts'
import { OtherCluster } from '../../src/import/imported-people.ts'
import type { ImportOptions, ImportReport } from '../../src/import/importer.ts'
import { ImportProgress } from '../../src/import/import-progress.ts'
import { readArchive } from '../../src/import/read-archive.ts'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'
import {
  mattermostExport,
  pictureBytes,
  slackExport,
  writeFolder,
  writeZip,
} from './old-exports.ts'

let node: EmbeddedNode
let api: ApiClient
let key: string
let slackFiles = ''
const folder = mkdtempSync(join(tmpdir(), 'import-'))
/** What Slack answers for the file `/flaky`, one after the other. 0: it breaks off. */
let failures: number[] = []
const slack = createServer(({ url = '' }, response) => {
  if (url === '/flaky') {
    const status = failures.shift() ?? 200
    if (status === 0) response.write('a ', () => response.destroy())
    else response.writeHead(status, { 'retry-after': '0' }).end('a file')
  } else if (url === '/menu.png?t=xoxe-1') response.end(pictureBytes)
  else response.writeHead(404).end()
})

beforeAll(async () => {
  node = await startNode()
  key = await node.newAppKey()
  api = new ApiClient(node.api, key)
  await new Promise<void>((resolve) => slack.listen(0, '127.0.0.1', resolve))
  slackFiles = `http://127.0.0.1:${(slack.address() as AddressInfo).port}`
}, 60_000)

afterAll(async () => {
  slack.close()
  await node?.close()
  rmSync(folder, { recursive: true, force: true })
})

async function bring(
  path: string,
  name: string,
  options: Partial<ImportOptions> = {},
  meddle: (calls: ApiCalls) => Pick<ApiCalls, 'call'> = (calls) => calls,
): Promise<ImportReport> {
  const archive = await readArchive(path, join(folder, name))
  const progress = new ImportProgress(join(folder, name, 'done'))
  await progress.open()
  const calls = new ApiCalls({ addresses: [node.api], key })
  try {
    const settings = { sameLogins: false, withFiles: true, ...options }
    const deps = {
      archive,
      calls: meddle(calls),
      progress,
      options: settings,
      shown: () => undefined,
    }
    return await new Importer(deps).run()
  } finally {
    calls.close()
    await progress.close()
    await archive.close()
  }
}

async function groupNamed(text: string): Promise<string> {
  const { groups } = (await api.get(`/v1/groups?text=${encodeURIComponent(text)}`)).body
  expect(groups).toHaveLength(1)
  return groups[0].topic as string
}

test('a workspace of Slack', async () => {
  const export1 = slackExport(slackFiles)
  const report = await bring(writeZip(join(folder, 'slack.zip'), export1), 'slack')
  expect(report).toMatchObject({ people: 4, chats: 2, messages: 5, files: 1 })
  expect([...report.leftOut]).toEqual([['files: Slack answered 404', 1]])
  const ann = (await api.get('/v1/users/ann.lee')).body
  expect(ann).toMatchObject({ public: { fn: 'Ann Lee' }, state: 'ok' })
  const carla = (await api.get('/v1/users/slack:U3')).body.user
  const ben = (await api.get('/v1/users/ben')).body.user
  const topic = await groupNamed('lunch')
  expect((await api.get(`/v1/groups/${topic}`)).body).toMatchObject({
    owner: ben,
    public: { fn: 'lunch', note: 'Who is hungry?' },
    tags: ['lunch'],
    members: expect.toSatisfy((it: string[]) => it.length === 2 && it.includes(ann.user)),
  })
  const { messages } = (await api.get(`/v1/topics/${topic}/messages`)).body
  expect(messages).toMatchObject([
    {
      seq: 1,
      from: carla,
      ts: '2021-03-01T12:00:00.000Z',
      content: { txt: 'Pizza today, @Ben? 🍕' },
    },
    { seq: 2, content: 'Sunny' },
    { seq: 3, from: ben, content: { ent: [{ tp: 'IM', data: { width: 3, height: 2 } }] } },
    {
      seq: 4,
      from: ann.user,
      head: { reply: ':1' },
      content: { txt: 'Carla Pizza today, @Ben? 🍕Yes!' },
    },
  ])
  expect(messages[2].content.txt).toContain('📎 gone.pdf')
  const two = (await api.get(`/v1/topics/${ben}/messages?as=${ann.user}`)).body
  expect(two.messages).toMatchObject([{ from: ben, content: 'Psst & co' }])
  expect((await api.get(`/v1/users/${ann.user}/unread`)).body.unread).toBe(0)

  // A later export has more, and brings only that.
  const day = [{ type: 'message', user: 'U1', text: 'New', ts: '1614800000.000100' }]
  const later = writeZip(join(folder, 'later.zip'), { ...export1, 'lunch/2021-03-03.json': day })
  expect(await bring(later, 'slack')).toMatchObject({ people: 0, messages: 1, files: 0 })
  expect((await api.get(`/v1/topics/${topic}/messages?after=4`)).body.messages).toMatchObject([
    { seq: 5, content: 'New' },
  ])
})

test('a server of Mattermost, whose posts come in any order', async () => {
  await api.post('/v1/users', { login: 'ann', password: 'correct horse' })
  const path = writeFolder(join(folder, 'mattermost'), mattermostExport())
  expect(await bring(path, 'mattermost-done', { externalId: 'corp:{login}' })).toMatchObject({
    people: 2,
    chats: 2,
    messages: 4,
    files: 1,
    leftOut: new Map(),
  })
  const topic = await groupNamed('Town Square')
  const { messages } = (await api.get(`/v1/topics/${topic}/messages`)).body
  expect(messages).toMatchObject([
    { content: { txt: 'First  • one • two' } },
    { content: { txt: 'Second, @Ann.  ', ent: [{ tp: 'MN' }, { tp: 'IM', data: { width: 3 } }] } },
    { content: { txt: 'Ann FirstThird' }, head: { reply: ':1' } },
  ])
  expect((await api.get('/v1/users/corp:ben')).body.public).toEqual({ fn: 'Ben Ott' })
})

const say = (ts: string, user: string, text: string, more = {}): object => {
  return { type: 'message', user, text, ts, ...more }
}

function reacted(name: string, ...users: string[]): object {
  return { name, users, count: users.length }
}

/** Most of it is in real workspaces, and nothing of it in the first two tests. */
const oldTeam = {
  'users.json': [
    { id: 'V1', name: 'аnna', profile: { real_name: 'Anna' } }, // with a Cyrillic а
    { id: 'V2', name: 'gone', deleted: true },
    { id: 'V3', name: 'дора' },
    { id: 'V4', name: 'silent', deleted: true }, // has written nothing
  ],
  'channels.json': [{ id: 'K1', name: 'old-team', creator: 'V2', members: ['V1'] }],
  'old-team/2021-01-01.json': [
    say('1609500000.0', 'V2', 'one', { reactions: [reacted('+1::skin-tone-3', 'V1', 'V4')] }),
    say('1609500001.0', 'V1', 'two'),
  ],
  // An answer that stands where its thread began.
  'old-team/2021-01-02.json': [
    say('1609600000.0', 'V1', 'three'),
    say('1609700000.0', 'V2', 'four'),
  ],
  'old-team/2021-01-03.json': [say('1609650000.0', 'V2', 'five')],
  'dms.json': [{ id: 'D7', members: ['V1', 'VEXT'] }],
  'D7/2021-01-01.json': [
    say('1609500000.0', 'V1', 'hello'),
    say('1609500001.0', 'VEXT', 'hi', { user_profile: { real_name: 'Zoe' } }),
    {
      type: 'message',
      subtype: 'bot_message',
      bot_id: 'B5',
      username: 'Cats',
      text: 'cat',
      ts: '1609500002.0',
    },
    say('1609500003.0', 'V1', 'look', {
      files: [{ id: 'F1', name: 'a.txt', mimetype: 'text/plain' }],
    }),
  ],
  '__uploads/F1/a.txt': 'a file',
}

test('an import that ends anywhere goes on, and nothing is there twice or missing', async () => {
  const path = writeFolder(join(folder, 'old-team'), oldTeam)
  // It is killed twice at each call: before it is made, and before its answer comes.
  const seen = new Map<string, number>()
  const dying = (calls: ApiCalls): Pick<ApiCalls, 'call'> => {
    let isDead = false
    return {
      async call(method, path, body) {
        // In each run changes of members and writers have a new key, and files a new address.
        const sent = `${method} ${path} ${JSON.stringify(method === 'POST' ? body : body?.json)}`
        const call = sent.replaceAll(/\/v0\/file\/s\/[^"]+/g, 'a file')
        const times = seen.get(call) ?? 0
        if (!isDead) seen.set(call, times + 1)
        const isLast = !isDead && times < 2
        isDead ||= isLast
        if (isDead && !(isLast && times === 1)) throw new Error('killed')
        const answer = await calls.call<never>(method, path, body)
        if (isLast) throw new Error('killed')
        return answer
      },
    }
  }
  let ends = 0
  for (let isDone = false; !isDone; ends++) {
    isDone = await bring(path, 'old-team-done', {}, dying).then(
      () => true,
      (error: Error) => {
        expect(error.message).toContain('killed')
        return false
      },
    )
  }
  expect(ends).toBe(2 * seen.size + 1)
  const topic = await groupNamed('old-team')
  const { messages } = (await api.get(`/v1/topics/${topic}/messages`)).body
  expect(messages.map((it: { content: string }) => it.content)).toEqual([
    'one',
    'two',
    'three',
    'five',
    'four',
  ])
  const group = (await api.get(`/v1/groups/${topic}`)).body
  const anna = (await api.get('/v1/users?text=Anna')).body.users
  expect(anna).toHaveLength(1)
  expect(group).toMatchObject({ owner: anna[0].user, members: [anna[0].user] })
  const zoe = (await api.get('/v1/users/slack:VEXT')).body
  expect(zoe.public).toEqual({ fn: 'Zoe' })
  const chat = (await api.get(`/v1/topics/${zoe.user}/messages?as=${anna[0].user}`)).body.messages
  expect(chat).toMatchObject([
    { content: 'hello' },
    { content: 'hi' },
    { content: { txt: 'Cats cat' } },
    { content: { ent: [{ tp: 'EX', data: { name: 'a.txt' } }] } },
  ])

  const gone = (await api.get('/v1/users/slack:V2')).body.user
  const silent = (await api.get('/v1/users/slack:V4')).body.user
  expect(messages.map((it: { react?: object }) => it.react)).toEqual([
    [expect.objectContaining({ val: '👍', count: 2, users: [anna[0].user, silent] })],
    undefined,
    undefined,
    undefined,
    undefined,
  ])

  // Somebody has joined since, and others have reacted and answered.
  const [channel] = oldTeam['channels.json']
  const later = {
    ...oldTeam,
    'channels.json': [{ ...channel, members: ['V1', 'V3'] }],
    'old-team/2021-01-01.json': [
      say('1609500000.0', 'V2', 'one', {
        thread_ts: '1609500000.0',
        reactions: [reacted('+1', 'V1', 'V4'), reacted('partyparrot', 'V1', 'V2')],
      }),
      say('1609500001.0', 'V1', 'two'),
    ],
    'old-team/2021-01-04.json': [say('1609800000.0', 'V1', 'six', { thread_ts: '1609500000.0' })],
  }
  const laterPath = writeFolder(join(folder, 'old-team-later'), later)
  expect(await bring(laterPath, 'old-team-done')).toMatchObject({ messages: 1, reactions: 3 })
  expect(await bring(laterPath, 'old-team-done')).toMatchObject({ messages: 0, reactions: 0 })
  const now = (await api.get(`/v1/topics/${topic}/messages`)).body.messages
  expect(now[0].react).toMatchObject([
    { val: '👍', users: [anna[0].user, silent] },
    { val: ':partyparrot:', users: [gone] },
  ])
  expect(now[5]).toMatchObject({ seq: 6, head: { reply: ':1' } })
  expect((await api.get(`/v1/groups/${topic}`)).body.members).toHaveLength(2)
}, 120_000)

test('a group that is too large is told before anything is brought', async () => {
  const path = writeFolder(join(folder, 'large'), oldTeam)
  const calls = (): never => {
    throw new Error('nothing is asked of the cluster')
  }
  const running = bring(path, 'large-done', { maxMembers: 1 }, () => ({ call: calls }))
  await expect(running).rejects.toThrow(GroupTooLarge)
  await expect(running).rejects.toThrow('Set max-subscriber-count to')
})

test('two imports with the same folder do not mix', async () => {
  const first = new ImportProgress(join(folder, 'used'))
  await first.open()
  const second = new ImportProgress(join(folder, 'used')) // it opens by itself, too
  await expect(second.open()).rejects.toThrow('another import is under way there')
  await first.close()
})

test('progress in one cluster says nothing of another', async () => {
  const other = new ImportProgress(join(folder, 'other', 'done'))
  await other.open()
  await other.knowPerson('U1', { uid: 'usrAAAAAAAAAAE', name: 'Ann' })
  await other.close()
  const path = join(folder, 'slack.zip')
  await expect(bring(path, 'other')).rejects.toThrow(OtherCluster)
})

const oneChannel = (name: string): object => ({
  'users.json': [{ id: 'W1', name: 'walt', deleted: true }],
  'channels.json': [{ id: name, name, members: ['W1'] }],
})

test('a later export doubles nothing behind a late answer, and tells what is too old', async () => {
  const root = say('1609500000.0', 'W1', 'one')
  const first = {
    ...oneChannel('threads'),
    'threads/2021-01-01.json': [root],
    'threads/2021-01-02.json': [say('1609600000.0', 'W1', 'two')],
  }
  await bring(writeFolder(join(folder, 'threads'), first), 'threads-done')
  const later = writeFolder(join(folder, 'threads-later'), {
    ...first,
    'threads/2020-01-01.json': [say('1577880000.0', 'W1', 'zero')],
    'threads/2021-01-01.json': [root, say('1609900000.0', 'W1', 'three')],
  })
  const before = key
  key = await node.newAppKey() // as each import has
  const { messages, leftOut } = await bring(later, 'threads-done').finally(() => (key = before))
  expect({ messages, leftOut: [...leftOut.values()] }).toEqual({ messages: 1, leftOut: [1] })
})

test('what was refused because the key had ended comes with the next run', async () => {
  const files = { ...oneChannel('keys'), 'keys/2021-01-01.json': [say('1609500000.0', 'W1', 'a')] }
  const path = writeFolder(join(folder, 'keys'), files)
  const ended = new ApiCalls({ addresses: [node.api], key: 'ended' })
  const first = bring(path, 'keys-done', {}, (calls) => ({
    call: (method, to, body) => (to.endsWith('/messages') ? ended : calls).call(method, to, body),
  })).finally(() => ended.close())
  await expect(first).rejects.toMatchObject({ status: 401 })
  expect(await bring(path, 'keys-done')).toMatchObject({ messages: 1 })
})

test('a program of Slack that is known by its name alone may have spaces in it', async () => {
  const message = { subtype: 'bot_message', username: 'Build Bot', text: 'ok', ts: '1609500000.0' }
  const files = { ...oneChannel('builds'), 'builds/2021-01-01.json': [message] }
  const report = await bring(writeFolder(join(folder, 'builds'), files), 'builds-done')
  expect(report).toMatchObject({ messages: 1 })
})

function withFlakyFile(name: string): string {
  const files = [{ name: 'a.txt', mimetype: 'text/plain', url_private: `${slackFiles}/flaky` }]
  const day = [say('1609500000.0', 'W1', 'look', { files })]
  return writeFolder(join(folder, name), { ...oneChannel(name), [`${name}/2021-01-01.json`]: day })
}

test('a file comes although Slack is busy at first, or breaks off', async () => {
  failures = [429, 503, 0]
  const report = await bring(withFlakyFile('busy'), 'busy-done')
  expect(report).toMatchObject({ files: 1, leftOut: new Map() })
  expect(failures).toEqual([])
})

test('a file that keeps failing ends the import, and comes with the next run', async () => {
  const path = withFlakyFile('failing')
  failures = Array.from({ length: 7 }, () => 500)
  await expect(bring(path, 'failing-done')).rejects.toThrow('Slack answered 500')
  expect(await bring(path, 'failing-done')).toMatchObject({ messages: 1, files: 1 })
  failures = Array.from({ length: 7 }, () => 500)
  const report = await bring(withFlakyFile('skipped'), 'skipped-done', { skipFailingFiles: true })
  expect(report).toMatchObject({ messages: 1, files: 0 })
})

test('a message that is too large comes without formats, or is named', async () => {
  const lines = 'a line\n'.repeat(5_000)
  const files = [{ id: 'F1', name: 'a.txt', mimetype: 'text/plain' }]
  const day = [
    say('1609500000.0', 'W1', `*log*\n${lines}end`, { files }),
    say('1609500001.0', 'W1', 'x'.repeat(500_000)),
  ]
  const all = { ...oneChannel('logs'), 'logs/2021-01-01.json': day, '__uploads/F1/a.txt': 'a' }
  const { leftOut } = await bring(writeFolder(join(folder, 'logs'), all), 'logs-done')
  expect([...leftOut.keys()]).toEqual([
    'formats and links of large messages (2021-01-01T11:20:00.000Z in "logs")',
    expect.stringMatching(/^messages: .* \(2021-01-01T11:20:01.000Z in "logs"\)$/),
  ])
  const { messages } = (await api.get(`/v1/topics/${await groupNamed('logs')}/messages`)).body
  expect(messages).toMatchObject([{ content: { txt: `log\n${lines}end`, ent: [{ tp: 'EX' }] } }])
})
