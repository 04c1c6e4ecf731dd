import { expect, test } from 'vitest'
import { plainTitle } from '../../src/push/notice.ts'

test.for(['constructor', '__proto__', 'xx'])('the unknown language %s gets English', (lang) => {
  expect(plainTitle(lang)).toBe('New message')
})
