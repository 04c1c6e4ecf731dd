import { expect } from 'vitest'
import type { Actor, Command } from '../../src/chat/command.ts'
import type { Outcome } from '../../src/chat/outcome.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { parseUserId } from '../../src/ids/user-id.ts'
import type { DeliveryOptions } from '../../src/partition/deliveries.ts'
import type { Sink } from '../../src/partition/evaluation.ts'
import { Partition } from '../../src/partition/partition.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import type { Entry } from '../../src/raft/entry.ts'
import { MemoryStore } from '../../src/store/memory-store.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { ampleMemory } from './memory.ts'

export const uid = parseUserId('usrFYHpffQQIhE')!
export const topic = grpTopic(5, 6)
export const actor: Actor = {
  uid,
  level: 'auth',
  sid: 's1',
  node: 1,
  asChan: false,
  attached: true,
}

export function publish(n: number): Command {
  const content = `"${n}"`
  return { kind: 'pub', producer: 's1', n, hash: n, head: null, content, noecho: false }
}

/** One partition whose log the test commits by hand. */
/** `deliveries`: who outside the cluster hears of changes. */
export function world(
  deliveries: DeliveryOptions | null = null,
  { store = new MemoryStore(), keepMessages = 0, maxSubscriberCount = 10 } = {},
) {
  const time = new VirtualTime(1_800_000_000_000)
  const log: Entry[] = []
  const told: string[] = []
  const reads: ((index: number | null) => void)[] = []
  /** `carries`: the messages of its outbox arrive. `descMs`: how long the rule takes that describes a group. */
  const state = { refuse: '', carries: false, descMs: 0 }
  /** By the name of the histogram. */
  const observed = new Map<string, number[]>()
  /** By the name of the counter. */
  const counted = new Map<string, number>()
  const errors: object[] = []
  const memory = ampleMemory(time, time)
  const partition: Partition = new Partition({
    id: 1,
    group: {
      propose(data, term) {
        if (state.refuse !== '') return { error: state.refuse }
        const index = log.length + 1
        log.push({ index, term, kind: 'normal', data: Uint8Array.from(data) })
        return { index, term }
      },
      readIndex: (done) => void reads.push(done),
      applied: () => {},
    },
    store,
    applied: 0,
    partitions: 1,
    timers: time,
    clock: time,
    logger: { ...silentLogger, error: (facts) => void errors.push(facts) },
    metrics: {
      ...noMetrics,
      counter: (name) => ({
        add: (by = 1) => void counted.set(name, (counted.get(name) ?? 0) + by),
      }),
      histogram: (name) => ({
        observe: (value) => void observed.set(name, [...(observed.get(name) ?? []), value]),
      }),
    },
    memory,
    limits: {
      maxSubscriberCount,
      maxChannelReaders: 10,
      maxTagCount: 16,
      minTagLength: 2,
      maxTagLength: 96,
      messageDeleteAgeS: 0,
      keepMessages,
      keepMessagesS: 0,
      callTimeoutS: 30,
      reactions: ['👍', '👎'],
      p2pDelete: true,
    },
    listener: {
      owned: (_p, term) => void told.push(`owned ${term}`),
      lost: () => void told.push('lost'),
      happened: (entity, events) => void told.push(`${entity} ${events.length}`),
      released: () => void told.push('released'),
      online: () => false,
      active() {
        time.work(state.descMs)
        return false
      },
      sessions: () => 0,
      isHere: () => false,
    },
    carry: (_target, messages, done) =>
      state.carries ? partition.receiveOutbox(1, messages, done, () => {}) : done(null),
    deliveries,
  })
  const run = async (): Promise<void> => {
    for (let i = 0; i < 40; i++) {
      time.advance(0)
      await Promise.resolve()
    }
  }
  const commit = async (upTo = log.length): Promise<void> => {
    partition.committed(log.slice(committed, upTo))
    committed = upTo
    await run()
  }
  let committed = 0
  const sent: string[] = []
  const sink = (name: string): Sink<Outcome> => ({
    released: ({ parts }) => {
      const first = parts[0]
      sent.push(`${name} ${first?.kind === 'ctrl' ? first.code : first?.kind}`)
    },
    refused: (why) => void sent.push(`${name} ${why}`),
  })
  const ask = (name: string, command: Command, on: string = topic): void =>
    partition.command(on, actor, command, sink(name))
  const lead = async (term: number): Promise<void> => {
    partition.lead(term)
    await run()
  }
  const seen = { observed, counted, errors, memory }
  return { ...seen, partition, time, store, log, told, reads, state, sent, run, commit, ask, lead }
}

export async function withGroup(...options: Parameters<typeof world>) {
  const it = world(...options)
  await it.lead(1)
  it.ask('make', { kind: 'sub', create: 'grp' })
  await it.run()
  await it.commit()
  expect(it.sent).toEqual(['make 200'])
  it.sent.length = 0
  return it
}
