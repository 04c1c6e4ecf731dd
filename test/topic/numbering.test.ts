import { expect, test } from 'vitest'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { Numbering } from '../../src/edge/numbering.ts'
import { makeProducerId, producerIdTime } from '../../src/ids/producer-id.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const ignore = (): void => {}
const topic = (i: number): TopicName => `grp${i}` as TopicName
const session = (sid: string) => ({ sid, uid: userIdFromHalves(1, 1) })

test('a session counts per topic, and anew only when it is another session', () => {
  const numbering = new Numbering(new VirtualTime(0), ignore, ignore)
  const first = numbering.of(session('a'), topic(1))!
  expect([first.begin(), first.begin()]).toEqual([1, 2])
  expect(numbering.of(session('a'), topic(1))!.begin()).toBe(3)
  expect(numbering.of(session('a'), topic(2))!.begin()).toBe(1)
  expect(numbering.of(session('b'), topic(1))!.begin()).toBe(1)
  numbering.forget('a')
  expect(numbering.of(session('a'), topic(1))!.begin()).toBe(1)
})

test('the first is the lowest that is open', () => {
  const numbers = new Numbering(new VirtualTime(0), ignore, ignore).of(session('a'), topic(1))!
  for (let i = 0; i < 4; i++) numbers.begin()
  const first = (): number[] => [1, 2, 3, 4].filter((n) => numbers.isFirst(n))
  expect(first()).toEqual([1])
  numbers.end(2, false)
  expect(first()).toEqual([1])
  numbers.end(1, false)
  expect(first()).toEqual([3])
  numbers.end(4, false)
  expect(numbers.isFirst(3)).toBe(true)
})

test('P3: a session publishes to any number of topics, never under a number that it has used there', () => {
  const time = new VirtualTime(1_800_000_000_000)
  const numbering = new Numbering(time, ignore, ignore)
  const sid = makeProducerId(time.now(), 77)
  const used = new Set<string>()
  const publish = (i: number): string => {
    const numbers = numbering.of(session(sid), topic(i))!
    const n = numbers.begin()
    used.add(`${i} ${numbers.producer} ${n}`)
    numbers.end(n, false)
    return numbers.producer
  }
  const producers: string[] = []
  for (let i = 0; i < 10_000; i++) producers.push(publish(i), publish(i % 100))
  expect(used.size).toBe(producers.length)
  const distinct = [...new Set(producers)].filter((id) => id !== sid)
  expect(distinct.length).toBeGreaterThan(2)
  // One id stands for all that were retired before it, so they must rise.
  const times = distinct.map((id) => producerIdTime(id)!)
  expect(times).toEqual([...new Set(times)].sort((a, b) => a - b))
  expect(times[0]).toBeGreaterThan(producerIdTime(sid)!)
  // A topic that is used again and again keeps its numbers.
  expect(numbering.of(session(sid), topic(99))!.producer).toBe(sid)
})

test('P3: numbers stay while a publish is open, or may be stored late', () => {
  const time = new VirtualTime(1_800_000_000_000)
  const numbering = new Numbering(time, ignore, ignore)
  const sid = makeProducerId(time.now(), 77)
  const fill = (from: number): number => {
    let i = from
    while (i < from + 10_000 && numbering.of(session(sid), topic(i)) !== undefined) {
      numbering.of(session(sid), topic(i))!.begin()
      i++
    }
    return i - from
  }
  expect(fill(0)).toBe(4_096)
  for (let i = 0; i < 4_096; i++) numbering.of(session(sid), topic(i))!.giveUp(1, true)
  expect(numbering.of(session(sid), topic(5_000))).toBeUndefined()
  time.advance(60_000)
  expect(numbering.of(session(sid), topic(5_000))!.producer).not.toBe(sid)
  expect(numbering.of(session(sid), topic(0))!.producer).not.toBe(sid)
})

test('a new producer is not the session that its node begins in the same millisecond', () => {
  const time = new VirtualTime(1_800_000_000_000)
  const numbering = new Numbering(time, ignore, ignore)
  const firstOfNodeThree = (): string => makeProducerId(time.now(), 3 << 12)
  const sid = firstOfNodeThree()
  const numbers = numbering.of(session(sid), topic(1))!
  time.advance(1_000)
  const renewed = numbering.renew(numbers, sid)
  expect(producerIdTime(renewed)).toBe(time.now())
  expect(renewed).not.toBe(firstOfNodeThree())
})
