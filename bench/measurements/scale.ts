import { Agent } from 'node:http'
import { setTimeout as pause } from 'node:timers/promises'
import { printTable, say } from '../../src/cli/output.ts'
import { appHeaders, send } from '../api/api-client.ts'
import { ownCluster } from '../cluster/bench-target.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import type { BenchSession } from '../load/bench-session.ts'
import { BenchUsers } from '../load/bench-users.ts'
import { median, rounded } from '../load/latencies.ts'
import { someAtOnce } from '../load/some-at-once.ts'
import {
  valuesOf,
  inflights,
  measurement,
  number,
  timing,
  timingOf,
  value,
} from '../measurement.ts'
import { publishLoad } from '../peers/publish-load.ts'
import type { PublishFigures } from '../peers/publish-load.ts'
import type { Connection } from '../peers/system.ts'
import { failOverAtScale, showFailovers } from './scale-failover.ts'
import type { ScaleFailover, Talker } from './scale-failover.ts'

export interface ScaleSettings {
  /** How many topics are many, and how many members. */
  readonly topics: number
  readonly members: number
  readonly inflight: readonly number[]
  readonly seconds: number
  readonly warmup: number
  readonly runs: number
  readonly size: number
}

/** Of one kind of load; medians of the rounds. */
export interface ScaleRow {
  readonly load: string
  readonly inflight: number
  readonly acksPerS: number | null
  readonly p50Ms: number | null
  readonly p99Ms: number | null
  readonly serverCpuUs: number | null
  /** Publishes that were refused or not answered, in all rounds and in the warm-up. */
  readonly failed: number
}

export interface ScaleResult {
  readonly rows: readonly ScaleRow[]
  /** Null: the cluster is too small to lose a node. */
  readonly failover: ScaleFailover | null
}

type Publisher = Pick<Connection, 'publish'>

interface Load {
  readonly name: string
  readonly publishers: readonly Publisher[]
}

/** A session may have publishes under way in fewer topics than 4,096, so many share the topics. */
const sessionCount = 99
const outstandingRequests = 64
/** Before each round, ms: LevelDB is still sorting what the last one has written. */
const settleMs = 3_000

/**
 * What a publish costs when there are many topics instead of one, and many members instead of few.
 * Members are away. In one topic nobody reads along; each of many topics is read by its author. The loads take turns. In the end a node is killed.
 */
export async function benchScale(
  target: BenchTarget,
  settings: ScaleSettings,
): Promise<ScaleResult> {
  const users = new BenchUsers(target.urls, sessionCount)
  const sessions: BenchSession[] = []
  await users.connectMany(sessionCount, (session, i) => void (sessions[i] = session))
  const { loads, talkers } = await loadsOf(target, users, sessions, settings)
  const rows: ScaleRow[] = []
  for (const inflight of settings.inflight)
    rows.push(...(await inTurns(target, loads, inflight, settings)))
  await pause(settleMs)
  const nodes = target.urls.length
  const staying = talkers.filter((_, i) => i % nodes !== nodes - 1)
  if (nodes >= 3) say('  killing a node')
  const failover = nodes >= 3 ? await failOverAtScale(target, staying) : null
  for (const session of sessions) session.destroy()
  return { rows, failover }
}

async function inTurns(
  target: BenchTarget,
  loads: readonly Load[],
  inflight: number,
  settings: ScaleSettings,
): Promise<ScaleRow[]> {
  const rounds = new Map<Load, PublishFigures[]>(loads.map((load) => [load, []]))
  const round = async (load: Load, seconds: number): Promise<PublishFigures> => {
    // Otherwise few publishes in flight would reach only the topics of the first sessions.
    const publishers = inflight < sessionCount ? [roundRobin(load.publishers)] : load.publishers
    const figures = await publishLoad(target, publishers, {
      ...settings,
      inflight,
      seconds,
      mostPublishes: Infinity,
    })
    rounds.get(load)!.push(figures)
    return figures
  }
  for (const load of loads) await round(load, settings.warmup)
  for (let run = 1; run <= settings.runs; run++) {
    for (const load of inOrderOf(run, loads)) {
      await pause(settleMs)
      const { acksPerS } = await round(load, settings.seconds)
      say(`  ${run}: ${load.name}, ${inflight} in flight: ${rounded(acksPerS, 0)} acks/s`)
    }
  }
  return [...rounds].map(([{ name }, all]) => {
    const [, ...warm] = all
    const of = (key: keyof PublishFigures, digits: number) =>
      rounded(median(warm.map((one) => one[key])), digits)
    return {
      load: name,
      inflight,
      acksPerS: of('acksPerS', 0),
      p50Ms: of('p50Ms', 2),
      p99Ms: of('p99Ms', 2),
      serverCpuUs: of('serverCpuUs', 1),
      failed: all.reduce((sum, { errors }) => sum + errors, 0),
    }
  })
}

/**
 * What LevelDB merges after one load falls into the next ones, also after a pause. So the order changes: of an even number of loads,
 * each follows each other once in as many runs (a balanced Latin square).
 */
export function inOrderOf<T>(run: number, loads: readonly T[]): T[] {
  const count = loads.length
  return loads.map((_, i) => loads[(run + (i % 2 === 1 ? (i + 1) / 2 : count - i / 2)) % count]!)
}

async function loadsOf(
  target: BenchTarget,
  users: BenchUsers,
  sessions: readonly BenchSession[],
  { topics, members }: ScaleSettings,
): Promise<{ loads: readonly Load[]; talkers: readonly Talker[] }> {
  const joinAll = (topic: string) =>
    someAtOnce(outstandingRequests, sessions.length, (i) => sessions[i]!.attachToWrite(topic))
  const one = await users.newTopic(0)
  await joinAll(one)
  const own: string[][] = sessions.map(() => [])
  say(`  making ${topics} topics`)
  await someAtOnce(outstandingRequests, topics, async (n) => {
    const i = n % sessions.length
    own[i]!.push(await sessions[i]!.newTopic())
  })
  say(`  making a group of ${members}`)
  const large = await largeGroup(target, members)
  await pause(settleMs) // the accounts of all members still hear that they are in it
  await joinAll(large)
  const load = (name: string, topicsOf: (i: number) => readonly string[]): Load => ({
    name,
    publishers: sessions.map((session, i) => publisherIn(session, topicsOf(i))),
  })
  const loads = [
    load('one topic', () => [one]),
    load(`one topic with ${members} members`, () => [large]),
    load(`${sessions.length} topics`, (i) => own[i]!.slice(0, 1)),
    load(`${topics} topics`, (i) => own[i]!),
  ]
  return { loads, talkers: sessions.map((session, i) => ({ session, topics: own[i]! })) }
}

/** Its members never log in. */
async function largeGroup(target: BenchTarget, members: number): Promise<string> {
  const { folder } = ownCluster(target)
  const headers = appHeaders(folder)
  const agent = new Agent({ keepAlive: true, maxSockets: outstandingRequests })
  const call = async (i: number, method: 'POST' | 'PUT', path: string, body: object) => {
    const { api = '' } = folder.nodes[i % folder.nodes.length]!
    const sent = { method, address: api, path, headers, body: JSON.stringify(body), isKeyed: true }
    const { status, text } = await send(sent, agent)
    if (status >= 300) throw new Error(`${method} ${path} was answered ${status}: ${text}`)
    return text
  }
  await call(0, 'POST', '/v1/users', { externalId: 'bench:owner' })
  const { topic } = JSON.parse(await call(0, 'POST', '/v1/groups', { owner: 'bench:owner' })) as {
    topic: string
  }
  await someAtOnce(outstandingRequests, members, async (i) => {
    await call(i, 'POST', '/v1/users', { externalId: `bench:${i}` })
    await call(i, 'PUT', `/v1/groups/${topic}/members/bench:${i}`, {})
  })
  agent.destroy()
  return topic
}

/** Publishes in one of the topics after the other. */
function publisherIn(session: BenchSession, topics: readonly string[]): Publisher {
  let next = 0
  return {
    publish: async (body) => void (await session.publish(topics[next++ % topics.length]!, body)),
  }
}

function roundRobin(publishers: readonly Publisher[]): Publisher {
  let next = 0
  return { publish: (body) => publishers[next++ % publishers.length]!.publish(body) }
}

export const scaleCommand = measurement(
  'scale',
  'what a publish costs with many topics, and with many members, and what the death of a node does then; on a cluster of its own',
  (y) =>
    y
      .option('many', number(100_000, 'topics'))
      .option('members', number(10_000, 'members of one topic'))
      .option('inflight', inflights('1,512'))
      .options(timing),
  async (target, argv) => {
    const { rows, failover } = await benchScale(target, {
      topics: value(argv, 'many'),
      members: value(argv, 'members'),
      inflight: valuesOf(argv, 'inflight'),
      ...timingOf(argv),
    })
    return {
      result: { rows, failover },
      clean: [...rows, failover].every((it) => (it?.failed ?? 0) === 0),
      show: () => {
        printTable(
          ['', 'in flight', 'acks/s', 'p50 ms', 'p99 ms', 'server µs/publish', 'failed'],
          rows.map((r) => [
            r.load,
            r.inflight,
            r.acksPerS,
            r.p50Ms,
            r.p99Ms,
            r.serverCpuUs,
            r.failed,
          ]),
        )
        if (failover !== null) showFailovers([failover])
      },
    }
  },
)
