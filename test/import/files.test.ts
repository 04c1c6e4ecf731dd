import { expect, test } from 'vitest'
import { maxAttachments } from '../../src/ids/file-id.ts'
import { ApiRefused } from '../../src/import/api-calls.ts'
import type { ApiCalls } from '../../src/import/api-calls.ts'
import { api, bring, fetched, people, report, say, withOwnNode } from './import-node.ts'
import type { ExportFiles } from './old-exports.ts'

const maxFileBytes = 200_000

withOwnNode({ 'max-file-size': maxFileBytes, 'file-quota-per-user': 1.5 * maxFileBytes })

type Meddle = (calls: ApiCalls) => Pick<ApiCalls, 'call'>
/** The contents of files by their names. Null: the archive lacks it. */
type Sent = Readonly<Record<string, string | null>>

/** The user `name` sends these messages into the group `C${name}`. */
function exported(name: string, ...messages: Sent[]): ExportFiles {
  const listed = (sent: Sent) =>
    Object.keys(sent).map((id) => ({ id, name: id, mimetype: 'text/plain' }))
  const uploads = messages.flatMap((sent) => Object.entries(sent)).filter(([, it]) => it !== null)
  return {
    'users.json': people(name),
    'channels.json': [{ id: `C${name}`, name, members: [name] }],
    [`${name}/2021-01-01.json`]: messages.map((it, i) => say(i, name, { files: listed(it) })),
    ...Object.fromEntries(uploads.map(([id, text]) => [`__uploads/${id}/${id}`, text!])),
  }
}

type Here = Awaited<ReturnType<typeof bring>>

async function contentsIn(here: Here, name: string): Promise<any[]> {
  const { body } = await api.get(`/v1/topics/${here[`C${name}`]}/messages`)
  return body.messages.map(({ content }: any) => content)
}

/** What the user gets for each message of the group. */
async function filesIn(here: Here, name: string): Promise<Record<string, unknown>[]> {
  const found = []
  for (const content of await contentsIn(here, name)) {
    const files: Record<string, unknown> = {}
    for (const { data } of content.ent ?? []) files[data.name] = await fetched(data.ref, here[name])
    for (const [, lacking] of (content.txt ?? content).matchAll(/📎 (\w+)/g)) files[lacking] = null
    found.push(files)
  }
  return found
}

/** The run ends when it sends its first message, or when that is stored. */
const killed =
  (when: 'before' | 'behind'): Meddle =>
  (calls) => ({
    async call(method, path, body) {
      if (!path.endsWith('/messages')) return calls.call(method, path, body)
      if (when === 'behind') await calls.call(method, path, body)
      throw new Error('killed')
    },
  })

test('a file may be empty, missing or too large, and needs a login', async () => {
  const sent = { empty: '', gone: null, large: 'x'.repeat(20 * maxFileBytes), last: 'z' }
  const here = await bring('odd', exported('odd', sent))
  expect(await filesIn(here, 'odd')).toEqual([{ ...sent, large: null }])
  expect(report.files).toBe(2)
  expect([...report.leftOut.values()]).toEqual([1, 1])
  const [{ ent }] = await contentsIn(here, 'odd')
  expect(await fetched(ent[1].data.ref)).toBe(401)
})

test('a file of two messages stays when one of them is deleted', async () => {
  const here = await bring('twice', exported('twice', { a: 'same' }, { a: 'same' }))
  await api.call('DELETE', `/v1/topics/${here['Ctwice']}/messages/1`)
  expect(await filesIn(here, 'twice')).toEqual([{ a: 'same' }])
})

test('a message that has lost a file since the interrupted run gets its own ones', async () => {
  const first = exported('fewer', { secret: 'taken back', plan: 'the plan' })
  await expect(bring('fewer', first, {}, killed('before'))).rejects.toThrow('killed')
  const here = await bring('fewer', exported('fewer', { plan: 'the plan' }))
  expect(await filesIn(here, 'fewer')).toEqual([{ plan: 'the plan' }])
})

test('a message that was stored unnoted needs no quota for its files again', async () => {
  const sent = { big: 'x'.repeat(maxFileBytes), gone: null }
  const files = exported('stored', sent)
  await expect(bring('stored', files, {}, killed('behind'))).rejects.toThrow('killed')
  const here = await bring('stored', files)
  expect(await filesIn(here, 'stored')).toEqual([sent])
  expect(report).toMatchObject({ messages: 1, files: 1 })
  expect([...report.leftOut.values()]).toEqual([1])
})

test('a message of the run before that comes late is there once, with its files', async () => {
  const files = exported('late', { a: 'x' })
  let heldUp: Parameters<ApiCalls['call']> | undefined
  const holding: Meddle = (calls) => ({
    async call(...call) {
      if (!call[1].endsWith('/messages')) return calls.call(...call)
      if (heldUp === undefined) {
        heldUp = call
        throw new Error('killed')
      }
      await calls.call(...heldUp)
      return calls.call(...call)
    },
  })
  await expect(bring('late', files, {}, holding)).rejects.toThrow('killed')
  const here = await bring('late', files, {}, holding)
  expect(await filesIn(here, 'late')).toEqual([{ a: 'x' }])
  expect(report).toMatchObject({ messages: 1, files: 1, leftOut: new Map() })
})

test('a message with too many files comes with the names of the last', async () => {
  const most = Array.from({ length: maxAttachments }, (_, i) => [`f${i}`, `${i}`])
  const sent = { gone: null, ...Object.fromEntries(most), more: 'x' }
  const here = await bring('many', exported('many', sent))
  expect(await filesIn(here, 'many')).toEqual([{ ...sent, more: null }])
  expect(report.files).toBe(maxAttachments)
})

test('the files of a refused message do not count as brought', async () => {
  await bring('refused', exported('refused', { a: 'x' }), {}, (calls) => ({
    async call(method, path, body) {
      if (path.endsWith('/messages')) throw new ApiRefused({ status: 403, error: 'denied' })
      return calls.call(method, path, body)
    },
  }))
  expect(report).toMatchObject({ messages: 0, files: 0 })
})
