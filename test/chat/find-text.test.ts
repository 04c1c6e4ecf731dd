import { expect, test } from 'vitest'
import { textFinder } from '../../src/chat/find-text.ts'

const finds = (words: string, text: string) => textFinder(words)!(JSON.stringify(text))

test('a letter with very many marks costs no more than other text', { timeout: 10_000 }, () => {
  // Without a bound this takes 15 s and more.
  const text = `Zoe${'\u0315\u0300\u05ae\u0301'.repeat(48 * 1024)} was here`
  expect(finds('zoé HERE', text)).toBe(true)
  expect(finds('there', text)).toBe(false)
})

test.for(['\uff9e', '\uff9f'])('letters that become marks count as marks: %j', (sign) => {
  const text = `${'. '.repeat(200)}a${sign.repeat(32)}b`
  expect(finds(`a${sign.repeat(30)}b`, text)).toBe(true)
})

test('there are at most 32 different words', () => {
  const words = (count: number) => Array.from({ length: count }, (_, n) => `w${n}`).join(' ')
  expect(textFinder(`${words(32)} w0 W1`)).not.toBeNull()
  expect(textFinder(words(33))).toBeNull()
})
