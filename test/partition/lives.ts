import { expect } from 'vitest'
import { tables } from '../../src/chat/tables.ts'
import type { ChatLimits } from '../../src/chat/entity.ts'
import type { Actor, Command } from '../../src/chat/command.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { parseUserId } from '../../src/ids/user-id.ts'
import { Partition } from '../../src/partition/partition.ts'
import { PartitionRows } from '../../src/partition/partition-rows.ts'
import { entityKey } from '../../src/partition/rows.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import type { Entry } from '../../src/raft/entry.ts'
import { MemoryStore } from '../../src/store/memory-store.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { ampleMemory } from './memory.ts'

const uid = parseUserId('usrFYHpffQQIhE')!
const actor: Actor = { uid, level: 'auth', sid: 's1', node: 1, asChan: false, attached: true }
const limits: ChatLimits = {
  maxSubscriberCount: 10,
  maxChannelReaders: 10,
  maxTagCount: 16,
  minTagLength: 2,
  maxTagLength: 96,
  messageDeleteAgeS: 0,
  p2pDelete: true,
  keepMessages: 0,
  keepMessagesS: 0,
  callTimeoutS: 30,
  reactions: ['👍', '👎'],
}

/** A partition whose entries commit as soon as they are proposed; `restart` gives the next life of it. */
export function life(
  more: Partial<ChatLimits>,
  store = new MemoryStore(),
  applied = 0,
  at = 1_800_000_000_000,
) {
  const time = Object.assign(new VirtualTime(at), { isInDoubt: false })
  const rows = new PartitionRows(1, store, applied, () => {})
  let index = applied
  let largest = 0
  const entries: Entry[] = []
  const memory = ampleMemory(time, time)
  const partition = new Partition({
    id: 1,
    group: {
      propose(data, term) {
        index++
        largest = Math.max(largest, data.length)
        entries.push({ index, term, kind: 'normal', data: Uint8Array.from(data) })
        return { index, term }
      },
      readIndex: (done) => done(index),
      applied: () => {},
    },
    store,
    applied,
    partitions: 1,
    timers: time,
    clock: time,
    logger: silentLogger,
    metrics: noMetrics,
    memory,
    limits: { ...limits, ...more },
    listener: {
      owned() {},
      lost() {},
      released() {},
      happened() {},
      online: () => false,
      active: () => false,
      sessions: () => 0,
      isHere: () => false,
    },
    carry: (_target, _letters, done) => done(null),
  })
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left >= 0; left -= 100) {
      time.advance(Math.min(left, 100))
      for (let i = 0; i < 12; i++) {
        if (entries.length > 0) partition.committed(entries.splice(0))
        await Promise.resolve()
        time.advance(0)
      }
    }
  }
  const ask = (topic: string, command: Command): Promise<string> =>
    new Promise((resolve) => {
      partition.command(topic, actor, command, {
        released: ({ parts }) => resolve(parts[0]?.kind === 'ctrl' ? String(parts[0].code) : ''),
        refused: resolve,
      })
    })
  const publish = (topic: string, from: number, to: number): void => {
    for (let n = from; n <= to; n++) {
      const key = { producer: 's1', n, hash: n }
      void ask(topic, { kind: 'pub', ...key, head: null, content: `"${n}"`, noecho: false })
    }
  }
  const count = async (topic: string, table: number = tables.messages): Promise<number> =>
    (await rows.read(entityKey(topic), table, table + 1)).length
  const lead = async (): Promise<void> => {
    partition.lead(1)
    await pass(0)
    await pass(0) // it reads its outbox in several steps
  }
  const restart = (other: Partial<ChatLimits>, laterMs = 0) =>
    life(other, store, partition.applied(), time.now() + laterMs)
  return {
    time,
    store,
    memory,
    partition,
    pass,
    ask,
    publish,
    count,
    lead,
    restart,
    largest: () => largest,
  }
}

export const topics = [1, 2, 3, 4, 5].map((n) => grpTopic(n, n))

export async function filled(messages: number) {
  const it = life({})
  await it.lead()
  for (const topic of topics) {
    void it.ask(topic, { kind: 'sub', create: 'grp' })
    await it.pass(0)
    it.publish(topic, 1, messages)
    await it.pass(0)
    expect(await it.count(topic)).toBe(messages)
  }
  return it
}
