import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { makeOwnCertificates } from '../../src/cli/cluster/own-certificates.ts'
import { importCommand } from '../../src/cli/commands/import.ts'
import { ApiCalls, ApiUnanswered } from '../../src/import/api-calls.ts'
import { ImportProgress } from '../../src/import/import-progress.ts'
import { mattermostLines, writeFolder } from './old-exports.ts'

vi.mock('../../src/cli/commands/people-call.ts', () => ({
  jsonOption: {},
  askPeople: async (_: unknown, ask: (admin: object) => unknown) =>
    ask({
      people: (method: string) => (method === 'POST' ? { id: 'app', key: 'key' } : [{ id: 'app' }]),
    }),
}))

const folder = mkdtempSync(join(tmpdir(), 'import-command-'))
const archive = writeFolder(join(folder, 'export'), {
  'users.json': [{ id: 'U1', name: 'ann' }],
  'channels.json': [],
  'unlisted/2021-01-01.json': [],
})
const leftOut = 'left out: 1 conversations that the export does not list, such as "unlisted"\n'

afterEach(() => vi.restoreAllMocks())
afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** Returns what the command has said, line by line. */
function run(name: string, more = {}): { said: string[]; done: Promise<void> } {
  const said: string[] = []
  vi.spyOn(process.stderr, 'write').mockImplementation((line) => said.push(String(line)) > 0)
  const words = { archive, api: ['127.0.0.1:1'], progress: join(folder, name), ...more }
  return { said, done: importCommand.handler(words as never) as Promise<void> }
}

test('a dry run tells what cannot be brought', async () => {
  const { said, done } = run('dry', { 'dry-run': true })
  await done
  expect(said).toContain(leftOut)
})

test('a dry run tells of files that will stay as their names', async () => {
  const attachments = ['1/here.txt', '2/gone.txt', '3/gone.txt'].map((path) => ({ path }))
  const post = { team: 't', channel: 'c', user: 'ann', create_at: 5, attachments }
  const files = [{ mode: 'tombstone' }, { mode: 'hidden_by_limit' }, { url_private: 'https://x' }]
  const exports = {
    mattermost: { ...mattermostLines({ post }), 'data/1/here.txt': 'here' },
    slack: {
      'users.json': [],
      'channels.json': [{ id: 'C1', name: 'c' }],
      'c/2021-01-01.json': [{ user: 'U1', ts: '1.0', files }],
    },
  }
  const told: string[] = []
  for (const [name, content] of Object.entries(exports)) {
    const words = { 'dry-run': true, archive: writeFolder(join(folder, name), content) }
    const { said, done } = run('dry', words)
    await done
    told.push(...said.filter((it) => it.startsWith('left out')))
  }
  expect(told).toEqual([
    'left out: 2 files: not in the archive\n',
    'left out: 1 files: deleted in Slack\n',
    'left out: 1 files: Slack does not give them out\n',
  ])
})

test('a run that fails tells what it has left out', async () => {
  vi.spyOn(ApiCalls.prototype, 'call').mockRejectedValue(new ApiUnanswered('no node'))
  const { said, done } = run('failed')
  const message = expect.stringMatching(/no node.*flotilla doctor/)
  await expect(done).rejects.toMatchObject({ exit: 'unreachable', message })
  expect(said).toContain(leftOut)
})

test.each([
  [{}, []],
  [{ 'keep-messages-s': 86_400 }, ['keep-messages-s is 86400']],
  [{ 'keep-messages-per-topic': 50 }, ['keep-messages-per-topic is 50']],
])('with the options %o, a run warns that history is removed: %o', async (options, warnings) => {
  const [peer, client, admin, api] = [1, 2, 3, 4].map((port) => `127.0.0.1:${port}`)
  const nodes = [{ name: 'n1', peer, client, admin, api, data: 'n1' }]
  const config = join(folder, 'cluster.json')
  const cluster = { name: 'c', secretFile: 'secret' }
  writeFileSync(config, JSON.stringify({ cluster, nodes, options }))
  vi.spyOn(ApiCalls.prototype, 'call').mockRejectedValue(new Error('no node'))
  const { said, done } = run('trimmed', { api: undefined, config })
  await expect(done).rejects.toThrow('no node')
  expect(said.flatMap((it) => /^keep-\S+ is \d+/.exec(it) ?? [])).toEqual(warnings)
})

test('an API with TLS is reached, or the cure is named at once', async () => {
  await makeOwnCertificates(folder, Date.now())
  const [ca, cert, key] = ['ca', 'node', 'node-key'].map((name) => join(folder, `tls/${name}.pem`))
  const node = createServer({ cert: readFileSync(cert!), key: readFileSync(key!) }, (_, answer) =>
    answer.writeHead(401).end('{"detail":"reached","retry":"no"}'),
  )
  await once(node.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void node.close())
  const address = `127.0.0.1:${(node.address() as AddressInfo).port}`
  for (const [words, says] of [
    [{ api: [address] }, `--api https://${address}`],
    [{ api: [`https://${address}`] }, '--ca FILE'],
    [{ api: [`https://${address}/`], ca }, 'reached'],
    [{ api: [address], ca }, 'reached'],
    [{ api: ['nowhere'] }, 'host:port'],
  ] as const) {
    await expect(run('tls', words).done).rejects.toThrow(says)
  }
})

test('a run that is interrupted tells what it has left out, and then ends', async () => {
  let before: string[] = []
  vi.spyOn(process, 'kill').mockImplementation(() => {
    before = [...said]
    return true
  })
  const others = process.listeners('SIGINT')
  vi.spyOn(ApiCalls.prototype, 'call').mockImplementation(async () => {
    for (const listener of process.listeners('SIGINT')) {
      if (!others.includes(listener)) listener('SIGINT')
    }
    throw new Error('ended')
  })
  const { said, done } = run('interrupted')
  await expect(done).rejects.toThrow('ended')
  expect(before).toContain(leftOut)
})

test('a run that is refused ends its own key, but not that of an interrupted one', async () => {
  const keptKey = async (): Promise<string | undefined> => {
    const progress = new ImportProgress(join(folder, 'refused', 'done'))
    const app = await progress.app()
    await progress.close()
    return app?.key
  }
  const refused = (): Promise<void> => run('refused', { 'external-id': 'corp:all' }).done
  await expect(refused()).rejects.toThrow('same account')
  expect(await keptKey()).toBeUndefined()
  vi.spyOn(ApiCalls.prototype, 'call').mockRejectedValue(new Error('no node'))
  await expect(run('refused').done).rejects.toThrow('no node')
  await expect(refused()).rejects.toThrow('same account')
  expect(await keptKey()).toBe('key')
})

test('a run that is refused keeps a key that its cluster does not know', async () => {
  const progressOf = (): ImportProgress => new ImportProgress(join(folder, 'elsewhere', 'done'))
  const interrupted = { id: 'of another cluster', key: 'first' }
  const before = progressOf()
  await before.knowApp(interrupted)
  await before.close()
  await expect(run('elsewhere', { 'external-id': 'corp:all' }).done).rejects.toThrow('same account')
  const after = progressOf()
  expect(await after.app()).toEqual(interrupted)
  await after.close()
})

test('a run lists no login of a deleted account, and tells what to remove', async () => {
  const file = join(folder, 'deleted', 'logins.csv')
  const account = { user: 'usrAnn', state: 'ok' }
  vi.spyOn(ApiCalls.prototype, 'call').mockResolvedValue(account)
  const { said, done } = run('deleted')
  await done
  expect(readFileSync(file, 'utf8')).toContain('\nann,')
  expect(said.at(-1)).toContain(`remove ${join(folder, 'deleted')}`)
  account.state = 'del'
  await run('deleted').done
  expect(existsSync(file)).toBe(false)
})

test('no name in the list of logins is a formula for a spreadsheet', async () => {
  const users = ['=1+1', '@a', 'b;-1', 'Ann-Lee'].map((name, i) => ({
    id: `U${i}`,
    name: `u${i}`,
    real_name: name,
  }))
  const files = { 'users.json': users, 'channels.json': [] }
  let count = 0
  vi.spyOn(ApiCalls.prototype, 'call').mockImplementation(async () => ({ user: `usr${count++}` }))
  await run('formulas', { archive: writeFolder(join(folder, 'names'), files) }).done
  const lines = readFileSync(join(folder, 'formulas', 'logins.csv'), 'utf8')
    .trim()
    .split('\n')
  expect(lines.map((it) => it.split(',')[2])).toEqual(['name', "'=1+1", "'@a", "b;'-1", 'Ann-Lee'])
})
