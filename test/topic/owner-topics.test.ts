import { expect, test } from 'vitest'
import type { DataEvent, TopicEvent } from '../../src/chat/event.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { parseUserId } from '../../src/ids/user-id.ts'
import { OwnerTopics } from '../../src/owner/owner-topics.ts'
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
  return { topics, presence, sent }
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
