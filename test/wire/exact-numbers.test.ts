import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { parseKeepingNumbers, writeKeptNumbers } from '../../src/wire/exact-numbers.ts'

test.each([
  '{"id":1161888007138312193}',
  '{"a":[-9223372036854775808,{"b":18446744073709551615}],"c":"1161888007138312193"}',
  '{"price":0.12345678901234567890123,"large":1e400,"small":2E-999}',
  '{"a \\"1161888007138312193\\" b":1161888007138312193}',
  '{"\\\\ufdd0":"\\\\ufdd01"}',
])('%s comes back as it was written', (json) => {
  expect(writeKeptNumbers(parseKeepingNumbers(json)!)).toBe(json)
})

test('numbers that JavaScript keeps stay numbers', () => {
  expect(parseKeepingNumbers('{"a":1,"at":1797549120000,"f":0.1}')).toBe(null)
  expect(parseKeepingNumbers('{"a":9007199254740991,"b":9007199254740993}')).toMatchObject({
    a: 9007199254740991,
  })
})

test('a text with the mark comes back as it was: it cannot pass for a number, nor break the message', () => {
  const hostile = [
    '\ufdd01',
    '\ufdd0,"x":1',
    'say "\ufdd01"',
    '\\\ufdd0"',
    '\ufdd0\ufdd0',
    '\ufdd0\ufdd0-1e5',
    '\ufdd01\n',
  ]
  const expected = { hostile, ['\ufdd0key']: 1, ['\ufdd01']: 2, ['\ufdd0\ufdd01']: 3 }
  const json = JSON.stringify(expected).replaceAll('":2', '" :2')
  expect(JSON.parse(writeKeptNumbers(parseKeepingNumbers(json)!))).toEqual(expected)
  expect(
    JSON.parse(writeKeptNumbers(parseKeepingNumbers(json.replaceAll('\ufdd0', '\\uFDD0'))!)),
  ).toEqual(expected)
})

test('a mark before anything but a whole number of JSON stays as it is', () => {
  const value = { texts: ['\ufdd0x', '\ufdd0', '\ufdd01.', '\ufdd001', '"\ufdd01'], '\ufdd01': 1 }
  expect(JSON.parse(writeKeptNumbers(value))).toEqual(value)
})

test('any JSON is read as JSON.parse reads it', async () => {
  const object = fc.dictionary(fc.string({ unit: 'binary' }), fc.jsonValue({ maxDepth: 2 }))
  await fc.assert(
    fc.property(object, (value) => {
      const json = JSON.stringify({ ...value, long: 12345678901234567n.toString() })
      expect(JSON.parse(writeKeptNumbers(parseKeepingNumbers(json)!))).toEqual(JSON.parse(json))
    }),
  )
})

test('a number keeps its digits beside a text of millions of escapes', () => {
  const json = `{"id":1161888007138312193,"text":"${'\\n'.repeat(4_000_000)}"}`
  expect(writeKeptNumbers(parseKeepingNumbers(json)!) === json).toBe(true)
})
