import { expect, test } from 'vitest'
import { J } from '../../src/chat/access-mode.ts'
import { FirstToLeave } from '../../src/chat/first-to-leave.ts'
import { Members, maxGone } from '../../src/chat/members.ts'
import { UserRecord, maxGoneTopics } from '../../src/chat/user-record.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'

const user = (i: number) => userIdFromHalves(1, i)

/** A map that counts how many of its entries were looked at. */
class Watched extends Map<string, { left: number }> {
  looked = 0;
  override *[Symbol.iterator](): MapIterator<[string, { left: number }]> {
    for (const entry of super.entries()) {
      this.looked++
      yield entry
    }
  }
}

test('a thousand leave, and all who are there are looked at a few times, not a thousand', () => {
  const all = new Watched()
  for (let i = 0; i < 3_000; i++) all.set(`here${i}`, { left: 0 })
  for (let i = 1; i <= 500; i++) all.set(`gone${i}`, { left: i })
  const first = new FirstToLeave(all)
  const found = Array.from({ length: 1_000 }, (_, i) => {
    all.set(`gone${501 + i}`, { left: 501 + i })
    const key = first.find(501 + i)!
    all.delete(key)
    return key
  })
  expect(found).toEqual(Array.from({ length: 1_000 }, (_, i) => `gone${i + 1}`))
  expect(all.looked).toBeLessThan(4 * 3_600)
})

test('who came back, or may not be found, is passed over; a clock that is set back changes the order', () => {
  const all = new Map([
    ['a', { left: 5 }],
    ['b', { left: 1 }],
    ['c', { left: 2 }],
    ['d', { left: 3 }],
    ['e', { left: 9 }],
  ])
  const first = new FirstToLeave(all, ({ left }) => (left === 3 ? 0 : left))
  const take = (now: number) => {
    const key = first.find(now)
    if (key !== undefined) all.delete(key)
    return key
  }
  expect(take(9)).toBe('b')
  all.set('c', { left: 0 })
  expect(take(9)).toBe('a')
  all.set('z', { left: 9 })
  expect([take(9), take(9), take(9)]).toEqual(['e', 'z', undefined])
  for (const [i, key] of ['p', 'q', 'r'].entries()) all.set(key, { left: 20 + i })
  expect(take(30)).toBe('p')
  all.set('s', { left: 4 })
  expect([take(4), take(30)]).toEqual(['s', 'q'])
})

test('members who were banned and left take no place of others who left', () => {
  const members = new Members()
  const out = (i: number, given: number) => {
    const member = members.enter(user(i), i, false)
    member.given = given
    members.leave(member, 10_000 + i)
  }
  for (let i = 0; i < maxGone + 100; i++) out(i, 0)
  for (let i = 2_000; i < 2_000 + maxGone; i++) out(i, J)
  expect(members.get(user(2_000))).toBeDefined()
  out(4_000, J)
  expect(members.get(user(2_000))).toBeUndefined()
  expect(members.get(user(2_001))).toBeDefined()
  expect(members.get(user(0))?.banned).toBe(true)
})

test('of topics that a user left the first are forgotten', () => {
  const record = new UserRecord([])
  const topic = (i: number) => grpTopic(1, i)
  record.setListed(topic(9_999), false, 1)
  for (let i = 0; i < maxGoneTopics + 10; i++) {
    record.setListed(topic(i), false, 1)
    record.setListed(topic(i), true, 2 + i)
  }
  expect(record.list.size).toBe(maxGoneTopics + 1)
  expect([9, 10, 9_999].map((i) => record.list.has(topic(i)))).toEqual([false, true, true])
})
