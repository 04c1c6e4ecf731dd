import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test, vi } from 'vitest'
import { topicLogs } from '../../jepsen-lite/checker/topic-log.ts'
import { ChatClient } from '../../jepsen-lite/client/chat-client.ts'
import { closedByUs } from '../../jepsen-lite/client/connection.ts'
import { CouldNotRun } from '../../jepsen-lite/could-not-run.ts'
import { HistoryWriter } from '../../jepsen-lite/history.ts'
import { nemeses } from '../../jepsen-lite/nemesis/registry.ts'
import type { Op } from '../../jepsen-lite/op.ts'
import { History } from '../../jepsen-lite/operations.ts'
import { Prng } from '../../jepsen-lite/prng.ts'
import type { RunSummary } from '../../jepsen-lite/report/run-summary.ts'
import { runOne } from '../../jepsen-lite/run.ts'
import type { RunOptions } from '../../jepsen-lite/run.ts'
import { sleep } from '../../jepsen-lite/sleep.ts'
import { createRunFolder } from '../../jepsen-lite/store.ts'
import { Listener } from '../../jepsen-lite/workload/listener.ts'
import { Load } from '../../jepsen-lite/workload/load.ts'
import { names } from '../../jepsen-lite/workload/names.ts'
import { workloads } from '../../jepsen-lite/workload/registry.ts'
import { makeSeats } from '../../jepsen-lite/workload/seats.ts'
import type { Seat } from '../../jepsen-lite/workload/seats.ts'
import type { WorkloadContext } from '../../jepsen-lite/workload/workload.ts'
import { ToyServer } from './toy-server.ts'
import { ToyWorld } from './toy-world.ts'

const store = mkdtempSync(join(tmpdir(), 'jepsen-lite-'))
afterAll(() => rmSync(store, { recursive: true }))

function options(workload: string, world: ToyWorld): RunOptions {
  const found = workloads.find(({ name }) => name === workload)
  if (!found) throw new Error(`no workload ${workload}`)
  const startedAt = new Date('2026-01-01T00:00:00Z')
  return {
    name: workload,
    seed: '7',
    startedAt,
    folder: createRunFolder(store, workload, startedAt),
    world,
    workload: found,
    nemeses: nemeses.filter(({ name }) => name === 'kill'),
    prng: new Prng(7),
    seconds: 1,
    pace: { quietMs: 200, faultMs: [200, 400], restMs: [100, 200] },
    afterHealMs: 300,
    rate: 300,
    lanes: 4,
    topics: 2,
    minThroughput: 0,
    minAvailability: 0,
    config: {},
    progress: () => undefined,
  }
}

function failed({ judgement }: RunSummary): string[] {
  return judgement.verdicts.filter(({ result }) => result !== 'valid').map(({ checker }) => checker)
}

test.for(['publish', 'retry', 'history', 'append', 'register', 'readers', 'marks', 'ids'])(
  '%s on an honest toy',
  async (workload) => {
    const run = options(workload, new ToyWorld(3))
    const summary = await runOne(run)
    expect(failed(summary)).toEqual([])
    expect(JSON.parse(readFileSync(run.folder.summary, 'utf8'))).toMatchObject({
      name: workload,
      seed: '7',
    })
    expect(existsSync(run.folder.history)).toBe(true)
  },
)

test('edges that send their clients away in order, while the nodes behind them are restarted, are caught', async () => {
  class Impatient extends ToyWorld {
    override async terminate(): Promise<void> {
      this.toy.sendAllAway()
      await sleep(200)
    }
  }
  const restart = nemeses.find(({ name }) => name === 'restart-nodes')!
  const run = options('publish', new Impatient(3, ['e1']))
  const summary = await runOne({ ...run, nemeses: [{ ...restart, lastsMs: 0 }] })
  const verdict = summary.judgement.verdicts.find(({ checker }) => checker === 'connections')
  expect(verdict?.result).toBe('invalid')
})

/** A world whose toy is changed so before any client comes. */
function worldWith(change: (toy: ToyServer) => void): ToyWorld {
  return new (class extends ToyWorld {
    override async start(): Promise<void> {
      await super.start()
      change(this.toy)
    }
  })(3)
}

const afterAck = (more: (ack: object) => string) => (toy: ToyServer) => {
  toy.also = (_, body) => (body['code'] === 202 ? [more(body)] : [])
}

test.concurrent.for<[string, (toy: ToyServer) => void]>([
  ['no message', afterAck(() => '{"data":{"topic":"x","se')],
  ['never asked', afterAck(() => JSON.stringify({ data: { topic: 'grpOther', seq: 1 } }))],
  ['second answer', afterAck((ack) => JSON.stringify({ ctrl: { ...ack, code: 403 } }))],
  ['not newest first', (toy) => (toy.isOldestFirst = true)],
])('wrong frames are caught: %s', async ([says, change]) => {
  const { judgement } = await runOne({ ...options('publish', worldWith(change)), nemeses: [] })
  const verdict = judgement.verdicts.find(({ checker }) => checker === 'frames')
  expect(verdict?.anomalies[0]?.says).toContain(says)
})

test.concurrent.for<[ToyServer['repetitions'], string[]]>([
  ['answered', []],
  ['stored', ['no-repeat', 'ack']],
  ['stored-quietly', ['no-repeat']],
  ['refused', ['ack']],
])('with no fault, acknowledged keys are repeated at other nodes: %s', async ([how, catchers]) => {
  const world = worldWith((toy) => (toy.repetitions = how))
  const run = { ...options('retry', world), nemeses: [], seconds: 2 }
  const summary = await runOne(run)
  expect(failed(summary)).toEqual(catchers.length > 0 ? expect.arrayContaining(catchers) : [])
  const lines = readFileSync(run.folder.history, 'utf8').trim().split('\n')
  const logs = topicLogs(new History(lines.map((line) => JSON.parse(line) as Op)))
  const repeated = [...logs.values()]
    .flatMap(({ byId }) => [...byId.values()])
    .map((attempts) => attempts.map(({ operation }) => operation.invoke.node))
    .filter((nodes) => nodes.length > 1)
  expect(repeated.length).toBeGreaterThan(0)
  for (const [first, ...later] of repeated) expect(later).not.toContain(first)
})

test('a subscriber who gets nothing does not leave by himself, so that it shows in the end', async () => {
  const world = worldWith((toy) => (toy.isLate = true))
  await world.start()
  const history = new HistoryWriter({ path: join(store, 'deaf.jsonl') })
  const prng = new Prng(1)
  const context = { world, history, prng, callDeadlineMs: 5_000 } as unknown as WorkloadContext
  const [seat] = (await makeSeats(context, 1)) as [Seat]
  const own = { name: 's', topic: 'grpT', via: 'cursor', stayMs: 1 } as const
  const listener = new Listener({ ...own, context, seat, prng })
  const detaches = (): number => history.ops.filter(({ f }) => f === 'detach').length
  let looks = 0
  let before = -1
  await listener.run(() => {
    if (++looks === 10) {
      before = detaches()
      world.toy.send('grpT', 1)
    }
    return looks > 10 && detaches() > 0
  })
  expect(before).toBe(0)
  listener.close()
  await Promise.all([history.close(), world.stop()])
})

test('members who close their connections themselves have not lost them', async () => {
  const closes: string[] = []
  const toy = await ToyServer.start()
  const open = () => ChatClient.open(toy.address, 5_000, { onClose: (why) => closes.push(why) })
  ;(await open())?.close()
  const sentAway = await open()
  toy.sendAllAway()
  await vi.waitUntil(() => sentAway?.isOpen === false)
  sentAway?.close()
  toy.stop()
  expect(closes.map((why) => why === closedByUs)).toEqual([true, false])
})

class Liar extends ToyWorld {
  override async start(): Promise<void> {
    await super.start()
    this.toy.forgets = 5
  }
}

test('a toy that acknowledges every fifth message and forgets it is caught', async () => {
  const summary = await runOne({ ...options('publish', new Liar(3)), nemeses: [] })
  expect(summary.judgement.result).toBe('invalid')
  expect(failed(summary)).toContain('durable')
})

test('a server that lets nobody in: could not run, and the world is stopped', async () => {
  class Mute extends ToyWorld {
    override async start(): Promise<void> {
      throw new CouldNotRun('n1 did not become ready')
    }
    stopped = false
    override async stop(): Promise<void> {
      this.stopped = true
    }
  }
  const world = new Mute(3)
  await expect(runOne(options('publish', world))).rejects.toBeInstanceOf(CouldNotRun)
  expect(world.stopped).toBe(true)
})

test('the seed tells neither the login nor the password of an account', async () => {
  const world = new ToyWorld(3)
  await world.start()
  const seats = () => makeSeats({ world, prng: new Prng(7) } as unknown as WorkloadContext, 1)
  const [[first], [second]] = [await seats(), await seats()]
  await world.stop()
  expect(first?.account.login).not.toBe(second?.account.login)
  expect(first?.account.password).not.toBe(second?.account.password)
})

test('the same seed once more wants no name that the run before may still hold', async () => {
  const world = worldWith((toy) => toy.refuse.set('get', 404))
  await world.start()
  const wanted = async (): Promise<(string | undefined)[]> => {
    const history = new HistoryWriter()
    const pace = { rate: 100, lanes: 2 }
    const load = new Load({ ...pace, mayBurst: false })
    const context = { ...pace, world, history, load, topics: 1, callDeadlineMs: 5_000 }
    const clients = await names.prepare({ ...context, prng: new Prng(7) })
    await clients.finish(0)
    return history.ops.map(({ key }) => key)
  }
  const [first, second] = [await wanted(), await wanted()]
  await world.stop()
  expect(first.join()).toMatch(/^(?=.*alias:)(?=.*login:)/)
  expect(second.filter((name) => first.includes(name))).toEqual([])
}, 20_000)
