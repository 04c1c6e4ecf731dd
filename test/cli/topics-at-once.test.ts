import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { gunzipSync } from 'node:zlib'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { commandLine } from '../../src/cli/command-line.ts'
import { usersCommand } from '../../src/cli/commands/users.ts'
import { CommandFailed } from '../../src/cli/exit-codes.ts'

// A user has written three pages in each of ten topics. Later topics answer sooner.

const topics = Array.from({ length: 10 }, (_, n) => `grp${n}`)
let folder: string
/** Requests under way, by the last word of their route. */
let underWay: Record<string, number>
let most: Record<string, number>
let deleted: string[]
/** What a request for this page gets instead. Null: it cannot be read. */
let faults: Record<string, Error | null>

async function answer(method: string, path: string[], query: any = {}): Promise<unknown> {
  const [what, name, part = '', last] = path
  const topic = part === 'private' ? last : name
  most[part] = Math.max(most[part] ?? 0, (underWay[part] = (underWay[part] ?? 0) + 1))
  for (let n = topics.indexOf(topic!); n < topics.length; n++) await nextTurn()
  underWay[part]!--
  if (name === undefined) return { found: [], next: null }
  if (part === 'private') return { private: topic }
  if (part === 'scheduled') return []
  if (part === 'files') return { files: [], next: null }
  if (what === 'users') return { uid: name, topics, leftTopics: [], isListWhole: true }
  if (part !== 'messages') return {}
  if (method === 'DELETE') return void deleted.push(`${topic} ${last}`)
  const seq = Number(query.since)
  const fault = faults[`${topic} ${seq}`]
  if (fault === null) return null
  if (fault !== undefined) throw fault
  if (seq > 3 || topic === 'sys') return { messages: [], next: null }
  return { messages: [{ topic, seq }], next: seq + 1 }
}

vi.mock('../../src/cli/commands/people-call.ts', () => ({
  jsonOption: { type: 'boolean' },
  lookAt: (_: unknown, path: string[], query: object) => answer('GET', path, query),
  askPeople: async (_: unknown, ask: (admin: object) => unknown) =>
    ask({ people: answer, status: () => ({}) }),
}))

beforeEach(() => {
  vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  folder = mkdtempSync(join(tmpdir(), 'flotilla-at-once-'))
  ;[underWay, most, deleted, faults] = [{}, {}, [], {}]
})

afterEach(() => {
  vi.restoreAllMocks()
  rmSync(folder, { recursive: true })
})

const run = (...words: string[]) => commandLine(['users', ...words], [usersCommand]).parseAsync()
const exportAll = () => run('export', 'anna', '--out', join(folder, 'out'))
const pages = topics.flatMap((topic) => [1, 2, 3].map((seq) => `${topic} ${seq}`))

function exported(kind: string): string[] {
  const lines = gunzipSync(readFileSync(join(folder, 'out')))
    .toString()
    .trim()
    .split('\n')
  const found = lines.map((line) => JSON.parse(line)).filter((it) => it.kind === kind)
  return found.map(({ topic, seq = '' }) => `${topic} ${seq}`.trim())
}

test('an export reads several topics at a time, and writes them in their order', async () => {
  await exportAll()
  expect(most).toMatchObject({ private: 8, messages: 4 })
  expect([exported('private'), exported('message')]).toEqual([['fnd', ...topics], pages])
})

test('it has what could be read of a topic, and names those that failed in their order', async () => {
  faults = { 'grp1 3': null, 'grp2 1': null }
  await expect(exportAll()).rejects.toThrow('grp1, grp2 cannot be read')
  expect(exported('message')).toEqual(pages.filter((it) => !/grp1 3|grp2/.test(it)))
})

test('another failure ends it when no request is under way, and leaves no file', async () => {
  faults = { 'grp0 2': new CommandFailed('refused', 'no majority') }
  await expect(exportAll()).rejects.toThrow('no majority')
  expect([underWay['messages'], readdirSync(folder)]).toEqual([0, []])
})

test('of two exports into one file, the one that succeeds has it for itself', async () => {
  const users = ['anna', 'ben']
  const out = join(folder, 'out')
  const ends = await Promise.allSettled(users.map((who) => run('export', who, '--out', out)))
  const [first] = gunzipSync(readFileSync(out)).toString().split('\n')
  const succeeded = users.filter((_, i) => ends[i]!.status === 'fulfilled')
  expect([succeeded, readdirSync(folder)]).toEqual([[JSON.parse(first!).uid], ['out']])
})

test('a draft that others could read is not used again', async () => {
  writeFileSync(join(folder, 'out.part'), '', { mode: 0o644 })
  await exportAll()
  expect(statSync(join(folder, 'out')).mode & 0o077).toBe(0)
})

test.for(['delete', 'erase'])('%s warns that groups go with their owner', async (command) => {
  await expect(run(command, 'anna')).rejects.toThrow(/groups that they own.*topic give/)
})

test('an erasure works in several topics at a time', async () => {
  await run('erase', 'anna', '--yes')
  expect(most).toMatchObject({ messages: 4, traces: 8 })
  expect(deleted.toSorted()).toEqual(topics.map((topic) => `${topic} 1,2,3`))
})
