import type { ChildProcess } from 'node:child_process'
import {
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { TestCluster, until, untilLasting } from './cluster.ts'
import type { TestNode } from './cluster.ts'
import { Ledger, publishAll } from './ledger.ts'
import { history, RawClient } from './raw-client.ts'

/** A node whose files are damaged is refilled by the others, which serve meanwhile. */
const options = { 'compact-every-entries': 100, 'log-segment-bytes': 4_194_304 }

/** People talk in four groups, at a node that stays well. */
class Talk {
  readonly #cluster: TestCluster
  readonly #at: number
  readonly #ledger = new Ledger()
  readonly #topics: string[] = []
  #token = ''

  constructor(cluster: TestCluster, at: number) {
    this.#cluster = cluster
    this.#at = at
  }

  async begin(): Promise<this> {
    const maker = await RawClient.signUp(this.#cluster.nodes[this.#at]!.client, 'maker')
    this.#token = maker.token
    for (let i = 0; i < 4; i++) this.#topics.push(await maker.newGroup())
    maker.close()
    return this
  }

  async publish(round: string, count: number): Promise<void> {
    const end = this.#ledger.acks + count
    const client = await RawClient.logIn(this.#cluster.nodes[this.#at]!.client, this.#token)
    const stopped = (): boolean => this.#ledger.acks >= end
    await publishAll(client, round, this.#topics, this.#ledger, { window: 64, stopped })
    client.close()
  }

  /** Node `at` is damaged, and has everything again, also what is published meanwhile. */
  async survives(at: number, what: string, damage: (node: TestNode) => void): Promise<void> {
    const cluster = this.#cluster
    const round = what.replaceAll(' ', '-')
    await this.publish(`before-${round}`, 800)
    await cluster.stop(at, 'SIGTERM')
    const node = cluster.nodes[at]!
    damage(node)
    const publishing = this.publish(`during-${round}`, 800)
    // It may find the damage only when it reads there. Then it ends, and its supervisor starts it again.
    await untilLasting(
      `the node is ready and has everything; its log is ${node.logFile}`,
      async () => {
        if (node.process === null || hasEnded(node.process)) cluster.launch(at)
        if ((await cluster.admin(at, '/readyz')).code !== 200) return false
        await cluster.digestsAgree()
        return true
      },
      80_000,
    )
    await publishing
    await this.check(node)
  }

  async check(node: TestNode): Promise<void> {
    for (const topic of this.#topics) {
      this.#ledger.check(topic, await history(node.client, this.#token, topic))
    }
  }
}

/** Also if a signal has ended it. */
function hasEnded({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode !== null || signalCode !== null
}

function files(node: TestNode, folder: 'data' | 'log', what: RegExp): string[] {
  const dir = join(node.data, folder)
  const names = readdirSync(dir).filter((name) => what.test(name))
  return names.sort().map((name) => join(dir, name))
}

function flip(path: string, from: number): void {
  const bytes = readFileSync(path)
  for (let at = from; at < bytes.length; at += 997) bytes[at]! ^= 4
  writeFileSync(path, bytes)
}

const tables = /\.ldb$/
const damages: readonly (readonly [string, (node: TestNode) => void])[] = [
  ['missing table', (node) => rmSync(files(node, 'data', tables)[0]!)],
  ['cut tables', (node) => files(node, 'data', tables).forEach((it) => truncateSync(it, 99))],
  ['flipped bits in tables', (node) => files(node, 'data', tables).forEach((it) => flip(it, 300))],
  ['missing CURRENT', (node) => rmSync(files(node, 'data', /^CURRENT$/)[0]!)],
  ['flipped bits in the log', (node) => flip(files(node, 'log', /\.seg$/)[0]!, 5_000)],
]

describe('a founder of three', () => {
  let cluster: TestCluster
  let talk: Talk

  beforeAll(async () => {
    cluster = await TestCluster.start(3, options, 4)
    talk = await new Talk(cluster, 0).begin()
  }, 60_000)

  afterAll(() => cluster?.[Symbol.asyncDispose]())

  test.each(damages)('%s', { timeout: 120_000 }, async (what, damage) => {
    await talk.survives(2, what, damage)
  })

  test('a log that is older than the store', { timeout: 120_000 }, async () => {
    const { data, logFile } = cluster.nodes[2]!
    const old = join(cluster.dir, 'old')
    cluster.signal(2, 'SIGSTOP')
    cpSync(data, old, { recursive: true })
    cluster.signal(2, 'SIGCONT')
    // As if no write to the log and its marks had arrived since.
    await talk.survives(2, 'lost writes', () => {
      rmSync(join(data, 'log'), { recursive: true })
      for (const it of ['log', 'data/HIGH-WATER'])
        cpSync(join(old, it), join(data, it), { recursive: true })
    })
    expect(readFileSync(logFile, 'utf8')).toContain('the log is older than the store')
  })
})

test('a node that founded the cluster alone is refilled by those that joined', async () => {
  await using cluster = await TestCluster.start(1, options, 4, 3)
  await cluster.stop(0, 'SIGTERM') // which writes a table
  await cluster.restart(0)
  const keepsTables = () => existsSync(join(cluster.nodes[0]!.data, 'data', 'kept'))
  expect(keepsTables()).toBe(false)
  await cluster.join()
  await cluster.join()
  await cluster.settled(['n1', 'n2', 'n3'])
  await until('it keeps its tables', async () => keepsTables())
  const talk = await new Talk(cluster, 1).begin()
  await talk.survives(0, 'lost store', (node) => rmSync(files(node, 'data', /^CURRENT$/)[0]!))
  await talk.survives(0, 'lost log', (node) =>
    files(node, 'log', /\.seg$/).forEach((it) => rmSync(it)),
  )
}, 180_000)

test('a snapshot of a running node is put back: it makes no majority with a node that lags', async () => {
  await using cluster = await TestCluster.start(3, {}, 4)
  const [, lagging, putBack] = cluster.nodes as [TestNode, TestNode, TestNode]
  const talk = await new Talk(cluster, 0).begin()
  const snapshot = join(cluster.dir, 'snapshot')
  cluster.signal(2, 'SIGSTOP')
  cpSync(putBack.data, snapshot, { recursive: true })
  cluster.signal(2, 'SIGCONT')
  // Longer than some pings, whose answers say how far a log has come.
  for (const end = Date.now() + 2_000; Date.now() < end;) await talk.publish(`${Date.now()}`, 50)

  cluster.signal(1, 'SIGSTOP')
  const metrics = async () => (await fetch(`http://${cluster.nodes[0]!.admin}/metrics`)).text()
  await untilLasting('n2 counts as down', async () =>
    /^flotilla_peer_up\S* 1$/m.test(await metrics()),
  )
  await talk.publish('without-n2', 100)
  await Promise.all([cluster.stop(0, 'SIGKILL'), cluster.stop(2, 'SIGKILL')])
  rmSync(putBack.data, { recursive: true })
  cpSync(snapshot, putBack.data, { recursive: true })
  cluster.signal(1, 'SIGCONT')

  cluster.launch(2)
  await until('n3 has ended', async () => hasEnded(putBack.process!))
  expect(await cluster.exit(2)).toBe(70)
  expect(readFileSync(putBack.logFile, 'utf8')).toContain('put back from a snapshot')
  cluster.launch(2)
  await cluster.restart(0)
  await talk.check(lagging)
  await talk.check(putBack)
}, 120_000)
