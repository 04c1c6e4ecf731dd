import { setTimeout as pause } from 'node:timers/promises'
import { Room } from '../measurements/fanout.ts'
import { numberIn, payload } from '../load/payload.ts'
import { someAtOnce } from '../load/some-at-once.ts'
import { within } from '../deadline.ts'
import { loadFigures } from './load-figures.ts'
import type { LoadFigures } from './load-figures.ts'
import { sampleMachine, usageBetween } from './machine-usage.ts'
import type { Connection, Running } from './system.ts'

export interface FanoutLoad {
  readonly subscribers: number
  /** Messages that not all subscribers have seen yet, at any time. */
  readonly window: number
  readonly seconds: number
  readonly warmup: number
  readonly size: number
}

/** Of one load on one system; comparison.ts makes rows of them. */
export interface FanoutFigures extends LoadFigures {
  readonly deliveriesPerS: number
  /** Deliveries that were not the next number of their subscriber. */
  readonly disorder: number
  /** Deliveries that never came. */
  readonly missing: number
}

/** Connections being made at a time. */
const parallelConnects = 6
/** How long one subscriber may take to get in: with Flotilla it signs up first, ms. */
const subscribeMs = 45_000
/** Calm before the first message: servers tell each other of their subscribers a little later (NATS), ms. */
const settleMs = 1_000
/** How long deliveries may still come after a load, ms. */
const drainMs = 15_000

/** One room, its subscribers spread over the nodes, one publisher on the first. */
export async function fanoutLoad(system: Running, load: FanoutLoad): Promise<FanoutFigures> {
  const room = new Room(load.subscribers, drainMs)
  const connections: Connection[] = []
  const enter = async (i: number) => {
    const connection = await system.connect(i)
    connections.push(connection)
    await connection.subscribe((bytes) => {
      const n = numberIn(bytes)
      if (n >= 0) room.saw(i, n)
    })
  }
  try {
    await someAtOnce(parallelConnects, load.subscribers, (i) =>
      within(subscribeMs, `subscriber ${i}`, enter(i)),
    )
    const publisher = await system.connect(0)
    connections.push(publisher)
    const post = () => {
      publisher.publish(payload(room.post(), load.size)).catch(() => room.failed())
    }
    await pause(settleMs)
    await room.load(post, load.window, load.warmup * 1000)
    room.newRun()
    const before = sampleMachine(system.pids())
    await room.load(post, load.window, load.seconds * 1000)
    const usage = usageBetween(before, sampleMachine(system.pids()))
    const { latencies, disorder, missing, errors } = room
    return {
      deliveriesPerS: latencies.count / usage.seconds,
      ...loadFigures(latencies, usage, errors),
      disorder,
      missing,
    }
  } finally {
    for (const connection of connections) connection.close()
  }
}
