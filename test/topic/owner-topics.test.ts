import { describe, expect, test } from 'vitest'
import type { DataEvent, TopicEvent } from '../../src/chat/event.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { parseUserId } from '../../src/ids/user-id.ts'
import { maxHearingAtOnce, OwnerTopics } from '../../src/owner/owner-topics.ts'
import { noMetrics } from '../../src/ports.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { Events, TopicMessage } from '../../src/wire/topic-messages.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const name = grpTopic(5, 6)

/** The owner of a group to which node 2 listens, and what it sends. */
function owner() {
  const sent: [to: number, message: TopicMessage][] = []
  const time = new VirtualTime(1_800_000_000_000)
  const topics = new OwnerTopics({
    partitions: 4,
    post: (to, m) => sent.push([to, m]) > 0,
    waitingBytes: () => 0,
    metrics: noMetrics,
    clock: time,
    timers: time,
    graceMs: 0,
    overhearers: [],
    endCall() {},
    seen() {},
  })
  const partition = partitionOf(name, 4)
  topics.begin(partition, 1)
  const { presence } = topics.open(partition, name)
  presence.listen(2)
  return { topics, presence, sent, time, partition }
}

function message(seq: number, size = 10): DataEvent {
  const content = 'x'.repeat(size)
  return { kind: 'data', seq, from: '', ts: 0, head: null, content, skipSid: '' }
}

test('a burst of large messages leaves in parts, in order, and small ones leave together', () => {
  const { topics, sent } = owner()
  const burst = (sizes: readonly number[]): number[][] => {
    sent.length = 0
    const events = sizes.map((size, i) => message(i + 1, size))
    topics.tell(name, events)
    topics.flush()
    return sent.map(([, m]) => (m as Events)[3].map((event) => (event as unknown as number[])[0]!))
  }
  expect(burst([10, 10, 10])).toEqual([[1, 2, 3]])
  expect(burst([300_000, 300_000, 10, 900_000, 10])).toEqual([[1, 2], [3, 4], [5]])
})

test('a node where nobody may read gets the numbers of messages, until somebody comes or rights change', () => {
  const { topics, presence, sent } = owner()
  presence.listen(3)
  const kinds = (events: readonly TopicEvent[]): string[] => {
    sent.length = 0
    topics.tell(name, events)
    topics.flush()
    return sent.map(([to, m]) => `${to}: ${m[0] === topicKinds.passed ? `up to ${m[3]}` : 'all'}`)
  }
  const news = { kind: 'pres', to: 'watchers', what: 'msg', needs: 0, anyOf: 0 } as const
  const ann = parseUserId('usrFYHpffQQIhE')!
  const modes = { kind: 'modes', uid: ann, want: 15, given: 15, member: true } as const

  presence.setNumbersOnly(3, true)
  expect(kinds([message(1), news, message(2), news])).toEqual(['3: up to 2', '2: all'])
  expect(kinds([message(3), { ...news, to: 'attached', what: 'on' }])).toEqual(['2: all', '3: all'])
  expect(kinds([message(4)])).toEqual(['3: up to 4', '2: all'])

  expect(kinds([message(5), modes, message(6)])).toEqual(['2: all', '3: all'])
  expect(kinds([message(7)])).toEqual(['2: all', '3: all'])

  presence.setNumbersOnly(3, true)
  presence.attach(3, 'a', ann)
  expect(kinds([message(8)])).toEqual(['2: all', '3: all'])
})

describe('when a link breaks, and the owner has more topics than hear of that in one go', () => {
  const ann = parseUserId('usrFYHpffQQIhE')!

  /** Each topic has a session at node 2, and one at node 3. `last` hears last. */
  function crowded() {
    const made = owner()
    const { topics, partition, sent } = made
    const names = Array.from({ length: 14 * maxHearingAtOnce }, (_, i) => grpTopic(9, i))
    const all = names
      .filter((it) => partitionOf(it, 4) === partition)
      .map((it) => topics.open(partition, it))
    for (const { presence } of all) for (const at of [2, 3]) presence.attach(at, `s${at}`, ann)
    const streamedTo = (node: number) => all.filter((it) => it.presence.isStreamedTo(node)).length
    const sentTo = (): number[] => {
      topics.flush()
      return sent.splice(0).map(([to]) => to)
    }
    return { ...made, all, last: all.at(-1)!, streamedTo, sentTo }
  }

  test('the others hear in later turns, also if another link breaks meanwhile', () => {
    const { topics, time, all, streamedTo } = crowded()
    topics.nodeDown(2)
    expect(all.length - streamedTo(2)).toBe(maxHearingAtOnce - 1) // and the one of `owner`
    topics.nodeDown(3)
    time.advance(100)
    expect([streamedTo(2), streamedTo(3)]).toEqual([0, 0])
    time.advance(2_000)
    expect(topics.size).toBe(0)
  })

  test('no event goes to that node, neither a new one nor one that waited', () => {
    const { topics, all, last, sentTo } = crowded()
    topics.tell(last.name, [message(1)])
    topics.nodeDown(2)
    topics.tell(all.at(-2)!.name, [message(1)])
    expect(sentTo()).toEqual([3, 3])
  })

  test('what the node says when it is back counts, also in a new topic', () => {
    const { topics, time, partition, last } = crowded()
    const fresh = Array.from({ length: 99 }, (_, i) => grpTopic(10, i)).find(
      (it) => partitionOf(it, 4) === partition,
    )!
    topics.nodeDown(2)
    for (const it of [last.name, fresh]) topics.open(partition, it).presence.attach(2, 'new', ann)
    time.advance(3_000)
    for (const it of [last.name, fresh])
      expect(topics.find(it)?.presence.holds(2, 'new')).toBe(true)
    expect(last.presence.sessions).toBe(2) // `s2` has expired
  })

  test('topics of a partition that is lost meanwhile hear nothing', () => {
    const { topics, time, partition, last } = crowded()
    topics.nodeDown(2)
    topics.end(partition)
    time.advance(3_000)
    expect(last.presence.isStreamedTo(2)).toBe(true)
  })
})
