import { expect, test } from 'vitest'
import type { ChatLimits } from '../../src/chat/entity.ts'
import { changeTags } from '../../src/chat/tag-list.ts'

test('an address that 0.3.4 has stored as a login service wrote it does not freeze the other tags', () => {
  const limits = { maxTagCount: 16, minTagLength: 2, maxTagLength: 96 } as ChatLimits
  const now = ['email:Ann@x.org']
  const change = { tags: [...now, 'tea'], added: ['tea'], removed: [] }
  expect(changeTags(now, [...now, 'tea'], limits)).toEqual(change)
  expect(changeTags(now, ['tea'], limits)).toBeNull()
})

test('the tags of the server push out none that a user has chosen', () => {
  const limits = { maxTagCount: 2, minTagLength: 2, maxTagLength: 96 } as ChatLimits
  const now = ['basic:ann', 'tea', 'tel:+49301234567', 'wine']
  expect(changeTags(now, [...now, 'yoga'], limits)).toEqual({ tags: now, added: [], removed: [] })
})

test('tags that are far too long cost nothing, and count for the limit', () => {
  const limits = { maxTagCount: 2, minTagLength: 2, maxTagLength: 96 } as ChatLimits
  const now = ['basic:anna', 'tel:+4930123456']
  const long = Array<string>(1_000).fill('İ'.repeat(200_000))
  const said = [`${' '.repeat(1_000)}tea`, ...long, 'yoga', ...now]
  expect(changeTags(now, said, limits)?.added).toEqual(['tea'])
})
