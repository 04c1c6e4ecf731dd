import { setTimeout as pause } from 'node:timers/promises'
import { printTable, say } from '../../src/cli/output.ts'
import { ownCluster } from '../cluster/bench-target.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import { NodeWatch } from '../cluster/node-metrics.ts'
import { Refused } from '../load/bench-session.ts'
import type { BenchSession } from '../load/bench-session.ts'
import { BenchUsers } from '../load/bench-users.ts'
import { someAtOnce } from '../load/some-at-once.ts'
import { measurement, number, value } from '../measurement.ts'

/** One request to a topic with very many rows, and what the cluster noticed of it. */
export interface AgedRow {
  readonly request: string
  /** `ok`, or why not. */
  readonly answer: string
  readonly tookMs: number
  /** The longest that an event loop stood still, until `afterMs` behind the answer. */
  readonly loopMaxMs: number | null
  /** Elections for lack of heartbeats in that time. */
  readonly byTimeout: number
}

const outstanding = 200
/** A session deletes one message after the other. */
const sessionCount = 24
/** What a request has begun may go on behind its answer, ms. */
const afterMs = 3_000

/**
 * Topics as years leave them: one has a reaction to each of its messages, in the other each message was deleted by itself.
 * All nodes are killed and started, so that the topics are read from the disk. Then they are opened, and deleted.
 */
export async function benchAged(target: BenchTarget, messages: number): Promise<AgedRow[]> {
  const cluster = ownCluster(target)
  const users = new BenchUsers(target.urls, 1)
  const reacted = await agedTopic(users, messages, (id, topic, seq) => ({
    set: { id, topic, react: { seq, val: '👍' } },
  }))
  const deleted = await agedTopic(users, messages, (id, topic, low) => ({
    del: { id, topic, what: 'msg', hard: true, delseq: [{ low }] },
  }))
  say('  all nodes are killed and started')
  await Promise.all(cluster.nodes.map(({ process }) => process.kill()))
  for (const { process } of cluster.nodes) process.start()
  await Promise.all(cluster.nodes.map((node) => cluster.ready(node)))
  await pause(afterMs)
  const session = await users.connect(0)
  const remove = (topic: string) => () =>
    session.ask((id) => JSON.stringify({ del: { id, topic, what: 'topic', hard: true } }))
  const rows = [
    await watched(target, 'open, with reactions', () => session.attach(reacted)),
    await watched(target, 'open, with deletions', () => session.attach(deleted)),
    await watched(target, 'delete, with reactions', remove(reacted)),
    await watched(target, 'delete, with deletions', remove(deleted)),
  ]
  session.close()
  return rows
}

/** Makes a topic with so many messages, and sends a request about each. */
async function agedTopic(
  users: BenchUsers,
  messages: number,
  request: (id: string, topic: string, seq: number) => object,
): Promise<string> {
  const session = await users.connect(0)
  const topic = await session.newTopic()
  say(`  ${messages} messages in ${topic}, and a request about each`)
  await someAtOnce(outstanding, messages, async () => void (await session.publish(topic, 'x')))
  session.close()
  const sessions: BenchSession[] = []
  await users.connectMany(sessionCount, (one) => void sessions.push(one))
  await Promise.all(sessions.map((one) => one.attach(topic)))
  await someAtOnce(outstanding, messages, async (n) => {
    await sessions[n % sessionCount]!.ask((id) => JSON.stringify(request(id, topic, n + 1)))
  })
  for (const one of sessions) one.close()
  return topic
}

async function watched(
  target: BenchTarget,
  request: string,
  send: () => Promise<unknown>,
): Promise<AgedRow> {
  const watch = new NodeWatch(target)
  await watch.look()
  const began = performance.now()
  let answer = 'ok'
  try {
    await send()
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    answer = error.code
  }
  const tookMs = Math.round(performance.now() - began)
  await pause(afterMs)
  const { loopMaxMs, byTimeout } = await watch.look()
  return { request, answer, tookMs, loopMaxMs, byTimeout }
}

export const agedCommand = measurement(
  'aged',
  'how long topics with very many reactions or deletions hold up their nodes; on a cluster of its own',
  (y) => y.option('aged-messages', number(100_000, 'messages of each topic')),
  async (target, argv) => {
    const rows = await benchAged(target, value(argv, 'aged-messages'))
    return {
      result: { rows },
      clean: rows.every(({ answer }) => answer === 'ok'),
      show: () =>
        printTable(
          ['', 'answer', 'took ms', 'loop max ms', 'elections for lack of heartbeats'],
          rows.map((r) => [r.request, r.answer, r.tookMs, r.loopMaxMs, r.byTimeout]),
        ),
    }
  },
)
