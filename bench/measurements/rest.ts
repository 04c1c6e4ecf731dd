import { setTimeout as pause } from 'node:timers/promises'
import { ownCluster } from '../cluster/bench-target.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import type { MeasuredCluster } from '../cluster/measured-cluster.ts'
import { reservesAreWhole } from '../cluster/node-metrics.ts'
import { useOver } from '../cluster/process-usage.ts'
import { eventually } from '../deadline.ts'
import { BenchUsers } from '../load/bench-users.ts'
import { median, rounded } from '../load/latencies.ts'
import { ManyChats } from '../load/many-chats.ts'
import { measurement, number, showRow, value } from '../measurement.ts'
import { say } from '../../src/cli/output.ts'

export interface RestSettings {
  readonly runs: number
  /** Published in many chats in each run, before the calm. */
  readonly messages: number
  /** How long each cluster is idle before it is measured, and then meanwhile. */
  readonly settleMs: number
  readonly seconds: number
}

/** Medians of all runs. CPU and memory: of one node on average. */
export interface RestResult {
  /** From the start of all processes until the last one was ready. */
  readonly startMs: number | null
  readonly idleCpuPercent: number | null
  readonly residentMb: number | null
  /** Of that, what the node shares with no other process. */
  readonly privateMb: number | null
  /** From the start of all processes, after all were killed, until a publish was acknowledged. */
  readonly recoveredMs: number | null
  readonly clean: boolean
}

const giveUpMs = 60_000
/** How often a client tries to get in while nobody answers, ms. */
const retryMs = 20

/** Measures a cluster without clients: what it costs, and how fast it starts and comes back. */
export async function benchRest(
  target: BenchTarget,
  { runs, messages, settleMs, seconds }: RestSettings,
  tell: (line: string) => void,
): Promise<RestResult> {
  const cluster = ownCluster(target)
  const users = new BenchUsers(target.urls, 1, retryMs)
  const topic = await users.newTopic(0)
  const publish = async (node: number): Promise<void> => {
    const session = await users.connect(node, 0)
    try {
      await session.publish(topic, 'back')
    } finally {
      session.destroy()
    }
  }
  await publish(0)
  tell('  the nodes take their reserves for a full disk')
  await reservesAreWhole(target)
  const chats = new ManyChats(target.urls)
  const rows = []
  for (let run = 0; run < runs; run++) {
    await Promise.all(cluster.nodes.map(({ process }) => process.terminate()))
    const startMs = await timed(async () => {
      startAll(cluster)
      await Promise.all(cluster.nodes.map((node) => cluster.ready(node)))
    })
    if (messages > 0) {
      await chats.connect(cluster.nodes.length)
      await chats.fill(messages)
      chats.close()
    }
    await pause(settleMs)
    const { cpuPercent, residentMb, privateMb } = await useOver(seconds, target.pids())
    await Promise.all(cluster.nodes.map(({ process }) => process.kill()))
    const recoveredMs = await timed(async () => {
      startAll(cluster)
      await eventually(
        giveUpMs,
        'no publish is acknowledged',
        () => publish(run),
        undefined,
        retryMs,
      )
    })
    await Promise.all(cluster.nodes.map((node) => cluster.ready(node)))
    rows.push({ startMs, cpuPercent, residentMb, privateMb, recoveredMs })
    tell(
      `  run ${run + 1}: ready after ${startMs.toFixed(0)} ms, idle ${cpuPercent.toFixed(2)} % of a core and ${residentMb.toFixed(0)} MB a node (${privateMb.toFixed(0)} private), first ack ${recoveredMs.toFixed(0)} ms after all were killed`,
    )
  }
  return {
    startMs: rounded(median(rows.map((row) => row.startMs)), 0),
    idleCpuPercent: rounded(median(rows.map((row) => row.cpuPercent)), 2),
    residentMb: rounded(median(rows.map((row) => row.residentMb)), 0),
    privateMb: rounded(median(rows.map((row) => row.privateMb)), 0),
    recoveredMs: rounded(median(rows.map((row) => row.recoveredMs)), 0),
    clean: true,
  }
}

function startAll(cluster: MeasuredCluster): void {
  for (const { process } of cluster.nodes) process.start()
}

async function timed(task: () => Promise<void>): Promise<number> {
  const began = performance.now()
  await task()
  return performance.now() - began
}

export const restCommand = measurement(
  'rest',
  'CPU and memory of nodes without clients, time of a start, and until the first acknowledgement after all nodes were killed; on a cluster of its own',
  (y) =>
    y
      .option('runs', number(3, 'runs; the median counts'))
      .option('fill', number(0, 'messages that are published in each run, before the calm'))
      .option(
        'settle',
        number(30_000, 'ms of calm before CPU is counted; V8 goes on compiling for minutes'),
      )
      .option('seconds', number(20, 'for how long it is counted')),
  async (target, argv) => {
    const settings = {
      runs: value(argv, 'runs'),
      messages: value(argv, 'fill'),
      settleMs: value(argv, 'settle'),
      seconds: value(argv, 'seconds'),
    }
    const result = await benchRest(target, settings, say)
    return { result, clean: result.clean, show: () => showRow(result) }
  },
)
