import { expect, onTestFinished, test, vi } from 'vitest'
import { maxErased } from '../../src/chat/erasing.ts'
import { Conversation } from '../../src/chat/conversation.ts'
import { rowsPerStep } from '../../src/chat/open.ts'
import { tables } from '../../src/chat/tables.ts'
import { grpTopic, sysTopic } from '../../src/ids/topic-name.ts'
import { entityKey } from '../../src/partition/rows.ts'
import { maxPlanned } from '../../src/partition/sweep-plan.ts'
import { filled, life, topics } from './lives.ts'

test('a lower limit: the new owner finds idle topics and trims them, a bounded slice at a time', async () => {
  const it = (await filled(1_200)).restart({ keepMessages: 50 })
  await it.lead()
  await it.pass(1_100) // a look at the first four, and one sweep
  const after = await Promise.all(topics.map((topic) => it.count(topic)))
  expect(after.filter((count) => count < 1_200)).toHaveLength(1)
  expect(Math.min(...after)).toBe(1_200 - 512)
  await it.pass(20_000)
  expect(await Promise.all(topics.map((topic) => it.count(topic)))).toEqual([50, 50, 50, 50, 50])
})

test('no flood of reports pushes out earlier ones, but they go by age', async () => {
  const it = life({ keepMessages: 4, keepMessagesS: 600 })
  await it.lead()
  it.publish(sysTopic, 1, 20)
  await it.pass(5_000)
  expect(await it.count(sysTopic)).toBe(20)
  const old = it.restart({ keepMessages: 4, keepMessagesS: 600 }, 590_000)
  await old.lead()
  await old.pass(20_000)
  expect(await old.count(sysTopic)).toBe(0)
})

test('idle topics are emptied when their messages are too old, and not before', async () => {
  const first = await filled(20)
  const young = first.restart({ keepMessagesS: 600 }, 500_000)
  await young.lead()
  await young.pass(10_000)
  expect(await young.count(topics[0]!)).toBe(20)
  const old = first.restart({ keepMessagesS: 600 }, 700_000)
  await old.lead()
  await old.pass(10_000)
  expect(await Promise.all(topics.map((topic) => old.count(topic)))).toEqual([0, 0, 0, 0, 0])
})

test('while the clock is in doubt, neither a publish nor a sweep deletes by age', async () => {
  const it = (await filled(20)).restart({ keepMessagesS: 600 }, 700_000)
  it.time.isInDoubt = true
  await it.lead()
  it.publish(topics[0]!, 21, 21)
  await it.pass(10_000)
  const counts = () => Promise.all(topics.map((topic) => it.count(topic)))
  expect(await counts()).toEqual([21, 20, 20, 20, 20])
  it.time.isInDoubt = false
  await it.pass(10_000)
  expect(await counts()).toEqual([1, 0, 0, 0, 0])
})

const yearMs = 365 * 86_400_000

test('what is written while a clock that is behind is in doubt does not seem old later', async () => {
  const first = await filled(20)
  const behind = first.restart({ keepMessagesS: 600 }, -yearMs)
  Object.assign(behind.time, { isInDoubt: true, knownTime: first.time.now() + 500_000 })
  await behind.lead()
  const [old, fresh] = [topics[0]!, grpTopic(9, 9)]
  void behind.ask(fresh, { kind: 'sub', create: 'grp' })
  await behind.pass(0)
  behind.publish(old, 21, 22)
  behind.publish(fresh, 1, 2)
  await behind.pass(2_000)
  const right = behind.restart({ keepMessagesS: 600 }, yearMs + 700_000)
  await right.lead()
  await right.pass(10_000)
  expect([await right.count(old), await right.count(fresh)]).toEqual([2, 2])
})

test.for([0, 600])(
  'a clock that is behind, and believed, makes no topic seem old, with a limit of %i s then',
  async (keepMessagesS) => {
    const topic = topics[0]!
    const behind = (await filled(20)).restart({ keepMessagesS }, -yearMs)
    await behind.lead()
    behind.publish(topic, 21, 22)
    await behind.pass(2_000)
    const right = behind.restart({ keepMessagesS: 600 }, yearMs + 570_000)
    await right.lead()
    await right.pass(10_000)
    expect(await right.count(topic)).toBe(22)
    await right.pass(50_000)
    expect(await right.count(topic)).toBe(0)
  },
)

test.for([0, 1_000_000])(
  'an age limit counts from when messages were written, also if it was %i s then',
  async (keepMessagesS) => {
    const topic = topics[0]!
    let it = await filled(10)
    for (const from of [11, 21, 31]) {
      it = it.restart({ keepMessagesS }, 400_000)
      await it.lead()
      it.publish(topic, from, from + 9)
      await it.pass(0)
    }
    it = it.restart({ keepMessagesS: 600 })
    await it.lead()
    it.publish(topic, 41, 41)
    await it.pass(10_000)
    expect(await it.count(topic)).toBe(21) // twenty were 800 s old and more
    await it.pass(185_000)
    expect(await it.count(topic)).toBe(21)
    await it.pass(30_000)
    expect(await it.count(topic)).toBe(11)
  },
)

test('messages of a clock that was set back take no young ones along', async () => {
  const topic = topics[0]!
  let it = await filled(10)
  for (const [from, afterMs] of [
    [11, 6_000_000],
    [21, -5_000_000],
    [31, 5_000_000],
  ] as const) {
    it = it.restart({}, afterMs)
    await it.lead()
    it.publish(topic, from, from + 9)
    await it.pass(2_000)
  }
  it = it.restart({ keepMessagesS: 600 })
  await it.lead()
  await it.pass(10_000)
  expect(await it.count(topic)).toBe(30)
})

test('a topic too large for one look gets all its marks', async () => {
  const topic = topics[0]!
  let it = (await filled(10)).restart({})
  await it.lead()
  for (let from = 11; from < 14_000; from += 500) {
    it.publish(topic, from, from + 499)
    await it.pass(0)
  }
  it = it.restart({}, 800_000)
  await it.lead()
  it.publish(topic, 14_011, 14_020)
  await it.pass(0)
  it = it.restart({ keepMessagesS: 600 })
  await it.lead()
  await it.pass(30_000)
  expect(await it.count(topic)).toBe(10)
})

test('members who want their messages gone need no limit of the cluster, nor anybody who looks', async () => {
  const first = await filled(20)
  const topic = topics[1]!
  void first.ask(topic, { kind: 'set', aux: { keep: 600 } })
  const more = maxErased + 100
  first.publish(topic, 21, 20 + more)
  await first.pass(0)
  expect(await first.count(topic)).toBe(20 + more)
  const next = first.restart({}, 700_000)
  await next.lead()
  await next.pass(10_000)
  expect(await Promise.all(topics.map((it) => next.count(it)))).toEqual([20, 20, 20, 20, 20])
})

/** The first topic has so many messages, and all are deleted. Returns when the deletion is answered. */
async function deleted(messages: number) {
  const it = await filled(1)
  await it.pass(5_000) // the owner's first round is over
  const topic = topics[0]!
  it.publish(topic, 2, messages)
  await it.pass(0)
  const delseq = [{ low: 1, hi: messages + 1 }]
  const answer = it.ask(topic, { kind: 'del', what: 'msg', delseq, hard: true })
  await it.pass(0)
  expect(await answer).toBe('200')
  return it
}

test('the rows of a large deletion go a slice at a time, down to the last', async () => {
  const it = await deleted(2 * maxErased + 3)
  const left: number[] = []
  for (let n = 0; n < 3; n++) {
    left.push(await it.count(topics[0]!))
    await it.pass(500)
  }
  expect(left).toEqual([maxErased + 3, 3, 0])
})

test('a sweep that is refused, because too much waits for its commit, is tried again', async () => {
  const it = await deleted(2 * maxErased + 3)
  it.memory.uncommitted.add(1e12)
  await it.pass(1_000)
  it.memory.uncommitted.add(-1e12)
  await it.pass(2_000)
  expect(await it.count(topics[0]!)).toBe(0)
})

test('a new owner removes what the last one has left of a deletion, though nobody comes to the topic', async () => {
  const next = (await deleted(maxErased + 3)).restart({})
  expect(await next.count(topics[0]!)).toBe(3)
  await next.lead()
  await next.pass(5_000)
  expect(await next.count(topics[0]!)).toBe(0)
})

test('a topic with very many rows is opened over several turns, and has them all', async () => {
  const first = await filled(1)
  const topic = topics[0]!
  const total = 2 * rowsPerStep + 5
  first.publish(topic, 2, total)
  for (let seq = 1; seq <= total; seq++)
    void first.ask(topic, { kind: 'set', react: { seq, val: '👍' } })
  await first.pass(0)

  const next = first.restart({})
  await next.lead()
  const read = vi.spyOn(Conversation.prototype, 'read')
  const delseq = [{ low: 1, hi: total + 1 }]
  const answer = next.ask(topic, { kind: 'del', what: 'msg', delseq, hard: true })
  for (let n = 0; n < 5; n++) await next.pass(0)
  expect(read).not.toHaveBeenCalled() // no time has passed
  await next.pass(5_000)
  expect(await answer).toBe('200')
  // The member, the number of the latest reaction, and the reactions.
  expect(read.mock.calls.map(([rows]) => rows.length)).toEqual([rowsPerStep, rowsPerStep, 7])
  read.mockRestore()
  expect(await next.count(topic, tables.reaction)).toBe(1)
})

test('without limits nobody looks, and who does not own does not sweep', async () => {
  const first = await filled(100)
  const free = first.restart({})
  await free.lead()
  await free.pass(5_000)
  expect(await free.count(topics[0]!)).toBe(100)
  const follower = first.restart({ keepMessages: 10 })
  await follower.pass(5_000)
  expect(await follower.count(topics[0]!)).toBe(100)
  await follower.lead()
  follower.partition.follow(2, 9)
  await follower.pass(5_000)
  expect(await follower.count(topics[0]!)).toBe(100)
})

test('a sweep that the end of a term cuts short goes on in the next one', async () => {
  const it = (await filled(1_200)).restart({ keepMessages: 50 })
  await it.lead()
  await it.pass(1_100)
  it.partition.follow(2, 9)
  await it.pass(3_000)
  await it.lead()
  await it.pass(20_000)
  expect(await Promise.all(topics.map((topic) => it.count(topic)))).toEqual([50, 50, 50, 50, 50])
})

test('owners of which none stays for a whole round sweep all topics between them', async () => {
  let it = life({})
  await it.lead()
  const many = Array.from({ length: 40 }, (_, n) => grpTopic(n * 100_000_000, 1))
  for (const topic of many) {
    void it.ask(topic, { kind: 'sub', create: 'grp' })
    it.publish(topic, 1, topic === many[30] ? 20 : 1)
    await it.pass(0)
  }
  for (let owners = 0; owners < 100; owners++) {
    it = it.restart({ keepMessages: 10 })
    await it.lead()
    await it.pass(3_000)
  }
  expect(await it.count(many[30]!)).toBe(10)
})

test('a topic whose sweep breaks its rule is left alone, and the others are swept', async () => {
  const it = (await filled(100)).restart({ keepMessages: 50 })
  // oxlint-disable-next-line unbound-method -- it is called with its topic below
  const { ask } = Conversation.prototype
  let failures = 0
  const spy = vi.spyOn(Conversation.prototype, 'ask')
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementation(function (this: Conversation, request, env) {
    if (this.name !== topics[0]) return ask.call(this, request, env)
    failures++
    throw new Error('broken')
  })
  await it.lead()
  await it.pass(20_000)
  expect(failures).toBe(1)
  expect(await Promise.all(topics.map((topic) => it.count(topic)))).toEqual([100, 50, 50, 50, 50])
})

test.for([{ keepMessages: 50 }, { keepMessagesS: 600 }])(
  'with %o no topic is read again before its time',
  async (limit) => {
    const it = (await filled(20)).restart(limit)
    await it.lead()
    await it.pass(5_000)
    const reads = [vi.spyOn(it.store, 'get'), vi.spyOn(it.store, 'range')]
    await it.pass(590_000)
    for (const read of reads) expect(read).not.toHaveBeenCalled()
    await it.pass(15_000)
    for (const topic of topics) expect(await it.count(topic)).toBe('keepMessages' in limit ? 20 : 0)
  },
)

test('what is written after the round goes in its time, in more topics than can be planned', async () => {
  const it = life({ keepMessagesS: 600 })
  await it.lead()
  await it.pass(5_000)
  const many = Array.from({ length: maxPlanned + 50 }, (_, n) => grpTopic(1, n + 1))
  for (const topic of many) {
    void it.ask(topic, { kind: 'sub', create: 'grp' })
    it.publish(topic, 1, 1)
    await it.pass(1_000)
  }
  const counts = () => Promise.all(many.map((topic) => it.count(topic)))
  expect(await counts()).not.toContain(0)
  await it.pass(700_000)
  expect(await counts()).not.toContain(1)
})

test('topics that are due all the time do not keep the round from idle ones', async () => {
  const first = await filled(1)
  const busy = Array.from({ length: 40 }, (_, n) => grpTopic(0, n + 1))
  for (const topic of busy) {
    void first.ask(topic, { kind: 'sub', create: 'grp' })
    await first.pass(0)
  }
  const it = first.restart({ keepMessagesS: 1 })
  await it.lead()
  for (let n = 1; n <= 25; n++) {
    for (const topic of busy) it.publish(topic, n, n)
    await it.pass(10_000)
  }
  expect(await Promise.all(topics.map((topic) => it.count(topic)))).toEqual([0, 0, 0, 0, 0])
})

test('a topic with very many rows to remove does not keep those of others on the disk', async () => {
  const first = await filled(1)
  const [large, planned, behind] = [topics[0]!, topics[1]!, topics[4]!] // a look examines four
  for (let from = 2; from < 16_000; from += 500) {
    first.publish(large, from, from + 499)
    await first.pass(0)
  }
  for (const topic of [planned, behind]) {
    void first.ask(topic, { kind: 'set', aux: { keep: 60 } })
    first.publish(topic, 2, 5)
  }
  await first.pass(0)
  const it = first.restart({ keepMessages: 50 }, 57_000)
  await it.lead()
  await it.pass(10_000)
  expect(await it.count(large)).toBeGreaterThan(5_000)
  expect([await it.count(planned), await it.count(behind)]).toEqual([1, 1])
  await it.pass(15_000)
  expect(await it.count(large)).toBe(50)
})

test('the oldest page of history asks for no more rows than it can have', async () => {
  const { partition, store } = await filled(20)
  const range = vi.spyOn(store, 'range')
  const part = {
    kind: 'history',
    ranges: [[16, 21]],
    hidden: [],
    limit: 24,
    anonymous: false,
  } as const
  expect((await partition.rows.history(entityKey(topics[0]!), part)).messages).toHaveLength(5)
  expect(range.mock.calls.map(([{ limit }]) => limit)).toEqual([5])
})
