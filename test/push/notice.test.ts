import { expect, test } from 'vitest'
import type { StoredMessage } from '../../src/chat/message-row.ts'
import { headFacts, plainTitle, shownName, wording } from '../../src/push/notice.ts'

test.for(['constructor', '__proto__', 'xx'])('the unknown language %s gets English', (lang) => {
  expect(plainTitle(lang)).toBe('New message')
})

const factsOf = (head: object) => headFacts({ head: JSON.stringify(head) } as StoredMessage)

test.for([
  ['a long head', 'x'.repeat(6_000), 'hi'],
  ['families', '"'.repeat(128), '👨‍👩‍👧‍👦'.repeat(200)],
  ['one endless character', '', `a${'\u20dd'.repeat(1_000)}`],
])('%s leaves room for the rest of a notice in 4,096 bytes', ([, mime, text = '']) => {
  const name = shownName({ fn: text })
  const said = { ...factsOf({ mime, webrtc: mime }), ...wording(JSON.stringify(text), name, name) }
  expect(Buffer.byteLength(JSON.stringify(said))).toBeLessThan(3_000)
})

test('an edit is what the topic takes for one, however long its head is', () => {
  expect(factsOf({ replace: ':1', more: 'x'.repeat(17_000) }).isEdit).toBe(true)
  expect(factsOf({ replace: '' }).isEdit).toBe(false)
})
