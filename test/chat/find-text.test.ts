import { expect, test } from 'vitest'
import { textFinder } from '../../src/chat/find-text.ts'

const finds = (words: string, text: string) => textFinder(words)!(JSON.stringify(text))

test('a letter with very many marks costs no more than other text', { timeout: 10_000 }, () => {
  // Without a bound this takes 15 s and more.
  const text = `Zoe${'\u0315\u0300\u05ae\u0301'.repeat(48 * 1024)} was here`
  expect(finds('zoé HERE', text)).toBe(true)
  expect(finds('there', text)).toBe(false)
})

test.for(['\uff9e', '\uff9f'])('so does one with letters that become marks: %j', (sign) => {
  const text = `Zoe${`${'\u0344'.repeat(30)}${sign}`.repeat(400)}${sign.repeat(10_000)} was here`
  const before = process.cpuUsage()
  expect(finds('zoé HERE', text)).toBe(true)
  expect(process.cpuUsage(before).user / 1_000).toBeLessThan(200)
})

test('there are at most 32 different words', () => {
  const words = (count: number) => Array.from({ length: count }, (_, n) => `w${n}`).join(' ')
  expect(textFinder(`${words(32)} w0 W1`)).not.toBeNull()
  expect(textFinder(words(33))).toBeNull()
})
