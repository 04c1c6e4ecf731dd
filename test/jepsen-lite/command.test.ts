import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  copyFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { checkHistory, loadHistory } from '../../jepsen-lite/check-history.ts'
import { defaultCheckOptions } from '../../jepsen-lite/checker/checker.ts'
import { digest } from '../../jepsen-lite/checker/digest.ts'
import { logLines } from '../../jepsen-lite/checker/log-lines.ts'
import { ring } from '../../jepsen-lite/checker/ring.ts'
import { CouldNotRun } from '../../jepsen-lite/could-not-run.ts'
import { exitCodeOf } from '../../jepsen-lite/exit-code.ts'
import { judgementText } from '../../jepsen-lite/judgement-text.ts'
import type { OpDraft } from '../../jepsen-lite/op.ts'
import { createRunFolder, writeJson } from '../../jepsen-lite/store.ts'
import { writeReport } from '../../jepsen-lite/write-report.ts'
import { seen } from './checker-table.ts'
import { attach, final, judge, publish, story } from './story.ts'

const folder = mkdtempSync(join(tmpdir(), 'jepsen-lite-'))
afterAll(() => rmSync(folder, { recursive: true }))

let files = 0
function file(lines: readonly (OpDraft | string)[]): string {
  const path = join(folder, `h${files++}.jsonl`)
  const drafts = lines.filter((line) => typeof line !== 'string')
  const text =
    lines.length === drafts.length ? story(drafts).map((op) => JSON.stringify(op)) : lines
  writeFileSync(path, text.map(String).join('\n'))
  return path
}

const stale: OpDraft[] = [
  { process: 0, type: 'invoke', f: 'write', key: 'x', value: 1 },
  { process: 0, type: 'ok', f: 'write', key: 'x', value: 1 },
  { process: 0, type: 'invoke', f: 'read', key: 'x' },
  { process: 0, type: 'ok', f: 'read', key: 'x', value: null },
]

test.for([
  ['stale read', stale, 'register', 'invalid', 1],
  ['stale read, model guessed', stale, undefined, 'invalid', 1],
  ['fresh read', stale.with(3, { ...(stale[3] as OpDraft), value: 1 }), 'register', 'valid', 0],
  ['nothing of that model', stale, 'kv', 'unknown', 2],
  ['nothing at all', [], undefined, 'unknown', 2],
  ['a good topic', [...publish('a.1', 1), ...final(['a.1'])], 'topic', 'valid', 0],
  ['a topic without a final read', publish('a.1', 1), 'topic', 'unknown', 2],
] as const)('%s', async ([, lines, model, result, code]) => {
  const judgement = checkHistory(await loadHistory(file([...lines])), model, defaultCheckOptions)
  expect(judgement.result).toBe(result)
  expect(exitCodeOf(judgement.result)).toBe(code)
  expect(judgementText(judgement)).toMatch(new RegExp(`verdict: ${result}$`))
})

const stalePage: OpDraft[] = [
  { process: 0, type: 'invoke', f: 'history', key: 't' },
  { process: 0, type: 'ok', f: 'history', key: 't', value: { last: 0, messages: [] } },
]

test.for([
  ['a stale page', [...publish('a.1', 1), ...stalePage, ...final(['a.1'])], 'invalid'],
  ['overtaken', [...publish('a.1', 2), ...publish('b.1', 1), ...final(['b.1', 'a.1'])], 'invalid'],
  [
    'an unknown one that comes late',
    [...publish('a.1', 'info'), ...final([], 'n1'), ...final(['a.1'], 'n2')],
    'valid',
  ],
] as const)(
  'without times, or with equal ones, the order of lines counts: %s',
  async ([, lines, result]) => {
    for (const more of [{}, { time: 7 }]) {
      const history = await loadHistory(
        file(lines.map((line) => JSON.stringify({ ...line, ...more }))),
      )
      expect(checkHistory(history, 'topic', defaultCheckOptions).result).toBe(result)
    }
  },
)

test.for([
  ['no file', () => join(folder, 'none'), /no history at/],
  ['no JSON', () => file(['{"time":0', '']), /h\d+\.jsonl:1: not JSON/],
  [
    'a completion alone',
    () => file([{ process: 1, type: 'ok', f: 'read' }]),
    /without an invocation/,
  ],
] as const)('%s: nothing is judged', async ([, path, says]) => {
  const loading = loadHistory(path())
  await expect(loading).rejects.toThrow(says)
  await expect(loading).rejects.toBeInstanceOf(CouldNotRun)
})

test.for([
  [digest, [], '– digest: not checked, no digests were read'],
  [digest, [seen('digest', 'n1', { applied: 5, digest: 'x' }, 'meta')], '✓ digest'],
  [ring, [], '– nothing to judge for ring'],
  [logLines, [], '– log-lines: not checked, no logs were read'],
  [logLines, [seen('log-read', 'n1', undefined)], '✓ log-lines'],
  [logLines, [seen('log-missing', 'n1', undefined)], '? log-lines'],
  [logLines, [seen('log', 'n1', { pattern: 'fatal', line: '' })], '✗ log-lines: 1 anomalies'],
] as const)(
  'only a checker that had something to judge gets a tick: %#',
  ([checker, facts, line]) => {
    const verdict = judge(checker, facts)
    expect(judgementText({ result: verdict.result, verdicts: [verdict] }).split('\n')[0]).toBe(line)
  },
)

test('a publish without an id: nothing is judged', async () => {
  const history = await loadHistory(file([{ process: 1, type: 'invoke', f: 'publish', key: 't' }]))
  expect(() => checkHistory(history, 'topic', defaultCheckOptions)).toThrow(CouldNotRun)
})

test('run folders: one per run, the newest linked, a report out of a bare history', async () => {
  const at = new Date('2026-01-02T03:04:05Z')
  const first = createRunFolder(join(folder, 'store'), 'publish+kill', at)
  const second = createRunFolder(join(folder, 'store'), 'publish+kill', at)
  expect([basename(first.path), basename(second.path)]).toEqual([
    '2026-01-02-030405-publish+kill',
    '2026-01-02-030405-publish+kill-2',
  ])
  expect(readlinkSync(join(folder, 'store', 'latest'))).toBe(basename(second.path))
  writeFileSync(
    second.history,
    story(stale)
      .map((op) => JSON.stringify(op))
      .join('\n'),
  )
  const { path, run } = await writeReport(second.path)
  expect(run.judgement.result).toBe('invalid')
  expect(readFileSync(path, 'utf8')).toContain('not-linearizable')
})

const program = join(import.meta.dirname, '../../dist/jepsen-lite/main.js')

// Needs the build, which `npm test` makes first.
test.runIf(existsSync(program))(
  'the command: exit codes, text and JSON',
  () => {
    const run = (...args: string[]): { status: number | null; stdout: string; stderr: string } =>
      spawnSync(process.execPath, [program, ...args], { encoding: 'utf8' })
    const path = file(stale)
    expect(run('check', path, '--model', 'register')).toMatchObject({ status: 1 })
    const json = run('check', path, '--json')
    expect(JSON.parse(json.stdout)).toMatchObject({ result: 'invalid' })
    expect(run('check', join(folder, 'none'))).toMatchObject({ status: 3, stdout: '' })
    expect(run('check', path, '--model', 'nonsense')).toMatchObject({ status: 3 })
    expect(run('run', '--nemesis', 'nonsense').stderr).toMatch(/no nemesis nonsense/)
    expect(json.stderr).toMatch(/only the data are judged/)

    // The data are right, but the run was too slow to prove anything.
    const slow = createRunFolder(join(folder, 'slow'), 'publish', new Date())
    copyFileSync(file([...publish('a.1', 1), ...final(['a.1'])]), slow.history)
    const config = { workload: 'publish', 'min-throughput': 1e9, 'min-availability': 0.5 }
    writeJson(slow.summary, { config, versions: {}, judgement: {} })
    expect(run('check', slow.history)).toMatchObject({ status: 0 })
    const again = run('check', slow.path)
    expect(again).toMatchObject({ status: 2, stderr: '' })
    expect(again.stdout).toContain('1000000000 are due')
    expect(run('list').stdout).toMatch(/kill .*SIGKILL/)
  },
  60_000,
)

test('a verdict that nobody reads keeps its exit code', async () => {
  const main = join(import.meta.dirname, '../../dist/jepsen-lite/main.js')
  const harness = spawn(process.execPath, [main, 'check', file(stale), '--model', 'register'])
  harness.stdout.destroy()
  expect(await once(harness, 'exit')).toEqual([1, null])
}, 60_000)

test('a list that nobody reads is no failure', async () => {
  const harness = spawn(process.execPath, [program, 'list'])
  harness.stdout.destroy()
  expect(await once(harness, 'exit')).toEqual([0, null])
}, 60_000)

const command = (...args: string[]): { status: number | null; stdout: string; stderr: string } =>
  spawnSync(process.execPath, [program, ...args], { encoding: 'utf8' })

test.for([
  ['run', '--time', '60s'],
  ['run', '--min-availability', '90%'],
  ['run', '--min-availability', '90'],
  ['matrix', '--min-throughput', '1k'],
] as const)(
  '%s %s %s is refused before anything begins',
  { timeout: 60_000 },
  ([name, flag, value]) => {
    const nothingToDo = name === 'run' ? ['--nemesis', 'nonsense'] : ['--plan']
    const { status, stderr } = command(name, flag, value, ...nothingToDo)
    expect(stderr).toContain(`${flag} takes`)
    expect(status).toBe(3)
  },
)

test('a resumed campaign goes on with the server that it was begun with', () => {
  const store = join(folder, 'campaigns')
  const server = file(['process.exit(1)'])
  const one = ['--workloads', 'publish', '--families', 'clients', '--nodes', '1', '--time', '10']
  expect(command('matrix', ...one, '--server', server, '--store', store).stdout).toContain(
    '1 unknown',
  )
  const [campaign = ''] = readdirSync(store)
  // With the server that is built beside the harness, a cluster would start.
  expect(command('matrix', '--resume', join(store, campaign), '--again').status).toBe(3)
}, 180_000)

test('a run that was broken off is no pass', async () => {
  const run = createRunFolder(join(folder, 'broken'), 'register', new Date())
  copyFileSync(file(stale.slice(0, 2)), run.history)
  expect((await writeReport(run.path)).run.judgement.result).toBe('unknown')
  const { status, stdout } = command('check', run.path)
  expect(stdout).toContain('broken off')
  expect(status).toBe(2)
  expect(command('check', run.history).status).toBe(0)
}, 60_000)

test('nor is a subscriber silent who still waited when the run was broken off', async () => {
  const run = createRunFolder(join(folder, 'broken'), 'publish', new Date())
  const later = publish('a.2', 2).map((line) => ({ ...line, time: 7e9 }))
  copyFileSync(file([...attach(0), ...publish('a.1', 1), ...later]), run.history)
  expect((await writeReport(run.path)).run.judgement.result).toBe('unknown')
})
