import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'
import { TestCluster } from './cluster.ts'
import { RawClient, history } from './raw-client.ts'

/**
 * Data folders that earlier versions wrote, and what must be found in them. Every later version
 * must read them. To add one, build that version and run this test with MAKE=../older/dist/src/cli/flotilla.cjs
 * NAME=0.4.0.
 */
const fixtures = join(root, 'test/fixtures/data')
const versions = readdirSync(fixtures)
  .filter((name) => name.endsWith('.tar.gz'))
  .map((name) => basename(name, '.tar.gz'))
  .toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true }))
/** Neighbours mostly wrote the same. The suite reads every fifth from x.y.0 on, and the last two; ALL_VERSIONS=1 reads all. */
const tested = versions.filter(
  (name, i) => 'ALL_VERSIONS' in process.env || /[05]$/.test(name) || i >= versions.length - 2,
)

test('the data of this version is there for later ones', () => {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  expect(versions.at(-1)).toBe(version)
})

/** The clusters that wrote them had this secret, which protects nothing. */
const secret = 'everybody may know this secret, because it is in a test'

interface Known {
  readonly topic: string
  /** The messages by their number. */
  readonly messages: Readonly<Record<string, string>>
}

test.for(tested)(
  'data that %s wrote is read, and goes on',
  { timeout: 60_000 },
  async (version) => {
    const known = JSON.parse(readFileSync(join(fixtures, `${version}.json`), 'utf8')) as Known
    await using cluster = await TestCluster.start(1, {}, 4, 1, async (_, dir) => {
      writeFileSync(join(dir, 'secret'), secret, { mode: 0o600 })
      execFileSync('tar', ['-xzf', join(fixtures, `${version}.tar.gz`), '-C', dir])
    })
    const { client } = cluster.nodes[0]!
    const writer = await RawClient.connect(client)
    const password = Buffer.from('earlier:secret-secret').toString('base64')
    const { params } = await writer.must({ login: { scheme: 'basic', secret: password } })
    const stored = await history(client, params.token, known.topic)
    expect(Object.fromEntries(stored)).toEqual(known.messages)
    await writer.must({ sub: { topic: known.topic } })
    const next = await writer.must({ pub: { topic: known.topic, content: 'goes on' } })
    writer.close()
    expect(next.params.seq).toBe(Object.keys(known.messages).length + 1)
  },
)

const { MAKE: program, NAME: version } = process.env
test.runIf(program !== undefined)('makes a fixture', { timeout: 60_000 }, async () => {
  await using cluster = await TestCluster.start(1, {}, 4, 1, async ([node], dir) => {
    node!.program = program!
    writeFileSync(join(dir, 'secret'), secret, { mode: 0o600 })
  })
  const { client } = cluster.nodes[0]!
  const writer = await RawClient.signUp(client, 'earlier')
  const topic = await writer.newGroup()
  const messages: Record<string, string> = {}
  for (let seq = 1; seq <= 40; seq++) {
    messages[seq] = `message ${seq}`
    await writer.must({ pub: { topic, content: messages[seq] } })
  }
  writer.close()
  // After a kill the log has what the store has not written yet.
  await cluster.stop(0, 'SIGKILL')
  const archive = join(fixtures, `${version}.tar.gz`)
  execFileSync('tar', ['-czf', archive, '--owner=0', '--group=0', '-C', cluster.dir, 'n1'])
  writeFileSync(
    join(fixtures, `${version}.json`),
    `${JSON.stringify({ topic, messages }, null, 2)}\n`,
  )
})
