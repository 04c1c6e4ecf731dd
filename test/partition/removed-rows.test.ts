import fc from 'fast-check'
import { expect, test } from 'vitest'
import { messageKey } from '../../src/chat/message-row.ts'
import { tables } from '../../src/chat/tables.ts'
import { groupPrefix } from '../../src/ids/group-id.ts'
import { p2pName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { RemovedRows } from '../../src/partition/removed-rows.ts'
import { changesOften, dueRow, entityKey, rowKey } from '../../src/partition/rows.ts'

const keys = fc.array(fc.uint8Array({ minLength: 1, maxLength: 6 }), {
  minLength: 1,
  maxLength: 40,
})

test('the range holds every key that was noted, and begins with the lowest', () => {
  fc.assert(
    fc.property(keys, (noted) => {
      const removed = new RemovedRows()
      for (const key of noted) removed.note(key)
      const { gte, lt } = removed.range
      for (const key of noted) {
        expect(Buffer.compare(gte, key)).toBeLessThanOrEqual(0)
        expect(Buffer.compare(key, lt)).toBeLessThan(0)
      }
      expect(noted.some((key) => Buffer.compare(key, gte) === 0)).toBe(true)
      expect(removed.bytes).toBe(noted.length * 256)
    }),
  )
})

test('asks at once when there is enough, and after a no only when there is as much again', () => {
  const removed = new RemovedRows()
  const key = Uint8Array.of(1)
  const next = (): number => {
    let count = 1
    while (!removed.note(key)) count++
    return count
  }
  expect(next()).toBe(65_536)
  removed.later()
  expect(next()).toBe(65_536)
  expect(removed.bytes).toBe(2 * 65_536 * 256)
})

test('only rows of messages are written once, whatever stands in the keys of others', () => {
  const entity = entityKey(p2pName(userIdFromHalves(0, 1), userIdFromHalves(0x80000000, 1)))
  expect(entity[9]).toBe(tables.messages)
  const isRewritten = (key: Uint8Array) => changesOften(Buffer.concat([groupPrefix(1), key]))
  expect(isRewritten(rowKey(entity, tables.messages, messageKey(1)))).toBe(false)
  expect(isRewritten(rowKey(entity, tables.member, messageKey(1)))).toBe(true)
  expect(isRewritten(dueRow(entity, new Uint8Array(24), true).key)).toBe(true)
})
