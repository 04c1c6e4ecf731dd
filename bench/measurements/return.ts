import { setTimeout as pause } from 'node:timers/promises'
import { CommandFailed } from '../../src/cli/exit-codes.ts'
import { printTable, say } from '../../src/cli/output.ts'
import { ownCluster } from '../cluster/bench-target.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import type { MeasuredCluster, MeasuredNode } from '../cluster/measured-cluster.ts'
import { eventually } from '../deadline.ts'
import { rounded } from '../load/latencies.ts'
import { ManyChats } from '../load/many-chats.ts'
import { SteadyPublisher } from '../load/steady-publisher.ts'
import { measurement, number, value } from '../measurement.ts'

/** Of one return of a node. */
export interface ReturnRow {
  /** From the start of its process until it had applied all that it had missed. */
  readonly caughtUpMs: number | null
  /** Of publishes through the other nodes, from that start until the node led its partitions again. */
  readonly p50Ms: number | null
  readonly p99Ms: number | null
  readonly longestMs: number | null
  readonly failed: number
}

const perSecond = 100
const askEveryMs = 250
const giveUpMs = 600_000

/** Kills the last node, publishes `messages` without it, and starts it again while people go on writing. */
async function benchReturn(
  target: BenchTarget,
  chats: ManyChats,
  messages: number,
): Promise<ReturnRow> {
  const cluster = ownCluster(target)
  const away = cluster.nodes.at(-1)!
  await away.process.kill()
  await chats.connect(cluster.nodes.length - 1)
  await chats.fill(messages)
  const writer = new SteadyPublisher(() => chats.publish(), perSecond)
  let caughtUpMs: number
  try {
    caughtUpMs = await bringBack(cluster, away)
  } finally {
    await writer.stop()
  }
  const latencies = writer.take()
  chats.close()
  return {
    caughtUpMs: rounded(caughtUpMs, 0),
    p50Ms: rounded(latencies.quantile(0.5), 0),
    p99Ms: rounded(latencies.quantile(0.99), 0),
    longestMs: rounded(latencies.max, 0),
    failed: writer.failed,
  }
}

/** Resolves when all leaders are as the table says, with how long the node took to catch up, ms. */
async function bringBack(cluster: MeasuredCluster, node: MeasuredNode): Promise<number> {
  const missed = new Map<number, number>()
  for (const { admin } of cluster.nodes.filter((it) => it !== node)) {
    for (const { group, commit } of (await admin.status()).groups) missed.set(group, commit)
  }
  const until = (what: string, holds: () => Promise<boolean>) =>
    eventually(
      giveUpMs,
      `${node.name} ${what}`,
      async () => {
        if (!(await holds())) throw new Error('not yet')
      },
      () => (node.process.isRunning ? undefined : 'it ended'),
      askEveryMs,
    )
  const began = performance.now()
  node.process.start()
  await cluster.ready(node)
  await until('does not catch up', async () =>
    (await node.admin.status()).groups.every(
      ({ group, applied }) => applied >= (missed.get(group) ?? 0),
    ),
  )
  const caughtUpMs = performance.now() - began
  await until('does not lead again', async () =>
    (await node.admin.ring()).partitions.every(({ actual, preferred }) => actual === preferred),
  )
  await pause(askEveryMs) // the last new owner reads its topics
  return caughtUpMs
}

export const returnCommand = measurement(
  'return',
  'how long a node that was down takes to catch up, and what the clients of the others notice; on a cluster of its own',
  (y) =>
    y
      .option('runs', number(3, 'how often the node is down'))
      .option('messages', number(400_000, 'that it misses each time')),
  async (target, argv) => {
    if (target.urls.length < 3)
      throw new CommandFailed('usage', 'the others must be a majority: take --nodes 3 or more')
    const chats = new ManyChats(target.urls)
    const rows: ReturnRow[] = []
    for (let run = 1; run <= value(argv, 'runs'); run++) {
      say(`  run ${run}`)
      rows.push(await benchReturn(target, chats, value(argv, 'messages')))
    }
    return {
      result: { rows },
      clean: rows.every(({ failed }) => failed === 0),
      show: () =>
        printTable(
          ['caught up after, ms', 'others: p50 ms', 'p99 ms', 'longest ms', 'failed'],
          rows.map((r) => [r.caughtUpMs, r.p50Ms, r.p99Ms, r.longestMs, r.failed]),
        ),
    }
  },
)
