import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Json } from '../../src/chat/command.ts'
import { jsonSize } from '../../src/chat/json-memory.ts'
import { membersOf, valuesIn } from '../../src/wire/json-text.ts'

test('members are those of JSON.parse, each as its text', async () => {
  const object = fc.dictionary(fc.string(), fc.jsonValue({ maxDepth: 4 }))
  const space = fc.constantFrom(undefined, 1, '\t')
  await fc.assert(
    fc.property(object, space, (value, indent) => {
      const json = JSON.stringify(value, null, indent)
      const members = membersOf(json)
      const read = [...members].map(([key, text]) => [key, JSON.parse(text)])
      expect(new Map(read as [string, unknown][])).toEqual(
        new Map(Object.entries(JSON.parse(json))),
      )
    }),
  )
})

test('a text has as many values as what it is parsed to', async () => {
  await fc.assert(
    fc.property(fc.jsonValue({ maxDepth: 4 }), fc.constantFrom(undefined, 1), (value, indent) => {
      expect(valuesIn(JSON.stringify(value, null, indent))).toBe(jsonSize(value as Json).values)
    }),
  )
})

test.for([
  ['{}', []],
  [
    ' { "a" : 1161888007138312193 , "b":1.50}\n',
    [
      ['a', '1161888007138312193'],
      ['b', '1.50'],
    ],
  ],
  [
    '{"a":"\\\\","b":"\\"}","c":-1e5}',
    [
      ['a', '"\\\\"'],
      ['b', '"\\"}"'],
      ['c', '-1e5'],
    ],
  ],
  ['{"\\u0061":[{}, [] ],"a":{"a":[1]}}', [['a', '{"a":[1]}']]],
  [
    `{"a":"${'x'.repeat(90)}\\\\","b":null}`,
    [
      ['a', `"${'x'.repeat(90)}\\\\"`],
      ['b', 'null'],
    ],
  ],
] as [string, [string, string][]][])('%s', ([json, members]) => {
  expect([...membersOf(json)]).toEqual(members)
})
