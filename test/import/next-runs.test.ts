import { expect, test } from 'vitest'
import { ApiRefused, ApiUnanswered } from '../../src/import/api-calls.ts'
import type { ApiCalls } from '../../src/import/api-calls.ts'
import { ArchiveUnusable } from '../../src/import/archive.ts'
import { api, bring, maxMembers, people, report, say, withOwnNode } from './import-node.ts'
import type { ExportFiles } from './old-exports.ts'

withOwnNode()

type Meddle = (calls: ApiCalls) => Pick<ApiCalls, 'call'>

const withFile = { files: [{ id: 'F1', name: 'a.txt', mimetype: 'text/plain' }] }
const likedBy = (user: string) => ({ reactions: [{ name: '+1', users: [user] }] })

/** One chat, `C`, of the people `${name}1` and `${name}2`. */
function exported(name: string, list: string, ...day: object[]): ExportFiles {
  const members = [`${name}1`, `${name}2`]
  return {
    'users.json': people(...members),
    [list]: [{ id: `C${name}`, name, members }],
    [`${name}/2021-01-01.json`]: day,
    '__uploads/F1/a.txt': 'a file',
  }
}

async function messagesIn(topic: string | undefined): Promise<unknown> {
  return (await api.get(`/v1/topics/${topic}/messages`)).body.messages
}

/** The run ends when a message with a file is stored. */
const endingBehindFile: Meddle = (calls) => ({
  async call(method, path, body) {
    const answer = await calls.call<never>(method, path, body)
    if (JSON.stringify(body?.json ?? {}).includes('a.txt')) throw new Error('killed')
    return answer
  },
})

test.each([
  ['group', 'channels.json', '1609500001.0'],
  ['pair', 'dms.json', '1609500001.0'],
  ['instant', 'channels.json', '1609500000.0001'],
])('a message under way is known again, with its file: %s', async (name, list, ts) => {
  const files = exported(
    name,
    list,
    say(0, `${name}1`),
    say(1, `${name}1`, { ts, thread_ts: ts, ...withFile, ...likedBy(`${name}2`) }),
    say(2, `${name}2`, { thread_ts: ts }),
  )
  await expect(bring(name, files, {}, endingBehindFile)).rejects.toThrow('killed')
  const here = await bring(name, files)
  expect(await messagesIn(here[`C${name}`])).toMatchObject([
    { seq: 1 },
    { seq: 2, react: [{ val: '👍' }] },
    { seq: 3, head: { reply: ':2' } },
  ])
  expect(report.leftOut).toEqual(new Map())
})

test('such a message may be the only one of its chat', async () => {
  const files = exported('only', 'dms.json', say(0, 'only1', { ...withFile, ...likedBy('only2') }))
  await expect(bring('only', files, {}, endingBehindFile)).rejects.toThrow('killed')
  const here = await bring('only', files)
  expect(report.leftOut).toEqual(new Map())
  expect(await messagesIn(here['Conly'])).toMatchObject([{ react: [{ val: '👍' }] }])
})

const refusing =
  (end: string, status: number, error: string): Meddle =>
  (calls) => ({
    async call(method, path, body) {
      if (path.endsWith(end)) throw new ApiRefused({ status, error })
      return calls.call(method, path, body)
    },
  })

test('reactions that were refused come with the next run', async () => {
  const files = exported('liked', 'channels.json', say(0, 'liked1', likedBy('liked2')))
  await bring('liked', files, {}, refusing('/reactions', 403, 'denied'))
  const here = await bring('liked', files)
  expect(await messagesIn(here['Cliked'])).toMatchObject([{ react: [{ val: '👍' }] }])
})

test('a quota that is used up ends the import, so that the file can come later', async () => {
  const full = refusing('/files', 422, 'quota')
  const files = exported('full', 'channels.json', say(0, 'full1', withFile))
  await expect(bring('full', files, {}, full)).rejects.toThrow('file-quota-per-user')
  await bring('full', files)
  expect(report).toMatchObject({ messages: 1, files: 1 })
  const others = exported('skip', 'channels.json', say(0, 'skip1', withFile))
  await bring('skip', others, { skipFailingFiles: true }, full)
  expect(report).toMatchObject({ messages: 1, files: 0 })
})

/** From the first upload on, so many calls get no answer. */
const silentFor =
  (count: number): Meddle =>
  (calls) => {
    let left: number | undefined
    return {
      async call(method, path, body) {
        if (path.endsWith('/files')) left ??= count
        if (left !== undefined && left-- > 0) throw new ApiUnanswered('no node')
        return calls.call(method, path, body)
      },
    }
  }

test('a file is not skipped because no node answers', async () => {
  const files = exported('silent', 'channels.json', say(0, 'silent1', withFile))
  const skipping = { skipFailingFiles: true }
  await expect(bring('silent', files, skipping, silentFor(2))).rejects.toThrow(ApiUnanswered)
  await bring('silent', files, skipping, silentFor(1))
  expect(report).toMatchObject({ messages: 1, files: 1 })
})

test('a file is skipped if only its uploads get no answer', async () => {
  const breaking: Meddle = (calls) => ({
    async call(method, path, body) {
      if (path.endsWith('/files')) throw new ApiUnanswered('Slack broke off')
      return calls.call(method, path, body)
    },
  })
  const files = exported('broken', 'channels.json', say(0, 'broken1', withFile))
  await bring('broken', files, { skipFailingFiles: true }, breaking)
  expect(report).toMatchObject({ messages: 1, files: 0 })
})

test('nobody is told to wait for a file that is damaged in the archive', async () => {
  const damaged: Meddle = (calls) => ({
    async call(method, path, body) {
      if (path.endsWith('/files')) throw new ArchiveUnusable('copy it again')
      return calls.call(method, path, body)
    },
  })
  const files = exported('hole', 'channels.json', say(0, 'hole1', withFile))
  await expect(bring('hole', files, {}, damaged)).rejects.toThrow('copy it again. Or go on without')
})

test('a group that is full ends the import, so that nobody loses their messages', async () => {
  const all = Array.from({ length: maxMembers + 1 }, (_, i) => `many${i}`)
  const withMembers = (count: number): ExportFiles => ({
    'users.json': all.map((id) => ({ id, deleted: true })),
    'channels.json': [{ id: 'Cmany', name: 'many', members: all.slice(0, count) }],
    'many/2021-01-01.json': all.toReversed().map((id, i) => say(i, id)),
  })
  for (const count of [maxMembers + 1, maxMembers]) {
    await expect(bring('many', withMembers(count))).rejects.toThrow('Raise max-subscriber-count')
  }
  await bring('many', withMembers(maxMembers - 1)) // two former members take turns
  expect(report).toMatchObject({ messages: all.length, leftOut: new Map() })
})

test('an answer finds its message, although the later export begins behind that', async () => {
  await bring('week', exported('week', 'channels.json', say(0, 'week1')))
  const answer = say(1, 'week2', { thread_ts: '1609500000.0' })
  const here = await bring('week', exported('week', 'channels.json', answer))
  expect(await messagesIn(here['Cweek'])).toMatchObject([{}, { head: { reply: ':1' } }])
})
