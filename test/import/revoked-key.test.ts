import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { program } from '../../src/cli/program.ts'
import { ApiRefused } from '../../src/import/api-calls.ts'
import type { ApiCalls } from '../../src/import/api-calls.ts'
import { ImportProgress } from '../../src/import/import-progress.ts'
import { adminWords, api, apiWords, bring, changeKey, folder } from './import-node.ts'
import { people, report, say, withOwnNode } from './import-node.ts'
import { writeFolder } from './old-exports.ts'

withOwnNode()
afterEach(() => void vi.restoreAllMocks())

/** Runs the command with an export of one channel. Returns what it has said. */
async function run(name: string): Promise<string> {
  const said: unknown[] = []
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => said.push(text) > 0)
  const archive = writeFolder(join(folder, name), {
    'users.json': people(name),
    'channels.json': [{ id: 'C1', name, members: [name] }],
    [`${name}/2021-01-01.json`]: [1, 2, 3].map((it) => say(it, name)),
  })
  const own = ['--progress', join(folder, `${name}.import`)]
  await program(['import', archive, ...adminWords(), ...apiWords(), ...own]).parseAsync()
  return said.join('')
}

test('an import that goes on without its key says what may be there twice', async () => {
  const noting = vi.spyOn(ImportProgress.prototype, 'knowMessage')
  noting.mockImplementationOnce(async function (this: ImportProgress) {
    await program(['app', 'revoke', (await this.app())!.id, ...adminWords()]).parseAsync()
    throw new Error('the power has failed')
  })
  await expect(run('ben')).rejects.toThrow('has failed')
  expect(await run('ben')).toMatch(/key of the interrupted run.*twice/)
  expect(await run('ben')).not.toMatch(/twice/)
})

test('an import whose key is refused says how to go on', async () => {
  const refusal = new ApiRefused({ status: 401, error: 'auth-failed' })
  vi.spyOn(ImportProgress.prototype, 'knowMessage').mockRejectedValueOnce(refusal)
  await expect(run('eve')).rejects.toThrow('Run the command again')
  await run('eve')
})

/** Ends a run at the message with this number: before it is sent, or before its answer comes. */
const endingAt = (seq: number, isStored: boolean) => (calls: ApiCalls) => {
  let sent = 0
  const call: ApiCalls['call'] = async (method, path, body) => {
    if (method !== 'POST' || !path.endsWith('/messages') || ++sent < seq)
      return calls.call(method, path, body)
    if (isStored) await calls.call(method, path, body)
    throw new Error('killed')
  }
  return { call }
}

const endings = ['channels', 'dms'].flatMap((kind) =>
  [1, 2].flatMap((seq) => [true, false].map((isStored) => ({ kind, seq, isStored }))),
)

test.for(endings)('with another key, each message is there once: %o', async (it) => {
  const name = `${it.kind}${it.seq}${it.isStored}`
  const [one, other] = [`a${name}`, `b${name}`]
  // Time and author do not tell these apart.
  const texts = ['one', 'two', 'three']
  const messages = texts.map((text, n) => say(1, one, { text, ts: `1609500001.00000${n}` }))
  const files = {
    'users.json': people(one, other),
    'channels.json': [],
    [`${it.kind}.json`]: [{ id: name, name, members: [one, other] }],
    [`${name}/2021-01-01.json`]: messages,
  }
  await expect(bring(name, files, {}, endingAt(it.seq, it.isStored))).rejects.toThrow('killed')
  await changeKey()
  const here = await bring(name, files)
  const topic = it.kind === 'dms' ? here[other] : here[name]
  const { body } = await api.get(`/v1/topics/${topic}/messages?as=${here[one]}`)
  expect(body.messages.map(({ content }: { content: string }) => content)).toEqual(texts)
  expect([...report.leftOut]).toEqual([])
})

test.for(['messages', 'files', 'reactions'])(
  'a key that is revoked ends the run at once, also if other nodes still take it: %s',
  async (what) => {
    const name = `early${what}`
    const attached = {
      files: [{ id: 'F1', name: 'a.txt', mimetype: 'text/plain' }],
      reactions: [{ name: '+1', users: [name] }],
    }
    const files = {
      'users.json': people(name),
      'channels.json': [{ id: name, name, members: [name] }],
      [`${name}/2021-01-01.json`]: [say(1, name, attached), say(2, name)],
      '__uploads/F1/a.txt': 'a file',
    }
    const refusals = [new ApiRefused({ status: 401, error: 'auth-failed' })]
    const refusingOnce = (calls: ApiCalls): Pick<ApiCalls, 'call'> => ({
      async call(method, path, body) {
        const refusal = method === 'POST' && path.endsWith(`/${what}`) && refusals.pop()
        if (refusal) throw refusal
        return calls.call(method, path, body)
      },
    })
    const options = { skipFailingFiles: true }
    await expect(bring(name, files, options, refusingOnce)).rejects.toThrow('auth-failed')
    const here = await bring(name, files)
    expect((await api.get(`/v1/topics/${here[name]}/messages`)).body.messages).toMatchObject([
      { content: { ent: [{ tp: 'EX' }] } },
      { content: 'at 2' },
    ])
    expect(report).toMatchObject({ reactions: 1 })
  },
)
