import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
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
const versions = [
  '0.1.0',
  '0.2.0',
  '0.3.0',
  '0.3.1',
  '0.3.2',
  '0.3.3',
  '0.3.4',
  '0.3.5',
  '0.3.6',
  '0.3.7',
  '0.3.8',
  '0.3.9',
  '0.3.10',
  '0.3.11',
  '0.3.12',
  '0.3.13',
  '0.3.14',
  '0.3.15',
  '0.3.16',
  '0.3.17',
  '0.3.18',
  '0.3.19',
  '0.3.20',
  '0.3.21',
  '0.3.22',
  '0.3.23',
  '0.3.24',
  '0.3.25',
  '0.3.26',
  '0.3.27',
  '0.3.28',
  '0.3.29',
  '0.3.30',
  '0.3.31',
  '0.3.32',
  '0.3.33',
  '0.3.34',
  '0.3.35',
  '0.3.36',
  '0.3.37',
  '0.3.38',
  '0.3.39',
  '0.3.40',
  '0.3.41',
  '0.3.42',
  '0.3.43',
  '0.3.44',
]

/** The clusters that wrote them had this secret, which protects nothing. */
const secret = 'everybody may know this secret, because it is in a test'

interface Known {
  readonly topic: string
  /** The messages by their number. */
  readonly messages: Readonly<Record<string, string>>
}

test.for(versions)(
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
